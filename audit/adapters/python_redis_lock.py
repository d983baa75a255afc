"""Fencepost adapter for python-redis-lock, with `auto_renewal` and one Lock object for a whole run."""

import json
import math
import sys
import time
from typing import Any
from urllib.parse import urlsplit

from redis import Redis, RedisError
from redis_lock import Lock, NotAcquired, __version__  # type: ignore[import-untyped]


class Client:
    def __init__(self, setup: dict[str, Any]) -> None:
        url: Any = urlsplit(setup["endpoints"][0])
        self.retry = setup["retry_ms"] / 1000
        self.seconds = math.ceil(setup["lease_ms"] / 1000)
        self.lock = Lock(Redis(url.hostname, url.port), setup["lock"], expire=self.seconds, auto_renewal=True)

    def acquire(self, deadline: float) -> dict[str, object]:
        # The library blocks only for whole seconds.
        while not (self.lock.acquire(timeout=1) if deadline - time.monotonic() >= 1 else self.lock.acquire(False)):
            if time.monotonic() + self.retry > deadline:
                return {"outcome": "fail"}
            time.sleep(self.retry)
        return {"lease_ms": self.seconds * 1000}


def main() -> None:
    for line in sys.stdin:
        request = json.loads(line)
        response: dict[str, object] = {"id": request["id"], "outcome": "ok"}
        try:
            if request["op"] == "setup":
                # The renewal thread of the previous lock ends when that lock is garbage.
                client = Client(request)
                response.update(protocol=1, library=f"python-redis-lock {__version__}", check=True)
            elif request["op"] == "acquire":
                response.update(client.acquire(time.monotonic() + request["wait_ms"] / 1000))
            elif request["op"] == "check" and client.lock.get_owner_id() != client.lock.id:
                response.update(outcome="fail")
            elif request["op"] == "release":
                client.lock.release()
        except NotAcquired as error:
            response.update(outcome="fail", error=str(error))
        except (RedisError, RuntimeError) as error:
            response.update(outcome="info", error=f"{type(error).__name__}: {error}")
        print(json.dumps(response), flush=True)


if __name__ == "__main__":
    main()
