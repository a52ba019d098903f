"""Calls each method of cent 4, the official Python client of `POST /api`, and prints the results as JSON.

Usage: older_client.py URL KEY CHANNEL
"""

import json
import sys

from cent import Client, ResponseError

url, key, channel = sys.argv[1:]
client = Client(url, api_key=key, timeout=30)


def outcome(call, *args, **options):
    try:
        return call(*args, **options)
    except ResponseError as error:
        return error.args[0]


results = {
    "publish": outcome(client.publish, channel, {"a": 1}),
    "skip": outcome(client.publish, channel, 2, skip_history=True),
    "unknown": outcome(client.publish, "nowhere:a", 3),
    "broadcast": outcome(client.broadcast, [channel, "nowhere:a"], 4),
    "history": outcome(client.history, channel, limit=-1),
    "presence": outcome(client.presence, channel),
    "presence_stats": outcome(client.presence_stats, channel),
    "channels": outcome(client.channels, channel),
    "history_remove": outcome(client.history_remove, channel),
    "subscribe": outcome(client.subscribe, "nobody", channel),
    "unsubscribe": outcome(client.unsubscribe, "nobody", channel),
    "disconnect": outcome(client.disconnect, "nobody"),
    "nodes": len(client.info()["nodes"]),
}
for name in (channel, "nowhere:a", channel):
    client.add("publish", client.get_publish_params(name, 5))
results["several"] = client.send()
print(json.dumps(results))
