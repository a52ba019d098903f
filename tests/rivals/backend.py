"""The backend of W7p: concurrent callers that each publish one message after another, through a Python library.

Each line of input is a number of seconds to publish for. The reply is a line with the number of acknowledged
publishes. A call that fails ends the process.
"""

import argparse
import asyncio
import itertools
import json
import sys
from collections.abc import Awaitable, Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from time import monotonic

import cent
import dunlin_client


def channel_names(users: int) -> Iterator[str]:
    """The order is that of W7. Threads can share this iterator, unlike a generator."""
    return itertools.cycle([f"user.{user * 7919 % users}" for user in range(users)])


def auto_batch(args: argparse.Namespace) -> cent.AutoBatch:
    """The manual of cent advises half as many requests as there are callers."""
    return cent.AutoBatch(max_in_flight=max(1, args.callers // 2))


def async_publisher(args: argparse.Namespace) -> Callable[[str], Awaitable[object]]:
    data = args.data
    if args.library == "dunlin":
        api = dunlin_client.AsyncApi(args.servers, api_key=args.key)
        return lambda channel: api.publish(channel, data)
    client = cent.AsyncClient(f"{args.servers[0]}/api", api_key=args.key, auto_batch=auto_batch(args))
    return lambda channel: client.publish(channel=channel, data=data)


def blocking_publisher(args: argparse.Namespace) -> Callable[[str], object]:
    data = args.data
    if args.library == "dunlin":
        api = dunlin_client.Api(args.servers, api_key=args.key)
        return lambda channel: api.publish(channel, data)
    client = cent.Client(f"{args.servers[0]}/api", api_key=args.key, auto_batch=auto_batch(args))
    return lambda channel: client.publish(channel=channel, data=data)


async def run_tasks(args: argparse.Namespace) -> None:
    publish, channels = async_publisher(args), channel_names(args.users)

    async def publish_until(end: float) -> int:
        count = 0
        while monotonic() < end:
            await publish(next(channels))
            count += 1
        return count

    while line := await asyncio.to_thread(sys.stdin.readline):
        ends = [monotonic() + float(line)] * args.callers
        print(sum(await asyncio.gather(*map(publish_until, ends))), flush=True)


def run_threads(args: argparse.Namespace) -> None:
    publish, channels = blocking_publisher(args), channel_names(args.users)

    def publish_until(end: float) -> int:
        count = 0
        while monotonic() < end:
            publish(next(channels))
            count += 1
        return count

    with ThreadPoolExecutor(args.callers) as pool:
        for line in sys.stdin:
            ends = [monotonic() + float(line)] * args.callers
            print(sum(pool.map(publish_until, ends)), flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--library", choices=["dunlin", "cent"], required=True)
    parser.add_argument("--style", choices=["asyncio", "threads"], required=True)
    parser.add_argument("--callers", type=int, required=True)
    parser.add_argument("--users", type=int, required=True)
    parser.add_argument("--key", required=True)
    parser.add_argument("--data", type=json.loads, required=True)
    parser.add_argument("servers", nargs="+", help="their URLs; cent can use only the first")
    args = parser.parse_args()
    if args.style == "asyncio":
        asyncio.run(run_tasks(args))
    else:
        run_threads(args)


if __name__ == "__main__":
    main()
