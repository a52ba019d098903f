"""The database and the Dunlin cluster, as the environment configures them."""

import os
import sqlite3
from collections.abc import Iterator
from contextlib import closing, contextmanager
from pathlib import Path

from dunlin_client import Api

DATABASE = Path(os.environ["CHAT_DATA"], "chat.db")
PEERS = os.environ.get("CHAT_PEERS", "http://127.0.0.1:8000,http://127.0.0.1:8001,http://127.0.0.1:8002").split(",")
PEER_SOCKETS = [url.replace("http", "ws", 1) for url in PEERS]
TOKEN_SECRET = os.environ["DUNLIN_TOKEN_HMAC_SECRET"]

# For about 10 s after a peer's death, a logout is repeated to catch that peer's clients, so it needs this long.
api = Api(PEERS, api_key=os.environ["DUNLIN_API_KEY"], timeout=15)


@contextmanager
def database() -> Iterator[sqlite3.Connection]:
    """Commits at the end of the block, or rolls back after an exception."""
    with closing(sqlite3.connect(DATABASE)) as db, db:
        db.row_factory = sqlite3.Row
        db.execute("PRAGMA foreign_keys = ON")
        yield db
