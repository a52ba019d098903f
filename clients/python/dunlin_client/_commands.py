"""Commands of the server API: their encoding, which of them may be repeated, and which may share a request."""

import base64
import json
import re
import time
import uuid
from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass
from typing import Any

from ._token import user_id
from .types import PublishFields

QUERIES = {"history", "values", "presence", "presence_stats", "channels", "connections", "info"}
CONTROLS = {"subscribe", "unsubscribe", "disconnect", "refresh"}
REMOVALS = {"history_remove", "values_remove"}
REPEATABLE = {"publish", "broadcast"} | QUERIES | CONTROLS
GROUPED = REPEATABLE - {"broadcast", "refresh"}
MESSAGE_FIELDS = ["data", "b64data", *PublishFields.__annotations__]
GROUP_COMMANDS_MAX = 1024
GROUP_BYTES_MAX = 900 << 10  # This leaves room for the methods' names in a request of 1 MiB.
DATED_BYTES_MAX = 4000  # This leaves room for `called` in a control command, which may have 4,096 bytes.
ENCODER = json.JSONEncoder(separators=(",", ":"), ensure_ascii=False, allow_nan=False)


@dataclass
class Command:
    method: str
    body: bytes  # This lacks a broadcast's channels, because a retry names only those that failed.
    channels: list[str | None]
    key: str | None
    called: tuple[float, float] | None = None  # These are the wall clock and the monotonic clock at the call.

    @property
    def is_ordered(self) -> bool:
        """The writes to a channel keep their order. A removal by prefix or pattern names none."""
        return self.method in ("publish", "broadcast") or (self.method in REMOVALS and self.channels[0] is not None)

    def encode_attempt(self) -> bytes:
        """A control command says when it was called, so that a late attempt spares the user's next login."""
        if not self.called:
            return self.body
        wall, monotonic = self.called
        ago = time.monotonic() - monotonic
        return b'{"called":{"at_ms":%d,"ago_ms":%d},%b' % (wall * 1000, ago * 1000, self.body[1:])


def encode(value: object) -> bytes:
    return ENCODER.encode(value).encode()


def check_names(method: str, given: Iterable[str], known: Collection[str]) -> None:
    for name in given:
        if name not in known:
            raise TypeError(f"{name} is no field of {method}; there are {', '.join(known)}")


def prepare(method: str, given: Mapping[str, Any]) -> Command:
    """Encodes at once, so that every attempt sends the same data."""
    if not re.fullmatch("[a-z_]+", method) or method == "batch":
        raise ValueError(f"{method} is no command; write it like presence_stats")
    fields = dict(given)
    if "user" in fields:
        fields["user"] = user_id(fields["user"], "user")
    if method in ("publish", "broadcast"):
        check_names(method, fields, ["channel" if method == "publish" else "channels", *MESSAGE_FIELDS])
        # The peers ignore a malformed version, and would then publish an outdated message.
        if fields.get("version") is not None and not str(fields["version"]).isdecimal():
            raise TypeError("version must be an integer, 0 or greater")
        if isinstance(fields.get("data"), bytes | bytearray | memoryview):
            fields["b64data"] = base64.b64encode(fields.pop("data")).decode()
        if fields.get("idempotency_key") in (None, ""):  # The peers take an empty key for none.
            fields["idempotency_key"] = str(uuid.uuid4())
    channels = fields.pop("channels", None) if method == "broadcast" else [fields.get("channel")]
    if isinstance(channels, str | bytes) or not isinstance(channels, Iterable):
        raise TypeError("broadcast takes a list of channels")
    channels = list(channels)
    if not all(isinstance(channel, str | None) for channel in channels):
        raise TypeError(f"a channel of {method} is no str")
    command = Command(method, encode(fields), channels, fields.get("idempotency_key"))
    if method in CONTROLS and fields and "called" not in fields and len(command.body) <= DATED_BYTES_MAX:
        command.called = time.time(), time.monotonic()
    return command


def prepare_batch(commands: Iterable[Mapping[str, Any]]) -> list[Command]:
    prepared = []
    for index, command in enumerate(commands):
        if not isinstance(command, Mapping) or len(command) != 1:
            raise TypeError(f"commands[{index}] must name one method, as in {{'publish': {{...}}}}")
        [(method, fields)] = command.items()
        prepared.append(prepare(method, fields))
    return prepared


def split(commands: list[Command]) -> list[list[Command]]:
    """Splits a batch into groups of one method, each of which fits into a request."""
    groups: list[list[Command]] = []
    size = 0
    for command in commands:
        if (
            not groups
            or command.method != groups[-1][0].method
            or command.method not in GROUPED
            or len(groups[-1]) == GROUP_COMMANDS_MAX
            or size + len(command.body) > GROUP_BYTES_MAX
        ):
            groups.append([])
            size = 0
        groups[-1].append(command)
        size += len(command.body)
    return groups
