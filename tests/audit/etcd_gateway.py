"""A key with a lease, through etcd's JSON gateway, with the defect that the first argument names.

correct            The release deletes the key only if it is still the one that this client created.
unchecked-release  The release deletes the key without comparing.
queue              Each waiter has a key, and the oldest key holds the lock. This is correct too.
unchecked-queue    A waiter looks only for older keys, and not for its own.
slow-queue         Like unchecked-queue, but it joins the queue late, and takes a free lock with that one request.
"""

from __future__ import annotations

import base64
import json
import math
import sys
import time
from contextlib import closing
from http.client import HTTPConnection, HTTPException
from typing import Any
from urllib.parse import urlsplit

# With the default election timeout, etcd raises a shorter TTL to this.
MIN_TTL_SECONDS = 2


class Lock:
    def __init__(self, setup: dict[str, Any], variant: str) -> None:
        self.setup, self.variant = setup, variant
        self.key = base64.b64encode(setup["lock"].encode()).decode()
        self.ttl = max(MIN_TTL_SECONDS, math.ceil(setup["lease_ms"] / 1000))
        self.revision, self.held_until = 0, 0.0

    def post(self, path: str, body: dict[str, object]) -> dict[str, Any]:
        endpoint = urlsplit(self.setup["endpoints"][self.setup["client"] % len(self.setup["endpoints"])])
        with closing(HTTPConnection(endpoint.netloc, timeout=5)) as connection:
            connection.request("POST", f"/v3/{path}", json.dumps(body))
            response = connection.getresponse()
            if response.status != 200:
                raise HTTPException(response.read().decode())
            return dict(json.load(response))

    def if_created_at(self, revision: int, operation: dict[str, object]) -> dict[str, Any]:
        compare = {"key": self.key, "target": "CREATE", "result": "EQUAL", "create_revision": revision}
        return self.post("kv/txn", {"compare": [compare], "success": [operation]})

    def acquire(self, wait_ms: int) -> bool:
        deadline = time.monotonic() + wait_ms / 1000
        while "kvs" in self.post("kv/range", {"key": self.key}) or not self.take():
            if time.monotonic() > deadline:
                return False
            time.sleep(self.setup["retry_ms"] / 1000)
        return True

    def take(self) -> bool:
        sent = time.monotonic()
        lease = self.post("lease/grant", {"TTL": self.ttl})["ID"]
        response = self.if_created_at(0, {"request_put": {"key": self.key, "lease": lease}})
        if not response.get("succeeded") or time.monotonic() > sent + self.ttl / 2:
            return False
        self.revision, self.held_until = (int(response["header"]["revision"]), sent + self.ttl)
        return True

    def release(self) -> bool:
        self.held_until = 0.0
        if self.variant == "unchecked-release":
            return "deleted" in self.post("kv/deleterange", {"key": self.key})
        return "succeeded" in self.if_created_at(self.revision, {"request_delete_range": {"key": self.key}})


class Queue(Lock):
    def acquire(self, wait_ms: int) -> bool:
        started = time.monotonic()
        deadline, name = started + wait_ms / 1000, self.setup["lock"]
        lease = self.post("lease/grant", {"TTL": self.ttl})["ID"]
        self.key, first, last = (base64.b64encode(f"{name}{it}".encode()).decode() for it in (f"/{lease}", "/", "0"))
        if self.variant == "slow-queue":
            time.sleep(self.ttl / 6)
            steps = [
                {"request_put": {"key": self.key, "lease": lease}},
                {"request_range": {"key": first, "range_end": last}},
            ]
            joined = self.post("kv/txn", {"success": steps})
            self.revision = int(joined["header"]["revision"])
            if len(joined["responses"][1]["response_range"]["kvs"]) == 1:
                self.held_until = started + self.ttl
                return True
        else:
            self.revision = int(self.post("kv/put", {"key": self.key, "lease": lease})["header"]["revision"])
        while True:
            sent = time.monotonic()
            self.post("lease/keepalive", {"ID": lease})
            keys = self.post("kv/range", {"key": first, "range_end": last}).get("kvs", [])
            oldest = min((int(key["create_revision"]) for key in keys), default=math.inf)
            if oldest == self.revision or (oldest > self.revision and self.variant != "queue"):
                self.held_until = sent + self.ttl
                if self.variant == "queue":
                    # A last request that decides nothing, as for a log message.
                    self.post("kv/range", {"key": first, "range_end": last})
                return True
            if oldest > self.revision or time.monotonic() > deadline:
                self.release()
                return False
            time.sleep(self.setup["retry_ms"] / 1000)


def main() -> None:
    variant = sys.argv[1]
    if variant not in ("correct", "unchecked-release", "queue", "unchecked-queue", "slow-queue"):
        sys.exit(__doc__)
    for line in sys.stdin:
        request = json.loads(line)
        response: dict[str, object] = {"id": request["id"], "outcome": "ok"}
        try:
            if request["op"] == "setup":
                lock = (Queue if variant.endswith("queue") else Lock)(request, variant)
                response.update(protocol=1, library=f"gateway lock ({variant})", check=True)
            elif request["op"] == "acquire" and lock.acquire(request["wait_ms"]):
                response.update(token=lock.revision, lease_ms=lock.ttl * 1000)
            elif request["op"] == "acquire":
                response.update(outcome="fail")
            elif request["op"] == "check":
                response.update(outcome="ok" if time.monotonic() < lock.held_until else "fail")
            elif request["op"] == "release":
                response.update(outcome="ok" if lock.release() else "fail")
        except (OSError, HTTPException) as error:
            response.update(outcome="info", error=str(error))
        print(json.dumps(response), flush=True)


if __name__ == "__main__":
    main()
