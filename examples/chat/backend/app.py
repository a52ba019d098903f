"""The web application: the routes, the page's files, and the checks that apply to every request."""

import logging
import threading
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager
from pathlib import Path

from dunlin_client import ApiError
from fastapi import FastAPI, Request, Response
from fastapi.exceptions import RequestValidationError
from fastapi.responses import JSONResponse
from fastapi.staticfiles import StaticFiles

from . import accounts, outbox, rooms
from .services import PEER_SOCKETS, database

HERE = Path(__file__).parent
MAX_BODY_BYTES = 32_768
HEADERS = {
    "Content-Security-Policy": f"default-src 'self'; connect-src 'self' {' '.join(PEER_SOCKETS)}; "
    "base-uri 'none'; frame-ancestors 'none'",
    "X-Content-Type-Options": "nosniff",
}


@asynccontextmanager
async def lifespan(_: FastAPI) -> AsyncIterator[None]:
    with database() as db:
        db.executescript((HERE / "schema.sql").read_text())
    threading.Thread(target=outbox.run, daemon=True).start()
    yield


app = FastAPI(lifespan=lifespan, openapi_url=None)
app.include_router(accounts.router)
app.include_router(rooms.router)
app.mount("/", StaticFiles(directory=HERE.parent / "dist", html=True))


def refuse(status: int, detail: str) -> Response:
    return JSONResponse({"detail": detail}, status)


@app.middleware("http")
async def guard(request: Request, call_next: Callable[[Request], Awaitable[Response]]) -> Response:
    # A browser lets no other origin set this header, so no other site can act with a user's cookie.
    if request.method == "POST" and "X-Requested-With" not in request.headers:
        return refuse(403, "The header X-Requested-With is missing.")
    if "Transfer-Encoding" in request.headers or int(request.headers.get("Content-Length", 0)) > MAX_BODY_BYTES:
        return refuse(413, f"A body needs a Content-Length of at most {MAX_BODY_BYTES}.")
    response = await call_next(request)
    response.headers.update(HEADERS)
    response.headers["Cache-Control"] = "no-store" if request.url.path.startswith("/api/") else "no-cache"
    return response


@app.exception_handler(RequestValidationError)
def invalid_request(_: Request, error: RequestValidationError) -> Response:
    """FastAPI's own response would repeat the input, which may be a password."""
    first = error.errors()[0]
    return refuse(422, f"{first['loc'][-1]}: {first['msg']}")


@app.exception_handler(ApiError)
def cluster_failed(_: Request, error: ApiError) -> Response:
    logging.warning("a call to Dunlin failed: %s", error)
    return refuse(503, "The chat is unavailable at the moment.")
