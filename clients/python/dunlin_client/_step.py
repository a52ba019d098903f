"""One request through all its attempts: what to send, and what a reply means for each item. It does no I/O."""

import json
import re
from dataclasses import replace
from time import monotonic
from typing import Any, Literal

from ._commands import CONTROLS, REPEATABLE, encode
from ._group import Failure, Item
from ._peer import Peer

UNAVAILABLE = 100
DENIED = 103
OVERLOADED = 111
OUTCOME_UNKNOWN = 1000
HALTED = 1001
NOT_READY = "the peer is not ready, perhaps for lack of a majority; /readyz at its admin port says why"
ADVICE = {
    401: "check api_key",
    403: "access is denied; peers with api.client_ca need a client certificate in tls",
    404: "check the method, and the server's port and path; a proxy must pass that path too",
    413: "the request is too large; a peer takes 1 MiB unless store.max_message_size needs more, "
    "and a proxy may take less",
}
PARTIAL = Failure("a peer that may have clients did not reply", temporary=True, unknown=True, partial=True)


def member(value: object, *names: str) -> Any:
    for name in names:
        value = value.get(name) if isinstance(value, dict) else None
    return value


def parse_json(text: str) -> object:
    try:
        return json.loads(text)
    except (ValueError, RecursionError):
        return None


def http_failure(status: int, text: str) -> Failure:
    """Quotes only the peer's own text, because a proxy's error page may repeat the API key."""
    # A proxy's 503 can follow a request that it has forwarded.
    if status == 503 and member(parse_json(text), "error", "code") == UNAVAILABLE:
        return Failure(NOT_READY, temporary=True, code=UNAVAILABLE, status=status)
    quoted = re.match("(?:Bad Request: |(?=this port speaks TLS))(.{1,200})", text)
    advice = ADVICE.get(status, quoted[1] if quoted else "this is no reply of the server API")
    unknown = status < 300 or status >= 500
    return Failure(f"HTTP {status}: {advice}", unknown or status in (408, 429), unknown, status=status)


def api_failure(method: str, reply: object) -> Failure | None:
    code, message, detail = (member(reply, "error", name) for name in ("code", "message", "detail"))
    if not isinstance(code, int):
        return None
    reason = f"{code} {message}" + (f" ({detail})" if detail else "")
    if method == "rpc":  # The error may come from the application's backend, which has then run.
        return Failure(reason, unknown=code in (UNAVAILABLE, OUTCOME_UNKNOWN), code=code)
    return Failure(reason, code in (UNAVAILABLE, OVERLOADED, OUTCOME_UNKNOWN), code == OUTCOME_UNKNOWN, code)


def first_of_each_channel(items: list[Item]) -> list[Item]:
    firsts: dict[str | None, Item] = {}
    for item in items:
        firsts.setdefault(item.channel, item)
    return list(firsts.values())


def encode_item(item: Item) -> bytes:
    """A shared step sends one channel of a broadcast as a publish."""
    if item.command.method == "broadcast":
        return b'{"channel":%b,%b' % (encode(item.channel), item.command.body[1:])
    return item.command.encode_attempt()


class Step:
    def __init__(self, items: list[Item]) -> None:
        """The `items` belong to one group, or are all shared."""
        self.items = items
        self._shared = items[0].shared
        self._returned: set[Item] = set()
        self.method = self.path = "publish" if self._shared else items[0].group.method
        self.repeatable = self.method in REPEATABLE
        self.attempts = 0
        self.size = 0  # This is the size of the last request.
        # This is what the attempts have shown about shared batches.
        self.batches: Literal["work", "fail", "are blocked", "are too large"] | None = None
        self.may_publish = True  # It is False if a key or a proxy has allowed only broadcasts.

    def left(self) -> float:
        """Gives the time until the first deadline."""
        return min(item.deadline for item in self.items) - monotonic()

    def request(self) -> bytes:
        """Sets `path`, and gives the body."""
        items = self.items
        self.attempts += 1
        self.path = "batch" if self.method != "broadcast" and len(self.items) > 1 else self.method
        if self.path == "broadcast":
            return b'{"channels":%b,%b' % (encode([item.channel for item in items]), items[0].command.body[1:])
        if self.path != "batch":
            return encode_item(items[0])
        method, options = self.method.encode(), b'"pipeline":true,"halt":true,' if self._shared else b""
        commands = b",".join([b'{"%b":%b}' % (method, encode_item(item)) for item in items])
        body = b'{%b"commands":[%b]}' % (options, commands)
        self.size = len(body)
        return body

    @property
    def _is_shared_batch(self) -> bool:
        return self._shared and self.path == "batch"

    def _fail_items(self, where: str, failure: Failure, items: list[Item]) -> None:
        failure = replace(failure, reason=f"{where}: {failure.reason}")
        is_denied = self._shared and not failure.temporary and (failure.code == DENIED or failure.status)
        for item in items:
            if is_denied and item.group.method == "broadcast":
                self.may_publish = False
                self._returned.add(item)
                continue
            item.unknown |= failure.unknown
            item.open = failure.temporary and (self.repeatable or not item.unknown)
            # A peer's reply explains more than another peer's silence.
            if failure.is_reply or not (item.open and item.failure and item.failure.is_reply):
                item.failure = failure

    def fail(self, where: str, failure: Failure) -> None:
        """The request has failed as a whole."""
        if self._is_shared_batch and not failure.temporary:
            # One message can cause 400. Any other refusal probably comes from a proxy that passes only /api/publish.
            if failure.status != 400:
                self.batches = "are too large" if failure.status == 413 else "are blocked"
            self.split()
            return
        if self._is_shared_batch and failure.unknown:
            self.batches = self.batches or "fail"
        self._fail_items(where, failure, self.items)

    def split(self) -> None:
        """Gives up the batch, so that its publishes go in smaller ones, or each alone."""
        self._returned.update(self.items)
        for item in self.items:
            item.alone = self.batches not in ("are too large", "are blocked")

    def receive(self, peer: Peer, status: int, text: str) -> bool:
        """Gives False if the response is not the API's reply."""
        body = parse_json(text) if status == 200 else None
        lists = {"batch": member(body, "replies"), "broadcast": member(body, "result", "responses")}
        replies = lists.get(self.path, [body])
        if body is None or not isinstance(replies, list) or len(replies) != len(self.items):
            error = api_failure(self.method, body)
            self.fail(peer.label, error or http_failure(status, text))
            return error is not None
        failed: set[Item] = set()
        name = self.method if self.path == "batch" else "result"
        for item, reply in zip(self.items, replies, strict=True):
            result = member(reply, name)
            if isinstance(result, dict) and not (self.method in CONTROLS and result.get("partial")):
                item.result, item.open, item.failure = result, False, None
                continue
            failure = PARTIAL if isinstance(result, dict) else api_failure(self.method, reply)
            if not (failure and failure.code == HALTED and self._is_shared_batch):
                self._fail_items(peer.label, failure or http_failure(status, ""), [item])
                failed.add(item)
        if self._is_shared_batch:
            self.batches = "work"
            self._keep_only(failed)
        return isinstance(body, dict)

    def _keep_only(self, failed: set[Item]) -> None:
        """Only a channel's first open publish is retried here, if it has failed. The others return to the queue."""
        published: set[str | None] = set()
        for item in reversed(self.items):
            if item.failure is None:
                published.add(item.channel)
            elif item.channel in published and item in failed and not item.unknown:
                # Kafka can take a publish after an earlier one has failed. A retry would reorder them.
                item.open = False
        still_open = [item for item in self.items if item.open]
        self._returned.update(set(still_open) - failed.intersection(first_of_each_channel(still_open)))

    def release(self, margin_s: float) -> tuple[list[Item], list[Item], list[Item]]:
        """Gives the items that are due for their calls, those that have ended, and those that return to the queue.

        An item is due if it needs no attempt, or has less time than `margin_s`.
        """
        limit = monotonic() + margin_s
        due: list[Item] = []
        ended: list[Item] = []
        returned: list[Item] = []
        kept: list[Item] = []
        for item in self.items:
            if is_due := not item.open or item.group.deadline <= limit or item.group.expired:
                due.append(item)
            ends = is_due and not item.stays_in_lane(limit)
            (ended if ends else returned if item in self._returned else kept).append(item)
        self.items = kept
        return due, ended, returned
