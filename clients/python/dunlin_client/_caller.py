"""Takes a call from peer to peer, until it has an outcome or its time is up.

The application's thread only posts a call and waits, because a signal or a time limit can interrupt it anywhere.
Short-lived threads do the rest. They have no event loop: under gevent, Django would take that for the application's
own, and refuse every query.
"""

import asyncio
import math
import random
import re
import ssl
import threading
import time
from collections import deque
from collections.abc import Iterable
from dataclasses import replace
from functools import partial
from time import monotonic

from ._group import RETRY_S_MAX, Failure, Group, wake
from ._peer import PROBE_S, Exchange, Peer
from ._peers import Peers, parse_url
from ._queue import HOLD_S, Queue
from ._step import Step
from ._threads import Pool, start_thread

STUCK_S = 7
STUCK_S_PER_ITEM = 0.02
SLOW_BYTES_PER_S = 50_000
QUEUE_S_MAX = 3  # On a slow link, a probe waits behind the request's own bytes.
PAUSE_S = 0.05
PAUSE_S_MAX = 1
REQUESTS_MAX = 64


class Settings:
    def __init__(self, servers: str | Iterable[str], key: str, timeout: float, tls: ssl.SSLContext | None) -> None:
        self.urls = [parse_url(text, i) for i, text in enumerate([servers] if isinstance(servers, str) else servers)]
        schemes = {url.scheme for url in self.urls}
        if not schemes:
            raise ValueError("the list of servers is empty; name one at least")
        if not isinstance(tls, ssl.SSLContext | None):
            raise TypeError("tls must be an SSLContext, such as ssl.create_default_context(cafile=PATH)")
        if tls and "http" in schemes:
            raise ValueError("with tls, every server needs https://")
        if not 0.1 <= timeout <= RETRY_S_MAX:
            raise ValueError(f"timeout must be 0.1 to {RETRY_S_MAX} s; a later retry could publish twice")
        if not isinstance(key, str) or re.search(r"[\x00-\x1f\x7f]", key.strip()):
            raise ValueError("api_key must be one line of text")
        self.headers = b"content-type: application/json\r\nx-api-key: %b\r\n" % key.strip().encode()
        self.timeout = timeout
        # Loading the host's CA certificates is slow, and plain HTTP does not need them.
        self.tls = tls or (ssl.create_default_context() if "https" in schemes else None)


class Caller:
    def __init__(self, settings: Settings) -> None:
        self.peers = Peers(settings.urls, settings.tls)
        self._settings = settings
        self._slots = threading.Semaphore(REQUESTS_MAX)
        self._pool = Pool()
        self._lock = threading.Lock()  # It guards the queue and its timer, and is never held during I/O.
        self._queue = Queue()
        self._has_timer = False
        self._inbox: deque[tuple[list[Group], list[Group]]] = deque()
        self._due_loops: set[asyncio.AbstractEventLoop] = set()

    def post(self, call: list[Group], opening: list[Group]) -> None:
        """Opens some of the groups of a call. The first post of a call fixes its place in the order."""
        self._inbox.append((call, opening))
        start_thread(self._take_posts)

    def post_soon(self, call: list[Group], opening: Group, loop: asyncio.AbstractEventLoop) -> None:
        """The posts of one turn of the loop are taken together, so that they share a batch."""
        self._inbox.append((call, [opening]))
        if loop not in self._due_loops:
            loop.call_soon(self._end_turn, loop)
            self._due_loops.add(loop)

    def _end_turn(self, loop: asyncio.AbstractEventLoop) -> None:
        self._due_loops.discard(loop)
        start_thread(self._take_posts)

    def expire(self, call: list[Group], groups: list[Group]) -> None:
        """Some groups of a call are out of time or not wanted, so they give up their places in the lanes."""
        if rest := [group for group in groups if group.unreported]:
            for group in rest:
                group.expired = True
            self.post(call, rest)

    def expire_soon(self, call: list[Group], group: Group, loop: asyncio.AbstractEventLoop) -> None:
        """The calls of a burst run out of time together, and then need only one thread."""
        group.expired = True
        self.post_soon(call, group, loop)

    def _take_posts(self) -> None:
        ended = []
        with self._lock:
            while self._inbox:
                call, opening = self._inbox.popleft()
                for group in () if call[0].reserved else call:
                    self._queue.reserve(group)
                for group in opening:
                    ended += self._queue.open(group)
            steps, due = self._queue.take_steps()
        wake(ended)
        self._start(steps[1:], due)
        if steps:
            self._pool.run(partial(self._run_step, steps[0]), here=True)

    def _start(self, steps: list[Step], due: float | None) -> None:
        for step in steps:
            self._pool.run(partial(self._run_step, step))
        if due is None:
            return
        with self._lock:
            had_timer, self._has_timer = self._has_timer, True
        if not had_timer:
            start_thread(partial(self._flush_when_due, due))

    def _flush_when_due(self, due: float | None) -> None:
        while due is not None:
            time.sleep(max(0, min(due - monotonic(), HOLD_S)))
            with self._lock:
                steps, due = self._queue.take_steps()
                self._has_timer = due is not None
            self._start(steps, None)

    def _release(self, step: Step, margin_s: float) -> None:
        with self._lock:
            ended = self._queue.release(step, margin_s)
            steps, due = self._queue.take_steps()
        wake(ended)
        self._start(steps, due)

    def _attempt(self, step: Step, peer: Peer, probe_s: float) -> Exchange:
        body = step.request()
        patience = None
        if step.repeatable:
            upload_s = len(body) / SLOW_BYTES_PER_S
            patience = probe_s + min(upload_s, QUEUE_S_MAX), STUCK_S + upload_s + len(step.items) * STUCK_S_PER_ITEM
        else:
            # This command can be sent only once, so it goes to a peer that has just replied.
            probed = peer.probe(min(probe_s, step.left()))
            if probed.status is None:
                return replace(probed, sent=False)
        return peer.post(step.path, self._settings.headers, body, step.left(), patience)

    def _run_round(self, step: Step, rounds: int) -> None:
        """Tries each peer once."""
        peers = self.peers.in_order(rounds > 0, step.left())
        if not peers:
            step.fail("DNS", Failure(self.peers.lookup_failure, temporary=True))
        if step.left() <= 0:
            self._release(step, 0)
        untrusted = 0
        for peer in peers:
            if not step.items:
                return
            exchange = self._attempt(step, peer, PROBE_S * min(rounds + 1, 3))
            if exchange.status is None:
                step.fail(peer.label, Failure(exchange.reason, temporary=True, unknown=exchange.sent))
            replied = exchange.status is not None and step.receive(peer, exchange.status, exchange.text)
            peer.failed_at = 0 if replied else monotonic()
            untrusted += exchange.untrusted
            self._release(step, math.inf if untrusted == len(peers) else 0)
            if exchange.status and not step.items:
                peer.failed_at = 0
            elif replied:
                peer.rank += 1  # A peer that refuses one channel still comes before those that are dead.
        self._queue.doubt_batches(step)

    def _run_rounds(self, step: Step) -> None:
        """An attempt at the last moment would only turn a refusal into an unknown outcome."""
        rounds = 0
        while step.items:
            has_slot = self._slots.acquire(timeout=max(0, step.left()))
            try:
                self._release(step, 0 if rounds else min(self._settings.timeout / 10, PROBE_S))
                if has_slot and step.items:
                    self._run_round(step, rounds)
            finally:
                if has_slot:
                    self._slots.release()
            if step.items:
                pause = min(PAUSE_S * 2**rounds, PAUSE_S_MAX) * random.SystemRandom().uniform(0.5, 1)
                self._release(step, pause + PAUSE_S)
                time.sleep(pause if step.items else 0)
            rounds += 1

    def _run_step(self, step: Step) -> None:
        try:
            self._run_rounds(step)
        except BaseException as error:
            # The lanes must go on, even after a lack of memory.
            step.fail("this process", Failure(type(error).__name__, temporary=True, unknown=True))
            self._release(step, math.inf)
            raise
