"""A GET_LOCK without a lease, on a session that stays open, with the defect that the first argument names.

correct       Only the result 1 is a grant, and the check asks who holds the lock.
ignores-zero  Any result is a grant, also the 0 of a timeout.
stacks        The check takes the lock again, so one release no longer frees it.
"""

from __future__ import annotations

import json
import sys
import time
from typing import Any
from urllib.parse import urlsplit

import pymysql

TAKE = "GET_LOCK(%s, 0)"


class Lock:
    def __init__(self, setup: dict[str, Any], variant: str) -> None:
        self.setup, self.variant = setup, variant
        self.session: pymysql.Connection[Any] | None = None

    def is_true(self, expression: str) -> bool:
        if not (self.session and self.session.open):
            url = urlsplit(self.setup["endpoints"][0])
            self.session = pymysql.connect(host=url.hostname, port=url.port or 0, user=url.username)
        cursor = self.session.cursor()
        cursor.execute(f"SELECT {expression}", [self.setup["lock"]])
        return bool(cursor.fetchone() == (1,))

    def acquire(self, wait_ms: int) -> bool:
        deadline = time.monotonic() + wait_ms / 1000
        while not self.is_true(TAKE) and self.variant != "ignores-zero":
            if time.monotonic() > deadline:
                return False
            time.sleep(self.setup["retry_ms"] / 1000)
        return True

    def check(self) -> bool:
        return self.is_true(TAKE if self.variant == "stacks" else "IS_USED_LOCK(%s) = CONNECTION_ID()")

    def release(self) -> bool:
        return self.is_true("RELEASE_LOCK(%s)")


def main() -> None:
    variant = sys.argv[1]
    if variant not in ("correct", "ignores-zero", "stacks"):
        sys.exit(__doc__)
    for line in sys.stdin:
        request = json.loads(line)
        response: dict[str, object] = {"id": request["id"], "outcome": "ok"}
        try:
            if request["op"] == "setup":
                lock = Lock(request, variant)
                response.update(protocol=1, library=f"named lock ({variant})", check=True)
            elif request["op"] == "acquire":
                response.update(outcome="ok" if lock.acquire(request["wait_ms"]) else "fail", lease_ms=0)
            elif request["op"] != "ping" and not getattr(lock, request["op"])():
                response.update(outcome="fail")
        except pymysql.Error as error:
            response.update(outcome="info", error=str(error))
        print(json.dumps(response), flush=True)


if __name__ == "__main__":
    main()
