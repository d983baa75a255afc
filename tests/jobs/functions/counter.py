"""Functions that add to a counter in Redis. Those that call `add` lose an update."""

import asyncio
import os
import sys
import threading

import redis

cache = redis.Redis.from_url(os.environ["REDIS_URL"])
seen: set[str] = set()

with open(os.environ["IMPORTS"], "a") as imports:
    imports.write("imported\n")


def add(key: str = "total") -> None:
    cache.set(key, int(cache.get(key) or 0) + 1)


async def add_async(key: str) -> None:
    await asyncio.sleep(0)
    add(key)


def add_later() -> None:
    threading.Timer(0.8, add).start()


def add_once_per_process() -> None:
    if not seen:
        seen.add("total")
        add()


def increment_and_exit() -> None:
    cache.incr("total")
    sys.exit(0)


def reveal() -> None:
    """Leaves the data of a serial run, but can print the code twice."""
    if cache.get("code"):
        print("the code is 7")
        cache.delete("code")


def store_code() -> None:
    cache.set("code", 7)
