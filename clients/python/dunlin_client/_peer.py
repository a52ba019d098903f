"""HTTP requests to one address.

A timeout cannot tell a slow request from a dead peer, so a second connection probes the peer while a reply is late.
"""

import io
import math
import random
import socket
import ssl
import threading
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass
from functools import partial
from http.client import HTTPException, HTTPResponse
from time import monotonic
from typing import Any, cast

PROBE_S = 1.0
IDLE_S = 30  # This is below the idle timeouts of the usual proxies and NAT gateways.
RESPONSE_BYTES_MAX = 64 << 20

Patience = tuple[float, float]


@dataclass(frozen=True)
class Url:
    scheme: str
    host: str
    port: int
    authority: str
    path: str


@dataclass
class Exchange:
    """How far a request has come. It has a `status` only if the whole response has arrived."""

    status: int | None = None
    text: str = ""
    reason: str = "no reply in time"
    sent: bool = False
    untrusted: bool = False


class GivenUpError(Exception):
    """The request is hopeless, for the reason in the message."""


class Transfer(io.RawIOBase):
    """The socket of one request, which watches the deadline and the peer whenever it has to wait."""

    def __init__(self, peer: Peer, sock: socket.socket, deadline: float, patience: Patience | None) -> None:
        self._peer = peer
        self._sock = sock
        self._deadline = deadline
        self._probe_s = patience[0] if patience else None
        # A balancer may pass the probes to another peer, so a reply must also begin in time.
        self._stuck_at = monotonic() + patience[1] if patience else math.inf

    def _try_until(self, end: float, action: Callable[[], int]) -> int | None:
        self._sock.settimeout(max(min(end, self._deadline) - monotonic(), 0.001))
        try:
            return action()
        except TimeoutError as error:
            if error.errno:  # The kernel has given up the connection.
                raise
            return None

    def _wait_for(self, action: Callable[[], int]) -> int:
        while monotonic() < min(self._deadline, self._stuck_at):
            count = self._try_until(monotonic() + PROBE_S, action)
            if count is None and self._probe_s is not None:
                probed_at = monotonic()
                end = min(probed_at + self._probe_s, self._deadline)
                # A refused probe proves nothing yet: a stopping peer closes its port, but still replies.
                count = self._try_until(0 if self._peer.shows_life(probed_at, end) else end, action)
                if count is None and self._peer.received_at < probed_at and end < self._deadline:
                    raise GivenUpError("the peer is silent")
            if count is not None:
                return count
        raise GivenUpError("no reply in time")

    def send(self, request: bytes) -> None:
        rest = memoryview(request)
        # A server may refuse a request before it has read the body, and its reply says why.
        with suppress(ConnectionError, ssl.SSLError):
            while rest:
                rest = rest[self._wait_for(partial(self._sock.send, rest)) :]

    def readinto(self, buffer: Any) -> int:
        count = self._wait_for(partial(self._sock.recv_into, buffer))
        if count:
            self._peer.received_at, self._stuck_at = monotonic(), math.inf
        return count

    def readable(self) -> bool:
        return True

    def makefile(self, _mode: str) -> io.BufferedReader:
        """HTTPResponse needs no more of a socket than this."""
        return io.BufferedReader(self)


def is_usable(sock: socket.socket) -> bool:
    """An idle connection has something to read only if the server has closed it."""
    try:
        sock.settimeout(0)
        sock.recv(1)
    except OSError as error:
        return isinstance(error, BlockingIOError | ssl.SSLWantReadError)
    return False


def describe(error: OSError) -> str:
    # OpenSSL has these names for a reply that is not TLS.
    if getattr(error, "reason", None) in ("WRONG_VERSION_NUMBER", "PACKET_LENGTH_TOO_LONG"):
        return "this port does not speak TLS; write http://, or set client.tls.cert at the peer"
    return f"{type(error).__name__}: {error}"


class Peer:
    def __init__(self, url: Url, address: str, tls: ssl.SSLContext | None) -> None:
        self.label = url.authority + ("" if url.host == address else f" ({address})")
        self.rank = random.SystemRandom().random()  # Each process prefers another peer, which spreads the load.
        self.failed_at = 0.0  # This is 0 while the peer works.
        self.received_at = 0.0
        self._url = url
        self._address = address
        self._tls = tls if url.scheme == "https" else None
        self._probing = threading.Lock()
        self._idle: list[tuple[socket.socket, float]] = []

    def _connect(self, seconds: float) -> socket.socket:
        with suppress(IndexError):
            while True:
                sock, since = self._idle.pop()
                if monotonic() - since < IDLE_S and is_usable(sock):
                    return sock
                sock.close()
        end = monotonic() + seconds
        sock = socket.socket(socket.AF_INET6 if ":" in self._address else socket.AF_INET)
        try:
            sock.settimeout(max(seconds, 0.001))
            sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            sock.connect((self._address, self._url.port))
            sock.settimeout(max(end - monotonic(), 0.001))
            return self._tls.wrap_socket(sock, server_hostname=self._url.host.rstrip(".")) if self._tls else sock
        except BaseException:
            sock.close()
            raise

    def _transfer(self, exchange: Exchange, transfer: Transfer, request: bytes) -> bool:
        """Gives True if the connection can take another request."""
        exchange.sent = True
        transfer.send(request)
        with HTTPResponse(cast(socket.socket, transfer)) as response:
            response.begin()
            body = bytearray()
            while chunk := response.read(1 << 16):
                body += chunk
                if len(body) > RESPONSE_BYTES_MAX:
                    raise GivenUpError("the reply is over 64 MiB")
        if response.length:
            raise GivenUpError("the reply was cut short")
        exchange.status, exchange.text = response.status, body.decode(errors="replace")
        return not response.will_close

    def _exchange(self, request: bytes, seconds: float, patience: Patience | None = None) -> Exchange:
        exchange, deadline, idle = Exchange(), monotonic() + seconds, self._idle
        sock, is_kept = None, False
        try:
            sock = self._connect(min(seconds, PROBE_S + patience[0]) if patience else seconds)
            is_kept = self._transfer(exchange, Transfer(self, sock, deadline, patience), request)
        except GivenUpError as error:
            exchange.reason = str(error)
        except OSError as error:
            exchange.reason = describe(error)
            exchange.untrusted = isinstance(error, ssl.SSLCertVerificationError)
        except (HTTPException, ValueError):  # A parser's error is not quoted, as it repeats its input.
            exchange.reason = "the connection ended without a valid reply"
        finally:
            if sock and is_kept and idle is self._idle:
                idle.append((sock, monotonic()))
            elif sock:
                sock.close()
        return exchange

    def _head(self, method: str, path: str) -> bytes:
        return f"{method} {self._url.path}{path} HTTP/1.1\r\nhost: {self._url.authority}\r\n".encode()

    def probe(self, seconds: float) -> Exchange:
        """Any status shows that the peer is alive, because a proxy may forward only the API."""
        return self._exchange(self._head("GET", "healthz") + b"\r\n", seconds)

    def shows_life(self, since: float, end: float) -> bool:
        """Late requests take turns, so that one probe serves them all."""
        if self._probing.acquire(timeout=max(end - monotonic(), 0)):
            try:
                if self.received_at < since:
                    self.probe(end - monotonic())
            finally:
                self._probing.release()
        return self.received_at >= since

    def recheck(self) -> None:
        if self.probe(PROBE_S).status is not None:
            self.failed_at = 0

    def post(self, method: str, headers: bytes, body: bytes, seconds: float, patience: Patience | None) -> Exchange:
        """`patience` is the time for a probe, and for the reply to begin. Without it, only `seconds` counts."""
        request = b"%b%bcontent-length: %d\r\n\r\n%b" % (self._head("POST", f"api/{method}"), headers, len(body), body)
        return self._exchange(request, seconds, patience)

    def close(self) -> None:
        """A running request continues, and closes its connection when it ends."""
        idle, self._idle = self._idle, []
        with suppress(IndexError):
            while True:
                idle.pop()[0].close()
