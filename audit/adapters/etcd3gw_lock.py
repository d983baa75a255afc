"""Fencepost adapter for etcd3gw's Lock, which makes one attempt per call and does not renew by itself."""

import json
import math
import os
import sys
import time
from importlib.metadata import version
from typing import Any
from urllib.parse import urlsplit

from etcd3gw.client import Etcd3Client
from etcd3gw.exceptions import Etcd3Exception

# With the default election timeout, etcd raises a shorter TTL to this.
MIN_TTL_SECONDS = 2


class Client:
    def __init__(self, setup: dict[str, Any]) -> None:
        # The library takes a single endpoint, and by default has no timeout.
        url: Any = urlsplit(setup["endpoints"][setup["client"] % len(setup["endpoints"])])
        ttl = max(MIN_TTL_SECONDS, math.ceil(setup["lease_ms"] / 1000))
        self.lock = Etcd3Client(url.hostname, url.port, timeout=5).lock(setup["lock"], ttl)
        self.retry = setup["retry_ms"] / 1000

    def acquire(self, deadline: float) -> dict[str, object]:
        while not self.lock.acquire():
            if time.monotonic() + self.retry > deadline:
                return {"outcome": "fail"}
            time.sleep(self.retry)
        return {"lease_ms": self.lock.ttl * 1000}


def main() -> None:
    # HTTP_PROXY would redirect the requests to another server.
    os.environ["no_proxy"] = "*"
    for line in sys.stdin:
        request = json.loads(line)
        response: dict[str, object] = {"id": request["id"], "outcome": "ok"}
        try:
            if request["op"] == "setup":
                client = Client(request)
                response.update(protocol=1, library=f"etcd3gw {version('etcd3gw')}", check=True)
            elif request["op"] == "acquire":
                response.update(client.acquire(time.monotonic() + request["wait_ms"] / 1000))
            elif request["op"] == "check":
                response.update(outcome="ok" if client.lock.is_acquired() else "fail")
            elif request["op"] == "release":
                response.update(outcome="ok" if client.lock.release() else "fail")
        # The library wraps only some errors of `requests`, which are all OSErrors.
        except (Etcd3Exception, OSError) as error:
            response.update(outcome="info", error=f"{type(error).__name__}: {error}")
        print(json.dumps(response), flush=True)


if __name__ == "__main__":
    main()
