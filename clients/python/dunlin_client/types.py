"""The fields and results of the calls, with the names of the HTTP API."""

from typing import Any, NotRequired, TypedDict
from uuid import UUID

UserId = str | int | UUID


class Position(TypedDict, total=False):
    """A publish has no position if its message is not stored."""

    offset: int
    epoch: str


class Payload(TypedDict, total=False):
    """Binary data arrives in base64, as `b64data`."""

    data: Any
    b64data: str


class PublishFields(TypedDict, total=False):
    tags: dict[str, str]
    idempotency_key: str | None
    version: int
    version_epoch: str
    skip_history: bool
    retain: bool


class HistoryFields(TypedDict, total=False):
    limit: int
    since: Position
    reverse: bool


class ValuesFields(TypedDict, total=False):
    """Give one of `channel`, `prefix` and `pattern`."""

    channel: str
    prefix: str
    pattern: str
    limit: int
    cursor: str


class ValuesRemoveFields(ValuesFields, total=False):
    dry_run: bool
    all: bool


class ChannelsFields(TypedDict, total=False):
    pattern: str


class ConnectionsFields(TypedDict, total=False):
    user: UserId
    channel: str
    client_id: str


class ClientSelection(TypedDict, total=False):
    """Give at least one field. A connection must match all that are given."""

    user: UserId
    client: str
    session: str


class SubscribeFields(ClientSelection, total=False):
    info: Any
    data: Any
    expire_at: int
    recover_since: Position
    override: dict[str, dict[str, bool]]


class CloseReason(TypedDict, total=False):
    code: int
    reason: str


class DisconnectFields(ClientSelection, total=False):
    whitelist: list[str]
    disconnect: CloseReason


class RefreshFields(ClientSelection, total=False):
    expired: bool
    expire_at: int
    info: Any


class Published(TypedDict):
    result: Position


class Broadcast(TypedDict):
    responses: list[Published]


class Batch(TypedDict):
    replies: list[dict[str, Any]]


class ClientInfo(TypedDict):
    user: str
    client: str
    conn_info: NotRequired[Any]
    chan_info: NotRequired[Any]


class Message(Payload):
    offset: int
    time: NotRequired[int]
    tags: NotRequired[dict[str, str]]


class Publication(Message):
    info: NotRequired[ClientInfo]


class History(TypedDict):
    publications: list[Publication]
    more: NotRequired[bool]
    gap: NotRequired[bool]
    epoch: str
    offset: int


class LastValue(Message):
    channel: str
    epoch: str


class Page(TypedDict, total=False):
    cursor: str
    warning: str


class Values(Page):
    values: list[LastValue]


class RemovedValues(Page):
    channels: list[str]


class Query(TypedDict, total=False):
    """`partial` means that the result lacks the clients of a peer that did not reply."""

    partial: bool


class ClientCount(TypedDict):
    num_clients: int


class Presence(Query):
    presence: dict[str, ClientInfo]


class PresenceStats(Query):
    num_clients: int
    num_users: int


class Channels(Query):
    channels: dict[str, ClientCount]


class ConnectionState(TypedDict):
    address: str
    node: str
    client_id: NotRequired[str]
    num_channels: int
    channels: list[str]


class Connection(TypedDict):
    user: str
    conn_info: NotRequired[Any]
    state: ConnectionState


class Connections(Query):
    connections: dict[str, Connection]


class PeerInfo(TypedDict):
    uid: str
    name: str
    version: NotRequired[str]
    num_clients: NotRequired[int]
    num_users: NotRequired[int]
    num_channels: NotRequired[int]
    num_subs: NotRequired[int]
    uptime: NotRequired[int]


class Info(Query):
    nodes: list[PeerInfo]
