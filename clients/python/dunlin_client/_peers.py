"""The addresses behind the servers' names, and the order in which to try them."""

import math
import re
import socket
import ssl
import threading
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass, field
from functools import partial
from time import monotonic
from urllib.parse import quote, urlsplit

from ._peer import PROBE_S, Peer, Url
from ._threads import start_thread

LOOKUP_S = 30
LOOKUP_AFTER_FAILURE_S = 1
DEAD_S = 30
PORTS = {"http": 80, "https": 443}


def parse_url(text: str, index: int) -> Url:
    """The message omits the URL, which may hold a password."""
    with suppress(ValueError):
        url = urlsplit(str(text).strip())
        if url.scheme in PORTS and url.hostname and not ("@" in url.netloc or url.query or url.fragment):
            host, port = url.hostname.encode("idna").decode(), url.port or PORTS[url.scheme]
            authority = (f"[{host}]" if ":" in host else host) + ("" if port == PORTS[url.scheme] else f":{port}")
            path = re.sub("(/api)?/*$", "/", quote(url.path, safe="/%:@!$&'()*+,;="), count=1)
            return Url(url.scheme, host, port, authority, path)
    raise ValueError(
        f"server {index + 1}: write it as https://HOST[:PORT][/PREFIX] or http://..., with no user or query"
    )


@dataclass
class Server:
    url: Url
    peers: dict[str, Peer] = field(default_factory=dict)
    asked_at: float = -math.inf
    lookup: threading.Event | None = None  # It is set when the running lookup ends.


class Peers:
    def __init__(self, urls: list[Url], tls: ssl.SSLContext | None) -> None:
        self.lookup_failure = "the name server did not reply"
        self._servers = [Server(url) for url in urls]
        self._tls = tls
        self._lock = threading.Lock()

    def _all(self) -> list[Peer]:
        return [peer for server in self._servers for peer in server.peers.values()]

    def _look_up(self, server: Server, lookup: threading.Event) -> None:
        """If the lookup fails, the known addresses stay in use."""
        try:
            entries = socket.getaddrinfo(server.url.host, None, type=socket.SOCK_STREAM)
            addresses, old = {str(entry[4][0]) for entry in entries}, server.peers
            server.peers = {each: old.get(each) or Peer(server.url, each, self._tls) for each in addresses}
            for gone in old.keys() - addresses:
                old[gone].close()
        except (OSError, UnicodeError) as error:
            self.lookup_failure = f"{server.url.host}: {error}"
        finally:
            server.asked_at, server.lookup = monotonic(), None
            lookup.set()

    def in_order(self, after_failure: bool, seconds: float) -> list[Peer]:
        """Lists the working peers first, and last the one that failed last."""
        now, age_max = monotonic(), LOOKUP_AFTER_FAILURE_S if after_failure else LOOKUP_S
        must_wait = after_failure or not self._all()
        jobs: list[Callable[[], None]] = []
        with self._lock:
            for server in self._servers:
                if not server.lookup and now - server.asked_at > age_max:
                    server.lookup = threading.Event()
                    jobs.append(partial(self._look_up, server, server.lookup))
            for peer in self._all():
                if peer.failed_at and now - peer.failed_at > DEAD_S:
                    peer.failed_at = now
                    jobs.append(peer.recheck)  # No call waits to find out whether a failed peer is back.
        for job in jobs:
            start_thread(job)
        for server in self._servers if must_wait else ():
            if lookup := server.lookup:
                lookup.wait(now + min(seconds, PROBE_S) - monotonic())
        return sorted(self._all(), key=lambda peer: (peer.failed_at, peer.rank))

    def close(self) -> None:
        for peer in self._all():
            peer.close()
