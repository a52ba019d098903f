"""Runs clients/python for lib/backend_libraries.mjs, with a line of JSON for each request and each reply."""

import asyncio
import json
import pickle
import socket
import ssl
import sys
import threading
import warnings
from concurrent.futures import Future
from functools import partial
from typing import Any

from dunlin_client import Api, ApiError, AsyncApi, sign_token

warnings.simplefilter("error", DeprecationWarning)  # Applications often run their own tests in this way.
clients: list[Api | AsyncApi] = []
names: dict[str, list[str]] = {}
printing = threading.Lock()
getaddrinfo = socket.getaddrinfo
socket.getaddrinfo = lambda host, *args, **options: [
    entry for address in names.get(host, [host]) for entry in getaddrinfo(address, *args, **options)
]


def create(servers: list[str], options: dict[str, Any], use_asyncio: bool) -> int:
    tls = None
    if files := options.get("tls"):
        tls = ssl.create_default_context(cafile=files["ca"])
        if "cert" in files:
            tls.load_cert_chain(files["cert"], files["key"])
    kind = AsyncApi if use_asyncio else Api
    client = kind(servers, api_key=options["apiKey"], timeout=options["timeout"] / 1000, tls=tls)
    clients.append(client)
    return clients.index(client)


def call(client: int, method: str, args: list[Any], fields: dict[str, Any]) -> object:
    result = getattr(clients[client], method)(*args, **fields)
    return asyncio.run(result) if asyncio.iscoroutine(result) else result


def sign(key: str, claims: dict[str, Any], options: dict[str, Any]) -> str:
    return sign_token(key, claims, expires_in=options.get("expiresIn"), key_id=options.get("keyId"))


def describe(error: Exception) -> dict[str, Any]:
    if not isinstance(error, ApiError):
        return {"message": str(error)}
    error = pickle.loads(pickle.dumps(error))  # Task queues pass errors between processes.
    return {**vars(error), "idempotencyKey": error.idempotency_key, "failures": list(map(describe, error.failures))}


def serve(number: int, action: str, *args: Any) -> None:
    actions = {"create": create, "call": call, "sign": sign, "names": names.update, "end": Future.result}
    try:
        reply = {"result": actions[action](*args)}
    except Exception as error:
        reply = {"error": describe(error)}
    with printing:
        print(json.dumps({"id": number, **reply}), flush=True)


loop = asyncio.new_event_loop()
threading.Thread(target=loop.run_forever, daemon=True).start()
for line in sys.stdin:
    request = json.loads(line, object_hook=lambda it: bytes(it["data"]) if it.get("type") == "Buffer" else it)
    if request[1] == "start":
        number, _, client, method, args, fields = request
        started = asyncio.run_coroutine_threadsafe(getattr(clients[client], method)(*args, **fields), loop)
        started.add_done_callback(partial(serve, number, "end"))
    else:
        threading.Thread(target=serve, args=request, daemon=True).start()
