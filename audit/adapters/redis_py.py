"""Fencepost adapter for redis-py's Lock, on one server, through Sentinel or on Redis Cluster."""

import json
import os
import sys
import traceback
from collections import defaultdict
from concurrent.futures import ThreadPoolExecutor
from typing import Any
from urllib.parse import urlsplit

from redis import Redis, RedisError, Sentinel, __version__
from redis.cluster import ClusterNode, RedisCluster
from redis.exceptions import LockError, RedisClusterException
from redis.lock import Lock

# The optional requests. Keep only those that your own library supports.
FEATURES = {"extend": True, "threads": True, "names": True}


def connect(setup: dict[str, Any]) -> "Redis | RedisCluster":
    addresses: list[Any] = [(url.hostname, url.port) for url in map(urlsplit, setup["endpoints"])]
    if setup["server"] == "sentinel":
        primary: Redis = Sentinel(addresses, socket_timeout=0.5).master_for("fencepost")
        return primary
    if setup["server"] == "redis-cluster":
        nodes = [ClusterNode(*address) for address in addresses]  # type: ignore[no-untyped-call]
        return RedisCluster(startup_nodes=nodes)
    return Redis(*addresses[0])


class Adapter:
    def perform(self, request: dict[str, Any]) -> dict[str, object]:
        if request["op"] == "setup":
            self.setup, self.client = request, connect(request)
            self.locks: dict[str, Lock] = {}
            return {"outcome": "ok", "protocol": 1, "library": f"redis-py {__version__}", **FEATURES}
        lock = self.lock(request.get("lock", self.setup["lock"]))
        if request["op"] == "acquire" and not lock.acquire(blocking_timeout=request["wait_ms"] / 1000):
            return {"outcome": "fail"}
        if request["op"] == "extend":
            lock.extend(request["lease_ms"] / 1000, replace_ttl=True)
        if request["op"] == "release":
            lock.release()
        return {"outcome": "ok"}

    def lock(self, name: str) -> Lock:
        """Return the one object for this name, which all threads share."""
        new = Lock(self.client, name, timeout=self.setup["lease_ms"] / 1000, sleep=self.setup["retry_ms"] / 1000)
        return self.locks.setdefault(name, new)

    def respond(self, request: dict[str, Any]) -> None:
        try:
            response = self.perform(request)
        except LockError as error:
            response = {"outcome": "fail", "error": str(error)}
        except (RedisError, RedisClusterException) as error:
            response = {"outcome": "info", "error": str(error)}
        except Exception:
            # An executor would swallow the error, and the call would seem to hang.
            traceback.print_exc()
            os._exit(1)
        os.write(sys.stdout.fileno(), json.dumps({"id": request["id"], **response}).encode() + b"\n")


def main() -> None:
    adapter = Adapter()
    threads: dict[int, ThreadPoolExecutor] = defaultdict(lambda: ThreadPoolExecutor(1))
    for request in map(json.loads, sys.stdin):
        threads[request.get("thread", 0)].submit(adapter.respond, request)


if __name__ == "__main__":
    main()
