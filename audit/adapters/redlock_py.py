"""Fencepost adapter for redlock-py, which does not renew."""

import json
import sys
import time
from importlib.metadata import version
from typing import Any

from redis import Redis
from redlock import MultipleRedlockException, Redlock  # type: ignore[import-untyped]


class Client:
    def __init__(self, setup: dict[str, Any]) -> None:
        # The library calls the servers in turn, so the timeouts of a minority must add up to less than the lease.
        timeout = min(0.5, setup["lease_ms"] / 5000)
        servers = [Redis.from_url(url, socket_timeout=timeout) for url in setup["endpoints"]]
        # Its `retry_count` counts attempts, and it sleeps after each failed one.
        self.manager = Redlock(servers, retry_count=1, retry_delay=setup["retry_ms"] / 1000)
        self.setup = setup

    def acquire(self, deadline: float) -> bool:
        while not (lock := self.manager.lock(self.setup["lock"], self.setup["lease_ms"])):
            if time.monotonic() >= deadline:
                return False
        self.lock = lock
        return True


def main() -> None:
    for line in sys.stdin:
        request = json.loads(line)
        response: dict[str, object] = {"id": request["id"], "outcome": "ok"}
        try:
            if request["op"] == "setup":
                client = Client(request)
                response.update(protocol=1, library=f"redlock-py {version('redlock-py')}")
            elif request["op"] == "acquire" and not client.acquire(time.monotonic() + request["wait_ms"] / 1000):
                response.update(outcome="fail")
            elif request["op"] == "release" and hasattr(client, "lock"):
                client.manager.unlock(client.lock)
        except MultipleRedlockException as error:
            response.update(outcome="info", error=f"MultipleRedlockException: {error}")
        print(json.dumps(response), flush=True)


if __name__ == "__main__":
    main()
