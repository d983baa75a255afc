"""Fencepost adapter for MySQL's GET_LOCK through PyMySQL.

The lock has no lease, so `wait_timeout`, in whole seconds, takes that role.
"""

from __future__ import annotations

import json
import math
import sys
from importlib.metadata import version
from typing import Any
from urllib.parse import urlsplit

import pymysql

WAIT_TIMED_OUT = 3024
IDLE_SESSION_CLOSED = 4031


class NamedLock:
    def __init__(self) -> None:
        self.setup: dict[str, Any] = {}
        self.session: pymysql.Connection[Any] | None = None

    def lease_s(self) -> int:
        return math.ceil(int(self.setup["lease_ms"]) / 1000)

    def acquire(self, wait_ms: int) -> bool:
        url = urlsplit(self.setup["endpoints"][0])
        self.session = pymysql.connect(
            host=url.hostname,
            port=url.port or 0,
            user=url.username,
            # GET_LOCK's own timeout takes whole seconds.
            init_command=f"SET wait_timeout = {self.lease_s()}, max_execution_time = {wait_ms}",
            connect_timeout=2,
            autocommit=True,
        )
        return self.is_true("SELECT GET_LOCK(%s, -1)")

    def is_true(self, query: str) -> bool:
        assert self.session
        cursor = self.session.cursor()
        cursor.execute(query, [self.setup["lock"]])
        return bool(cursor.fetchone() == (1,))

    def close(self) -> None:
        if self.session and self.session.open:
            self.session.close()
        self.session = None


def main() -> None:
    lock = NamedLock()
    for line in sys.stdin:
        request = json.loads(line)
        response: dict[str, object] = {"id": request["id"], "outcome": "ok"}
        try:
            if request["op"] == "setup":
                lock.close()
                lock.setup = request
                response.update(protocol=1, library=f"PyMySQL {version('PyMySQL')}")
            elif request["op"] == "acquire":
                if lock.acquire(request["wait_ms"]):
                    response.update(lease_ms=lock.lease_s() * 1000)
                else:
                    lock.close()
                    response.update(outcome="fail")
            elif request["op"] == "release":
                response.update(outcome="ok" if lock.is_true("SELECT RELEASE_LOCK(%s)") else "fail")
                lock.close()
        except pymysql.Error as error:
            lock.close()
            if error.args[0] == WAIT_TIMED_OUT:
                response.update(outcome="fail")
            else:
                response.update(outcome="fail" if error.args[0] == IDLE_SESSION_CLOSED else "info", error=str(error))
        print(json.dumps(response), flush=True)


if __name__ == "__main__":
    main()
