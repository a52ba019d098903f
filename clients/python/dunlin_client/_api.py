"""The blocking and the asyncio client. They differ only in how they wait for a group of commands."""

import asyncio
import os
import ssl
import threading
import weakref
from collections.abc import Iterable, Mapping
from time import monotonic
from typing import Any, Self, Unpack, cast

from . import types as t
from ._caller import Caller, Settings
from ._commands import check_names, prepare, prepare_batch, split
from ._error import ApiError, combine
from ._group import Group

# A forked child can get the id of an ancestor that has ended, so this list has an entry for each fork.
_forks: list[None] = []
if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=lambda: _forks.append(None))


def plan(method: str, fields: Mapping[str, Any], timeout: float) -> list[Group]:
    began = monotonic()
    if method != "batch":
        return [Group([prepare(method, fields)], began, timeout)]
    check_names(method, fields, ["commands", "pipeline"])
    pipeline = bool(fields.get("pipeline"))
    return [Group(part, began, timeout, pipeline) for part in split(prepare_batch(fields["commands"]))]


def conclude(method: str, groups: list[Group]) -> object:
    if method == "batch":
        named = [(group.method, part) for group in groups for part in group.outcomes()]
        replies = [None if isinstance(part, ApiError) else {name: part} for name, part in named]
        outcome = combine(method, [part for _, part in named], {"replies": replies})
    else:
        [outcome] = groups[0].outcomes()
    if isinstance(outcome, ApiError):
        raise outcome
    return outcome


def close_all(callers: dict[tuple[int, int], Caller]) -> None:
    """This takes no lock, because the garbage collector calls it. A child closes only its copies of the sockets."""
    for caller in list(callers.values()):
        caller.peers.close()


class Client:
    def __init__(
        self,
        servers: str | Iterable[str],
        *,
        api_key: str | None = None,
        timeout: float = 20,
        tls: ssl.SSLContext | None = None,
    ) -> None:
        """`timeout` is the time for a call with all its retries, in seconds, and at most 25."""
        self._settings = Settings(servers, api_key or "", timeout, tls)
        self._callers: dict[tuple[int, int], Caller] = {}
        weakref.finalize(self, close_all, self._callers).atexit = False

    def _begin(self, method: str, fields: Mapping[str, Any]) -> tuple[Caller, list[Group]]:
        """Each process has its own caller. The id is needed because uWSGI forks without running Python's hooks."""
        process = os.getpid(), len(_forks)
        caller = self._callers.get(process) or self._callers.setdefault(process, Caller(self._settings))
        return caller, plan(method, fields, self._settings.timeout)


class Api(Client):
    """The server API with blocking calls. A call raises ApiError unless all of it has succeeded."""

    def call(self, method: str, /, **fields: Any) -> Any:
        """Calls any method by its name in the HTTP API."""
        caller, groups = self._begin(method, fields)
        try:
            for group in filter(lambda group: group.items, groups):
                group.waiter = running = threading.Lock()
                running.acquire()
                caller.post(groups, [group])
                if not running.acquire(timeout=max(group.deadline - monotonic(), 0)):
                    caller.expire(groups, [group])
                    running.acquire()
                if group.ends_batch:
                    break
        finally:
            caller.expire(groups, groups)
        return conclude(method, groups)

    def close(self) -> None:
        """Closes the connections. Running calls continue, and a later call opens new ones."""
        close_all(self._callers)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def publish(self, channel: str, data: object, **fields: Unpack[t.PublishFields]) -> t.Position:
        return cast(t.Position, self.call("publish", channel=channel, data=data, **fields))

    def broadcast(self, channels: Iterable[str], data: object, **fields: Unpack[t.PublishFields]) -> t.Broadcast:
        return cast(t.Broadcast, self.call("broadcast", channels=channels, data=data, **fields))

    def batch(self, commands: Iterable[Mapping[str, Any]], *, pipeline: bool = False) -> t.Batch:
        return cast(t.Batch, self.call("batch", commands=commands, pipeline=pipeline))

    def history(self, channel: str, **fields: Unpack[t.HistoryFields]) -> t.History:
        return cast(t.History, self.call("history", channel=channel, **fields))

    def history_remove(self, channel: str) -> None:
        self.call("history_remove", channel=channel)

    def values(self, **fields: Unpack[t.ValuesFields]) -> t.Values:
        return cast(t.Values, self.call("values", **fields))

    def values_remove(self, **fields: Unpack[t.ValuesRemoveFields]) -> t.RemovedValues:
        return cast(t.RemovedValues, self.call("values_remove", **fields))

    def presence(self, channel: str) -> t.Presence:
        return cast(t.Presence, self.call("presence", channel=channel))

    def presence_stats(self, channel: str) -> t.PresenceStats:
        return cast(t.PresenceStats, self.call("presence_stats", channel=channel))

    def channels(self, **fields: Unpack[t.ChannelsFields]) -> t.Channels:
        return cast(t.Channels, self.call("channels", **fields))

    def connections(self, **fields: Unpack[t.ConnectionsFields]) -> t.Connections:
        return cast(t.Connections, self.call("connections", **fields))

    def info(self) -> t.Info:
        return cast(t.Info, self.call("info"))

    def subscribe(self, channel: str, **fields: Unpack[t.SubscribeFields]) -> t.ClientCount:
        return cast(t.ClientCount, self.call("subscribe", channel=channel, **fields))

    def unsubscribe(self, channel: str, **fields: Unpack[t.ClientSelection]) -> t.ClientCount:
        return cast(t.ClientCount, self.call("unsubscribe", channel=channel, **fields))

    def disconnect(self, **fields: Unpack[t.DisconnectFields]) -> t.ClientCount:
        return cast(t.ClientCount, self.call("disconnect", **fields))

    def refresh(self, **fields: Unpack[t.RefreshFields]) -> t.ClientCount:
        return cast(t.ClientCount, self.call("refresh", **fields))

    def rpc(self, method: str, params: object = None) -> t.Payload:
        return cast(t.Payload, self.call("rpc", method=method, params=params))


class AsyncApi(Client):
    """The methods of Api, for asyncio."""

    async def call(self, method: str, /, **fields: Any) -> Any:
        caller, groups = self._begin(method, fields)
        loop = asyncio.get_running_loop()
        try:
            for group in filter(lambda group: group.items, groups):
                group.waiter = settled = loop.create_future()
                caller.post_soon(groups, group, loop)
                timer = loop.call_later(group.deadline - monotonic(), caller.expire_soon, groups, group, loop)
                try:
                    await settled
                finally:
                    timer.cancel()
                if group.ends_batch:
                    break
        finally:
            caller.expire(groups, groups)
        return conclude(method, groups)

    async def aclose(self) -> None:
        close_all(self._callers)

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.aclose()

    async def publish(self, channel: str, data: object, **fields: Unpack[t.PublishFields]) -> t.Position:
        return cast(t.Position, await self.call("publish", channel=channel, data=data, **fields))

    async def broadcast(self, channels: Iterable[str], data: object, **fields: Unpack[t.PublishFields]) -> t.Broadcast:
        return cast(t.Broadcast, await self.call("broadcast", channels=channels, data=data, **fields))

    async def batch(self, commands: Iterable[Mapping[str, Any]], *, pipeline: bool = False) -> t.Batch:
        return cast(t.Batch, await self.call("batch", commands=commands, pipeline=pipeline))

    async def history(self, channel: str, **fields: Unpack[t.HistoryFields]) -> t.History:
        return cast(t.History, await self.call("history", channel=channel, **fields))

    async def history_remove(self, channel: str) -> None:
        await self.call("history_remove", channel=channel)

    async def values(self, **fields: Unpack[t.ValuesFields]) -> t.Values:
        return cast(t.Values, await self.call("values", **fields))

    async def values_remove(self, **fields: Unpack[t.ValuesRemoveFields]) -> t.RemovedValues:
        return cast(t.RemovedValues, await self.call("values_remove", **fields))

    async def presence(self, channel: str) -> t.Presence:
        return cast(t.Presence, await self.call("presence", channel=channel))

    async def presence_stats(self, channel: str) -> t.PresenceStats:
        return cast(t.PresenceStats, await self.call("presence_stats", channel=channel))

    async def channels(self, **fields: Unpack[t.ChannelsFields]) -> t.Channels:
        return cast(t.Channels, await self.call("channels", **fields))

    async def connections(self, **fields: Unpack[t.ConnectionsFields]) -> t.Connections:
        return cast(t.Connections, await self.call("connections", **fields))

    async def info(self) -> t.Info:
        return cast(t.Info, await self.call("info"))

    async def subscribe(self, channel: str, **fields: Unpack[t.SubscribeFields]) -> t.ClientCount:
        return cast(t.ClientCount, await self.call("subscribe", channel=channel, **fields))

    async def unsubscribe(self, channel: str, **fields: Unpack[t.ClientSelection]) -> t.ClientCount:
        return cast(t.ClientCount, await self.call("unsubscribe", channel=channel, **fields))

    async def disconnect(self, **fields: Unpack[t.DisconnectFields]) -> t.ClientCount:
        return cast(t.ClientCount, await self.call("disconnect", **fields))

    async def refresh(self, **fields: Unpack[t.RefreshFields]) -> t.ClientCount:
        return cast(t.ClientCount, await self.call("refresh", **fields))

    async def rpc(self, method: str, params: object = None) -> t.Payload:
        return cast(t.Payload, await self.call("rpc", method=method, params=params))
