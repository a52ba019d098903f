"""Passwords, login sessions, and the token with which a page connects to Dunlin."""

import hashlib
import logging
import secrets
import threading
import time
from typing import Annotated

from dunlin_client import ApiError, sign_token
from fastapi import APIRouter, BackgroundTasks, Cookie, Depends, HTTPException, Request, Response
from pydantic import BaseModel, Field

from .services import PEER_SOCKETS, TOKEN_SECRET, api, database

SESSION_SECONDS = 14 * 24 * 3600
ATTEMPTS_PER_MINUTE = 20

router = APIRouter(prefix="/api")
hashing = threading.Semaphore(2)  # Each hash takes 32 MiB.

# A name becomes part of a channel's name, in which "#" and "," would grant access to other users.
Name = Annotated[str, Field(pattern=r"^[a-z0-9_]{2,20}$")]


class Credentials(BaseModel):
    name: Name
    password: str = Field(min_length=8, max_length=200)


def hash_password(password: str, salt: bytes) -> bytes:
    with hashing:
        return hashlib.scrypt(password.encode(), salt=salt, n=2**15, r=8, p=3, maxmem=2**26)


def hash_cookie(cookie: str) -> bytes:
    """The database has only this hash, so a copy of it logs nobody in."""
    return hashlib.sha256(cookie.encode()).digest()


def limit_attempts(request: Request) -> None:
    address = request.client.host if request.client else ""
    with database() as db:
        db.execute("DELETE FROM attempts WHERE time < ?", (time.time() - 60,))
        (count,) = db.execute("SELECT count(*) FROM attempts WHERE address = ?", (address,)).fetchone()
        if count >= ATTEMPTS_PER_MINUTE:
            raise HTTPException(429, "Too many attempts. Try again in a minute.")
        db.execute("INSERT INTO attempts VALUES (?, ?)", (address, time.time()))


def begin_session(user: str, request: Request, response: Response) -> None:
    cookie = secrets.token_urlsafe(32)
    with database() as db:
        db.execute("DELETE FROM sessions WHERE expires < ?", (time.time(),))
        db.execute("INSERT INTO sessions VALUES (?, ?, ?)", (hash_cookie(cookie), user, time.time() + SESSION_SECONDS))
    secure = request.url.scheme == "https"
    response.set_cookie("session", cookie, max_age=SESSION_SECONDS, httponly=True, samesite="strict", secure=secure)


def current_user(session: Annotated[str, Cookie()] = "") -> str:
    with database() as db:
        query = "SELECT user FROM sessions WHERE cookie_hash = ? AND expires > ?"
        row = db.execute(query, (hash_cookie(session), time.time())).fetchone()
    if not row:
        raise HTTPException(401, "Please log in.")
    return str(row["user"])


User = Annotated[str, Depends(current_user)]


@router.post("/signup", dependencies=[Depends(limit_attempts)])
def sign_up(form: Credentials, request: Request, response: Response) -> None:
    salt = secrets.token_bytes(16)
    row = (form.name, salt, hash_password(form.password, salt))
    with database() as db:
        if not db.execute("INSERT OR IGNORE INTO users VALUES (?, ?, ?)", row).rowcount:
            raise HTTPException(409, "That name is taken.")
    begin_session(form.name, request, response)


@router.post("/login", dependencies=[Depends(limit_attempts)])
def log_in(form: Credentials, request: Request, response: Response) -> None:
    with database() as db:
        row = db.execute("SELECT salt, password_hash FROM users WHERE name = ?", (form.name,)).fetchone()
    salt, wanted = row or (bytes(16), b"")  # An unknown name takes as long as a wrong password.
    if not secrets.compare_digest(hash_password(form.password, salt), wanted):
        raise HTTPException(401, "Wrong name or password.")
    begin_session(form.name, request, response)


@router.get("/session")
def read_session(user: User) -> dict[str, object]:
    return {"user": user, "peers": PEER_SOCKETS}


@router.get("/token")
def connection_token(user: User) -> str:
    return sign_token(TOKEN_SECRET, {"sub": user}, expires_in=300)


@router.post("/logout")
def log_out(user: User, response: Response, after_response: BackgroundTasks) -> None:
    with database() as db:
        db.execute("DELETE FROM sessions WHERE user = ?", (user,))
    response.delete_cookie("session")
    after_response.add_task(disconnect, user)


def disconnect(user: str) -> None:
    try:
        api.disconnect(user=user)
    except ApiError as error:
        logging.warning("%s may stay connected until the token expires: %s", user, error)
