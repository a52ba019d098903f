"""Publishes what the database has committed, in order, even if the backend or the cluster was down in between."""

import json
import logging
import sqlite3
import threading
import time
from uuid import uuid4

from dunlin_client import ApiError

from .services import api, database

wake = threading.Event()


def commit_and_publish(db: sqlite3.Connection, channel: str, data: object) -> None:
    """The publish is part of the caller's transaction, so both take effect or neither does."""
    db.execute("INSERT INTO outbox (channel, data, key) VALUES (?, ?, ?)", (channel, json.dumps(data), str(uuid4())))
    db.commit()
    wake.set()


def publish_pending() -> None:
    with database() as db:
        while row := db.execute("SELECT * FROM outbox ORDER BY id LIMIT 1").fetchone():
            api.publish(row["channel"], json.loads(row["data"]), idempotency_key=row["key"])
            db.execute("DELETE FROM outbox WHERE id = ?", (row["id"],))
            db.commit()


def run() -> None:
    while True:
        wake.clear()
        try:
            publish_pending()
            wake.wait()
        except (ApiError, sqlite3.Error) as error:
            logging.warning("publishing failed, and will be retried: %s", error)
            time.sleep(1)
