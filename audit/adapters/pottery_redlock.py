"""Fencepost adapter for pottery's Redlock, which has its own retry interval."""

import json
import sys
from importlib.metadata import version
from typing import Any

from pottery import Redlock
from pottery.exceptions import PrimitiveError
from redis import Redis, RedisError


def create_lock(setup: dict[str, Any]) -> Redlock:
    masters = [Redis.from_url(url, socket_timeout=0.5) for url in setup["endpoints"]]
    return Redlock(key=setup["lock"], masters=masters, auto_release_time=setup["lease_ms"] / 1000)


def main() -> None:
    for line in sys.stdin:
        request = json.loads(line)
        response: dict[str, object] = {"id": request["id"], "outcome": "ok"}
        try:
            if request["op"] == "setup":
                lock = create_lock(request)
                response.update(protocol=1, library=f"pottery {version('pottery')}", extend=True)
            elif request["op"] == "acquire":
                if not lock.acquire(timeout=request["wait_ms"] / 1000):
                    response.update(outcome="fail")
            elif request["op"] == "extend":
                lock.extend()
            elif request["op"] == "release":
                lock.release()
        except PrimitiveError as error:
            response.update(outcome="info" if error.redis_errors else "fail", error=type(error).__name__)
        except RedisError as error:
            response.update(outcome="info", error=str(error))
        print(json.dumps(response), flush=True)


if __name__ == "__main__":
    main()
