"""A lock that is one ephemeral znode, which a release deletes whoever owns it."""

from __future__ import annotations

import json
import sys
import time
from typing import Any
from urllib.parse import urlsplit

from kazoo.client import KazooClient  # type: ignore[import-untyped]
from kazoo.exceptions import NodeExistsError  # type: ignore[import-untyped]


class Lock:
    def __init__(self, setup: dict[str, Any]) -> None:
        self.path, self.retry = "/" + setup["lock"], setup["retry_ms"] / 1000
        # By default, the delay between attempts doubles for as long as the server is down.
        address, retry = urlsplit(setup["endpoints"][0]).netloc, {"max_tries": -1, "max_delay": 0.2}
        self.client = KazooClient(address, timeout=setup["lease_ms"] / 1000, connection_retry=retry)
        self.is_started = False

    def acquire(self, deadline: float) -> bool:
        # A second start blocks for 10 s if the client is reconnecting.
        if not self.is_started:
            self.client.start()
            self.is_started = True
        while True:
            try:
                return bool(self.client.create(self.path, ephemeral=True))
            except NodeExistsError:
                if time.monotonic() > deadline:
                    return False
                time.sleep(self.retry)

    def release(self) -> None:
        self.client.retry(self.client.delete, self.path)


def main() -> None:
    lock: Lock | None = None
    for request in map(json.loads, sys.stdin):
        response = {"id": request["id"], "outcome": "ok"}
        if request["op"] == "setup" or not lock:
            if lock:
                lock.client.stop()
            setup, lock = request, Lock(request)
            response.update(protocol=1, library="ephemeral znode")
        try:
            if request["op"] == "acquire" and not lock.acquire(time.monotonic() + request["wait_ms"] / 1000):
                response.update(outcome="fail")
            elif request["op"] == "release":
                lock.release()
        except Exception as error:
            # The session may own a znode that the client does not know of.
            lock.client.stop()
            lock = Lock(setup)
            response.update(outcome="info", error=repr(error))
        print(json.dumps(response), flush=True)


if __name__ == "__main__":
    main()
