"""Decides when an item is sent, and with which others. It does no I/O, and its user holds a lock.

(1) A channel's writes wait in its lane, in the order of the calls. At most one step at a time has items of a lane.
(2) The first items of the lanes wait in lines. Plain publishes share a line for each namespace, so that a stalled
    Kafka topic shares no request with other channels. Any other group has a line of its own.
    A batch or broadcast that waits for its channels sends to them as plain publishes, unless the copies would be large.
(3) A request holds its shared line until its first attempt ends, or for a moment. What has gathered then is one batch.
(4) A publish in doubt keeps its place after its call has ended. Once a retry has succeeded, its key stops stray copies.
"""

from collections import deque
from dataclasses import dataclass, field
from time import monotonic

from ._commands import GROUP_COMMANDS_MAX
from ._group import Group, Item, report
from ._step import Step

HOLD_S = 0.02  # It counts for each running step of the line, so that slow requests cannot take all connections.
BATCH_BYTES_MAX = 256 << 10
ITEM_BYTES = 32  # This covers what a batch adds to a command.
# An outage can look like a proxy that blocks batches, so the pause without them begins short, and doubles.
NO_BATCHES_S_MIN = 1
NO_BATCHES_S_MAX = 30
# Above both limits, a broadcast is cheaper than a publish to each of its busy channels.
COPIES_MAX = 4
COPIES_BYTES_MAX = BATCH_BYTES_MAX // 4


@dataclass(slots=True)
class Lane:
    items: deque[Item] = field(default_factory=deque)
    depth: int = GROUP_COMMANDS_MAX  # This limits its items in one step, so that a run of refusals costs little.


@dataclass(eq=False)
class Line:
    key: object
    ready: deque[Item] = field(default_factory=deque)
    running: int = 0
    holder: Step | None = None
    held_until: float = 0


def namespace_of(channel: str | None) -> str:
    prefix, colon, _ = (channel or "").removeprefix("$").partition(":")
    return prefix if colon else ""


class Queue:
    def __init__(self) -> None:
        self._lanes: dict[str | None, Lane] = {}
        self._lines: dict[object, Line] = {}
        self._line_of: dict[Step, Line] = {}
        self._changed: dict[Line, None] = {}
        self._batches_work = False
        self._no_batches_until = 0.0
        self._no_batches_s = NO_BATCHES_S_MIN
        self._bytes_max = BATCH_BYTES_MAX
        self._may_publish = True

    def reserve(self, group: Group) -> None:
        """Fixes the order of the group's writes. The group must be opened later, or expire."""
        group.reserved = True
        busy = []
        for item in group.items:
            if not item.ordered:
                continue
            if item.channel in self._lanes:
                busy.append(item)
            else:
                self._lanes[item.channel] = Lane()
            self._lanes[item.channel].items.append(item)
        for item in busy:
            is_cheap = len(busy) <= COPIES_MAX or len(busy) * (len(item.command.body) + ITEM_BYTES) <= COPIES_BYTES_MAX
            item.queued = group.method == "publish" or (group.method == "broadcast" and is_cheap)

    def open(self, group: Group) -> list[Group]:
        """Gives the group if this has ended it, because it has expired while it waited.

        A step ends its own items, and soon takes those in a line.
        """
        group.opened = True
        due = [item for item in group.items if item.state == "waiting"] if group.expired else []
        for item in due:
            if not item.stays_in_lane(monotonic()):
                item.state = "settled"
        self._advance(group.items)
        return report(due)

    def _first_of_lane(self, channel: str | None) -> Item | None:
        items = lane.items if (lane := self._lanes.get(channel)) else None
        while items and items[0].state == "settled":
            items.popleft()
        if not items:
            self._lanes.pop(channel, None)
        return items[0] if items else None

    def _is_shared(self, item: Item) -> bool:
        return item.group.shared or (item.queued and (self._may_publish or item.group.method == "publish"))

    def _may_join(self, item: Item) -> bool:
        return self._is_shared(item) and item.group.opened and not item.alone

    def _advance(self, items: list[Item]) -> None:
        """Puts the first item of each item's lane into its line, unless it is there or in a step."""
        for item in items:
            first = self._first_of_lane(item.channel) if item.ordered else item
            if first is None or first.state != "waiting" or not first.group.opened:
                continue
            key = namespace_of(first.channel) if self._is_shared(first) else first.group
            line = self._lines.get(key) or self._lines.setdefault(key, Line(key))
            first.state = "ready"
            line.ready.append(first)
            self._changed[line] = None

    def _take_batch(self, line: Line) -> list[Item]:
        """Takes publishes from the first lanes of the line, as many as fit into a batch."""
        items: list[Item] = []
        size = 0
        while line.ready and self._may_join(line.ready[0]):
            lane = self._lanes[line.ready[0].channel]
            end = len(items) + lane.depth
            for item in lane.items:
                if item.state == "settled":
                    continue
                if not self._may_join(item) or len(items) == end:
                    break
                size += len(item.command.body) + (4 * len(item.channel or "") if item.queued else 0) + ITEM_BYTES
                if len(items) == GROUP_COMMANDS_MAX or (items and size > self._bytes_max):
                    return items
                items.append(item)
                if item.state == "ready":
                    line.ready.popleft()
        return items

    def _take_step(self, line: Line, now: float) -> Step:
        first = line.ready[0]
        joins = self._may_join(first) and now >= self._no_batches_until
        count = len(line.ready) if line.key is first.group else 1
        items = self._take_batch(line) if joins else [line.ready.popleft() for _ in range(count)]
        for item in items:
            item.state, item.shared = "taken", joins
        step = Step(items)
        self._line_of[step] = line
        line.running += 1
        if joins:
            line.holder, line.held_until = step, now + HOLD_S * line.running
        return step

    def take_steps(self) -> tuple[list[Step], float | None]:
        """Gives the steps that can begin, and the time at which more can, unless a release comes first."""
        steps = []
        now = monotonic()
        for line in list(self._changed):
            while line.ready and now >= line.held_until:
                steps.append(self._take_step(line, now))
            if not line.ready:
                del self._changed[line]
            if not line.ready and not line.running:
                del self._lines[line.key]
        return steps, min((line.held_until for line in self._changed), default=None)

    def release(self, step: Step, margin_s: float) -> list[Group]:
        """Call this after each attempt, until the step has no items. It gives the groups that have ended."""
        due, ended, returned = step.release(margin_s)
        for item in ended:
            item.state = "settled"
        for item in returned:
            item.state = "waiting"
        for item in ended + returned:
            if item.shared:
                lane = self._lanes[item.channel]
                lane.depth = lane.depth + 1 if item.state == "settled" else 2
        self._may_publish &= step.may_publish
        if step.batches == "are too large":
            self._bytes_max = min(self._bytes_max, step.size // 2)
        self._advance(ended + returned)
        if step.batches == "work":
            self._batches_work, self._no_batches_s = True, NO_BATCHES_S_MIN
        if step.batches == "are blocked" and monotonic() >= self._no_batches_until:
            self._no_batches_until = monotonic() + self._no_batches_s
            self._no_batches_s = min(2 * self._no_batches_s, NO_BATCHES_S_MAX)
        if line := self._line_of.get(step):
            self._changed[line] = None
            if line.holder is step and (step.attempts or not step.items):
                line.holder, line.held_until = None, 0
            if not step.items:
                line.running -= 1
                del self._line_of[step]
        return report(due)

    def doubt_batches(self, step: Step) -> None:
        """A proxy may give 502 or nothing for a path that it does not pass. Call this after all peers have failed."""
        if step.batches == "fail" and not self._batches_work:
            step.batches = "are blocked"
            step.split()
