"""Fencepost adapter for redis-py's Lock, on one server, through Sentinel or on Redis Cluster."""

import json
import sys
from typing import Any
from urllib.parse import urlsplit

from redis import Redis, RedisError, Sentinel, __version__
from redis.cluster import ClusterNode, RedisCluster
from redis.exceptions import LockError, RedisClusterException
from redis.lock import Lock


def create_lock(setup: dict[str, Any]) -> Lock:
    addresses: list[Any] = [(url.hostname, url.port) for url in map(urlsplit, setup["endpoints"])]
    client: Any
    if setup["server"] == "sentinel":
        sentinel = Sentinel(addresses, socket_timeout=0.5)
        client = sentinel.master_for("fencepost")
    elif setup["server"] == "redis-cluster":
        nodes = [ClusterNode(*address) for address in addresses]  # type: ignore[no-untyped-call]
        client = RedisCluster(startup_nodes=nodes)
    else:
        client = Redis(*addresses[0])
    return Lock(client, setup["lock"], timeout=setup["lease_ms"] / 1000, sleep=setup["retry_ms"] / 1000)


def main() -> None:
    for line in sys.stdin:
        request = json.loads(line)
        response: dict[str, object] = {"id": request["id"], "outcome": "ok"}
        try:
            if request["op"] == "setup":
                lock = create_lock(request)
                response.update(protocol=1, library=f"redis-py {__version__}")
            elif request["op"] == "acquire":
                if not lock.acquire(blocking_timeout=request["wait_ms"] / 1000):
                    response.update(outcome="fail")
            elif request["op"] == "release":
                lock.release()
        except LockError as error:
            response.update(outcome="fail", error=str(error))
        except (RedisError, RedisClusterException) as error:
            response.update(outcome="info", error=str(error))
        print(json.dumps(response), flush=True)


if __name__ == "__main__":
    main()
