"""An advisory lock whose lease is `idle_session_timeout`, with the defect that the first argument names.

correct    The check is a query without a timeout, on a session that the server may have ended.
pipelined  Correct, and reads each result in a pipeline before its Sync. It has no lease, because the Flush with
           which psycopg ends a pipeline stops the server's idle timer.
stacks     The check takes the lock again, so one release no longer frees it.
"""

from __future__ import annotations

import json
import os
import sys
import time
from contextlib import nullcontext
from typing import Any

import psycopg

TAKE = "pg_try_advisory_lock(1)"


class Lock:
    def __init__(self, setup: dict[str, Any], variant: str) -> None:
        self.setup, self.variant = setup, variant
        self.lease_ms: int = 0 if variant == "pipelined" else setup["lease_ms"]
        self.session: psycopg.Connection | None = None

    def is_true(self, expression: str) -> bool:
        sent = time.monotonic()
        with self.session.pipeline() if self.session and self.variant == "pipelined" else nullcontext():
            row = self.session and self.session.execute(f"SELECT {expression}").fetchone()
        return bool(row == (True,) and (not self.lease_ms or time.monotonic() < sent + self.lease_ms / 2000))

    def acquire(self, wait_ms: int) -> bool:
        deadline, options = time.monotonic() + wait_ms / 1000, f"-c idle_session_timeout={self.lease_ms}"
        if self.session:
            self.session.close()
        self.session = psycopg.connect(self.setup["endpoints"][0], autocommit=True, connect_timeout=2, options=options)
        while not self.is_true(TAKE):
            if time.monotonic() > deadline:
                self.session.close()
                return False
            time.sleep(self.setup["retry_ms"] / 1000)
        return True

    def check(self) -> bool:
        return self.is_true(TAKE if self.variant == "stacks" else "true")

    def release(self) -> bool:
        return self.is_true("pg_advisory_unlock(1)")


def main() -> None:
    variant = sys.argv[1]
    if variant not in ("correct", "pipelined", "stacks"):
        sys.exit(__doc__)
    # PGHOSTADDR or PGSERVICE would redirect the connection to another server.
    for name in [name for name in os.environ if name.startswith("PG")]:
        del os.environ[name]
    for line in sys.stdin:
        request = json.loads(line)
        response: dict[str, object] = {"id": request["id"], "outcome": "ok"}
        try:
            if request["op"] == "setup":
                lock = Lock(request, variant)
                response.update(protocol=1, library=f"session lock ({variant})", check=True)
            elif not (
                lock.acquire(request["wait_ms"]) if request["op"] == "acquire" else getattr(lock, request["op"])()
            ):
                response.update(outcome="fail")
            elif request["op"] == "acquire":
                response.update(lease_ms=lock.lease_ms)
        except psycopg.Error as error:
            response.update(outcome="info", error=str(error))
        print(json.dumps(response), flush=True)


if __name__ == "__main__":
    main()
