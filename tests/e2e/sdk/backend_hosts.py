"""Publishes under gevent, and while Python exits. Arguments: URL and API key."""

from gevent import monkey

monkey.patch_all()

import asyncio  # noqa: E402
import atexit  # noqa: E402
import sys  # noqa: E402

import gevent  # noqa: E402
from dunlin_client import Api  # noqa: E402

api = Api(sys.argv[1], api_key=sys.argv[2])
calls = [gevent.spawn(api.publish, "greenlets", number) for number in range(200)]
assert [call.get()["offset"] for call in calls] == list(range(1, 201))

# A time limit can interrupt a call anywhere, which must cost the client nothing.
for number in range(200):
    with gevent.Timeout(number / 100_000, False):
        api.broadcast(["limited", f"limited-{number % 3}"], number)
api.publish("limited", "still works")

# Django refuses its queries while an event loop runs in their thread.
try:
    asyncio.get_running_loop()
except RuntimeError:
    atexit.register(lambda: print(Api(sys.argv[1], api_key=sys.argv[2]).publish("greenlets", "last")["offset"]))
