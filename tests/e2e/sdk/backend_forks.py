"""Shares one client between threads and forked processes, as a web server does. Arguments: URL and API key."""

import os
import signal
import sys
from concurrent.futures import ThreadPoolExecutor

from dunlin_client import Api

api = Api(sys.argv[1], api_key=sys.argv[2])


def publish(thread: int) -> None:
    channel = f"forks-{os.getpid()}-{thread}"
    assert [api.publish(channel, channel)["offset"] for _ in range(5)] == [1, 2, 3, 4, 5]
    assert api.history(channel, limit=1)["publications"][0]["data"] == channel


publish(-1)
child = os.fork()
with ThreadPoolExecutor(4) as pool:
    list(pool.map(publish, range(4)))
if child:
    assert os.waitpid(child, 0)[1] == 0
    publish(-2)

    # A signal's handler publishes to the channel of the call that it has interrupted.
    handled: list[object] = []

    def handle(*_: object) -> None:
        handled.append(api.publish("signals", "handler"))
        signal.setitimer(signal.ITIMER_REAL, 0.001 if len(handled) < 100 else 0)

    signal.signal(signal.SIGALRM, handle)
    signal.setitimer(signal.ITIMER_REAL, 0.001)
    while len(handled) < 100:
        api.publish("signals", "main")
