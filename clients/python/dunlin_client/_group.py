"""The commands of one call that may share a request, and what is known of each item.

An item is a command, or one channel of a broadcast. Once an attempt may have run it, only a success removes the doubt.
"""

import asyncio
from _thread import LockType
from contextlib import suppress
from dataclasses import dataclass
from typing import Any, Literal

from ._commands import Command
from ._error import OUTCOMES, ApiError, Outcome, combine

# The peers remember an idempotency key for at least 30 s, and work on a publish for up to 5 s.
RETRY_S_MAX = 25


@dataclass(frozen=True)
class Failure:
    reason: str
    temporary: bool = False
    unknown: bool = False
    code: int | None = None
    status: int | None = None
    partial: bool = False

    @property
    def is_reply(self) -> bool:
        return bool(self.code or self.partial)


NOT_SENT = Failure("it was not sent, because an earlier command failed or the time was up")


@dataclass(eq=False, slots=True)
class Item:
    group: Group
    command: Command
    channel: str | None
    ordered: bool  # It has a place in the lane of its channel.
    open: bool = True  # Another attempt could still succeed.
    unknown: bool = False  # An attempt may have run it.
    failure: Failure | None = NOT_SENT
    result: object = None
    state: Literal["waiting", "ready", "taken", "settled"] = "waiting"  # The queue sets it.
    shared: bool = False  # Its present step sends it as a publish that may share a batch with other calls.
    queued: bool = False  # It has had to wait for its channel, and so may go as a plain publish.
    alone: bool = False  # It joins no batch, because one with it was rejected as a whole.
    reported: bool = False  # Its call waits for it no longer.

    @property
    def deadline(self) -> float:
        return self.group.retry_deadline if self.reported else self.group.deadline

    def stays_in_lane(self, until: float) -> bool:
        """A publish that may yet run is repeated after its call has ended, so that no later one overtakes it."""
        return self.ordered and self.open and self.unknown and self.group.retry_deadline > until

    def outcome(self) -> object:
        failure = self.failure  # A retry in another thread may succeed meanwhile.
        if failure is None:
            return self.result
        outcome: Outcome = "unknown" if self.unknown else "refused"
        key = self.command.key
        subject = self.command.method + (f' for "{self.channel}"' if self.channel else "")
        advice = f"; repeat it only with idempotency_key {key}" if self.unknown and key else ""
        message = f"{subject} {OUTCOMES[outcome]}: {failure.reason}{advice}"
        return ApiError(message, outcome, failure.code, failure.status, key, self.channel)


class Group:
    def __init__(self, commands: list[Command], began: float, timeout: float, pipeline: bool = False) -> None:
        """All `commands` have the same method."""
        self._key = commands[0].key
        self.method = commands[0].method
        self.deadline = began + timeout
        self.retry_deadline = began + RETRY_S_MAX
        ordered = commands[0].is_ordered
        self.items = [Item(self, command, channel, ordered) for command in commands for channel in command.channels]
        # Without `pipeline`, the publishes of a batch to idle channels have a request of their own, and run in turn.
        self.shared = self.method == "publish" and (len(commands) == 1 or pipeline)
        self.unreported = len(self.items)
        self.reserved = False
        self.opened = False  # The call's earlier groups have ended.
        self.expired = False  # Its time is up, or its caller waits no longer.
        self.waiter: LockType | asyncio.Future[None] | None = None  # The lock is held until the group has ended.

    @property
    def ends_batch(self) -> bool:
        """Later commands must not overtake one that may yet run, and are pointless without a peer that accepts us."""
        return any(it.failure and (it.open or it.unknown or it.failure.status in (401, 403)) for it in self.items)

    def outcomes(self) -> list[object]:
        """Gives a result or an ApiError for each command."""
        parts = [item.outcome() for item in self.items]
        if self.method != "broadcast":
            return parts
        responses: list[Any] = [None if isinstance(part, ApiError) else {"result": part} for part in parts]
        return [combine("broadcast", parts, {"responses": responses}, self._key)]


def report(items: list[Item]) -> list[Group]:
    """Gives the groups whose calls have waited for no other items."""
    groups = []
    for item in items:
        if item.reported:
            continue
        item.reported = True
        item.group.unreported -= 1
        if not item.group.unreported:
            groups.append(item.group)
    return groups


def _resolve(futures: list[asyncio.Future[None]]) -> None:
    for future in futures:
        if not future.done():
            future.set_result(None)


def wake(groups: list[Group]) -> None:
    """An event loop is woken once for all its calls, which is cheaper, and lets their next calls share a batch."""
    loops: dict[asyncio.AbstractEventLoop, list[asyncio.Future[None]]] = {}
    for group in groups:
        if isinstance(group.waiter, asyncio.Future):
            loops.setdefault(group.waiter.get_loop(), []).append(group.waiter)
        elif group.waiter is not None:
            group.waiter.release()
    for loop, futures in loops.items():
        with suppress(RuntimeError):  # The loop is closed.
            loop.call_soon_threadsafe(_resolve, futures)
