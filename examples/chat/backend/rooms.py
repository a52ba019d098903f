"""Private rooms, with their invitations and messages."""

import sqlite3
import time
from typing import Annotated, Literal
from uuid import UUID

from dunlin_client import sign_token
from fastapi import APIRouter, Depends, HTTPException, Path, Query
from pydantic import BaseModel, StringConstraints

from .accounts import Name, User
from .outbox import commit_and_publish
from .services import TOKEN_SECRET, api, database

PAGE_SIZE = 50
ROOMS_PER_USER = 100
MAX_ID = 2**53 - 1

router = APIRouter(prefix="/api/rooms")

RoomId = Annotated[int, Path(ge=1, le=MAX_ID)]


class NewRoom(BaseModel):
    name: Annotated[str, StringConstraints(strip_whitespace=True, min_length=1, max_length=40)]


class Invitation(BaseModel):
    name: Name


class NewMessage(BaseModel):
    text: Annotated[str, StringConstraints(strip_whitespace=True, min_length=1, max_length=2000)]
    key: UUID  # A page that got no response sends the same key again, and the message is saved once.


def joined_room(room: RoomId, user: User) -> int:
    with database() as db:
        query = "SELECT 1 FROM members WHERE user = ? AND room = ? AND invited_by IS NULL"
        if not db.execute(query, (user, room)).fetchone():
            raise HTTPException(403, "You are not a member of this room.")
    return room


# A route with a parameter of this type serves only the room's members.
JoinedRoom = Annotated[int, Depends(joined_room)]


def commit_and_notify(db: sqlite3.Connection, user: str) -> None:
    commit_and_publish(db, f"user:#{user}", "rooms changed")


def add_member(db: sqlite3.Connection, user: str, room: int, invited_by: str | None) -> None:
    if not db.execute("INSERT OR IGNORE INTO members VALUES (?, ?, ?)", (user, room, invited_by)).rowcount:
        raise HTTPException(409, f"{user} is already a member, or invited.")
    if db.execute("SELECT count(*) FROM members WHERE user = ?", (user,)).fetchone()[0] > ROOMS_PER_USER:
        raise HTTPException(409, f"{user} has too many rooms.")
    commit_and_notify(db, user)


@router.get("")
def list_rooms(user: User) -> list[dict[str, object]]:
    with database() as db:
        query = "SELECT id, name, invited_by FROM rooms JOIN members ON room = id WHERE user = ? ORDER BY id"
        return [dict(row) for row in db.execute(query, (user,))]


@router.post("")
def create_room(form: NewRoom, user: User) -> int:
    with database() as db:
        room: int = db.execute("INSERT INTO rooms (name) VALUES (?) RETURNING id", (form.name,)).fetchone()["id"]
        add_member(db, user, room, invited_by=None)
    return room


@router.post("/{room}/invite")
def invite(form: Invitation, room: JoinedRoom, user: User) -> None:
    with database() as db:
        if not db.execute("SELECT 1 FROM users WHERE name = ?", (form.name,)).fetchone():
            raise HTTPException(404, f"Nobody is called {form.name}.")
        add_member(db, form.name, room, invited_by=user)


@router.post("/{room}/join")
def join(room: RoomId, user: User) -> None:
    with database() as db:
        if not db.execute("UPDATE members SET invited_by = NULL WHERE user = ? AND room = ?", (user, room)).rowcount:
            raise HTTPException(403, "You are not invited to this room.")
        commit_and_notify(db, user)


@router.post("/{room}/leave")
def leave(room: RoomId, user: User) -> None:
    """This also declines an invitation."""
    with database() as db:
        if db.execute("DELETE FROM members WHERE user = ? AND room = ?", (user, room)).rowcount:
            commit_and_notify(db, user)


@router.get("/{room}/token/{namespace}")
def subscription_token(namespace: Literal["room", "activity"], room: JoinedRoom, user: User) -> str:
    return sign_token(TOKEN_SECRET, {"sub": user, "channel": f"{namespace}:{room}"}, expires_in=60)


@router.get("/{room}/messages")
def read_page(room: JoinedRoom, before: Annotated[int, Query(ge=1, le=MAX_ID)] = MAX_ID) -> dict[str, object]:
    with database() as db:
        query = "SELECT id, user, text, time FROM messages WHERE room = ? AND id < ? ORDER BY id DESC LIMIT ?"
        rows = db.execute(query, (room, before, PAGE_SIZE + 1)).fetchall()
    return {"messages": [dict(row) for row in reversed(rows[:PAGE_SIZE])], "more": len(rows) > PAGE_SIZE}


@router.get("/{room}/latest")
def read_latest(room: JoinedRoom) -> dict[str, object]:
    # The position is read first, so every message that the page lacks is published after it.
    history = api.history(f"room:{room}")
    return {"position": {"offset": history["offset"], "epoch": history["epoch"]}, **read_page(room)}


@router.post("/{room}/messages")
def send(form: NewMessage, room: JoinedRoom, user: User) -> None:
    with database() as db:
        saved = db.execute(
            "INSERT OR IGNORE INTO messages (room, user, text, time, key) VALUES (?, ?, ?, ?, ?)"
            " RETURNING id, user, text, time",
            (room, user, form.text, time.time(), str(form.key)),
        ).fetchone()
        if saved:
            commit_and_publish(db, f"room:{room}", dict(saved))
