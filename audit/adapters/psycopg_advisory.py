"""Fencepost adapter for a session-level advisory lock through psycopg.

The lock has no lease, so `idle_session_timeout` (PostgreSQL 14 or later) takes that role.
"""

from __future__ import annotations

import json
import os
import sys
from typing import Any
from urllib.parse import urlsplit

import psycopg


class AdvisoryLock:
    def __init__(self) -> None:
        self.setup: dict[str, Any] = {}
        self.session: psycopg.Connection | None = None

    def acquire(self, wait_ms: int) -> None:
        urls = [urlsplit(url) for url in self.setup["endpoints"]]
        self.session = psycopg.connect(
            self.setup["endpoints"][0],
            host=",".join(str(url.hostname) for url in urls),
            port=",".join(str(url.port) for url in urls),
            target_session_attrs="read-write",
            options=f"-c idle_session_timeout={self.setup['lease_ms']} -c lock_timeout={wait_ms}",
            connect_timeout=2,
            autocommit=True,
        )
        self.session.execute("SELECT pg_advisory_lock(hashtextextended(%s, 0))", [self.setup["lock"]])

    def release(self) -> None:
        assert self.session
        self.session.execute("SELECT pg_advisory_unlock(hashtextextended(%s, 0))", [self.setup["lock"]])
        self.close()

    def close(self) -> None:
        if self.session:
            self.session.close()


def main() -> None:
    # PGHOSTADDR or PGSERVICE would redirect the connection to another server.
    for name in [name for name in os.environ if name.startswith("PG")]:
        del os.environ[name]
    lock = AdvisoryLock()
    for line in sys.stdin:
        request = json.loads(line)
        response: dict[str, object] = {"id": request["id"], "outcome": "ok"}
        try:
            if request["op"] == "setup":
                lock.close()
                lock.setup = request
                response.update(protocol=1, library=f"psycopg {psycopg.__version__}")
            elif request["op"] == "acquire":
                lock.acquire(request["wait_ms"])
            elif request["op"] == "release":
                lock.release()
        except psycopg.Error as error:
            lock.close()
            definite = (psycopg.errors.LockNotAvailable, psycopg.errors.IdleSessionTimeout)
            response.update(outcome="fail" if isinstance(error, definite) else "info", error=str(error))
        print(json.dumps(response), flush=True)


if __name__ == "__main__":
    main()
