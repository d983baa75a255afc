"""A lease in a MySQL table, with the defect that the first argument names.

correct             Every statement checks and changes the row atomically.
unchecked-release   The release clears the row, whoever owns it.
select-then-update  The acquisition reads the row, then writes it unconditionally.
open-transaction    The acquisition locks the row for several round trips, with no limit on the time between them.
"""

from __future__ import annotations

import json
import sys
import time
import uuid
from typing import Any
from urllib.parse import urlsplit

import pymysql

SCHEMA = "CREATE TABLE IF NOT EXISTS leases (name VARCHAR(64) PRIMARY KEY, owner TEXT, token BIGINT, expires DOUBLE)"
INSERT = "INSERT IGNORE INTO leases VALUES (%(name)s, NULL, 0, 0)"
NOW = "UNIX_TIMESTAMP(NOW(3))"
IS_FREE = f"AND expires < {NOW}"
READ = f"SELECT token FROM leases WHERE name = %(name)s {IS_FREE}"
TAKE = f"""
    UPDATE leases SET owner = %(owner)s, token = LAST_INSERT_ID(token + 1), expires = {NOW} + %(lease)s
    WHERE name = %(name)s
"""
FREE = "UPDATE leases SET owner = NULL, expires = 0 WHERE name = %(name)s"


class Lease:
    def __init__(self, setup: dict[str, Any], variant: str) -> None:
        self.setup, self.variant = setup, variant
        self.values = {"name": setup["lock"], "lease": setup["lease_ms"] / 1000}
        self.session = self.connect()
        self.run(SCHEMA)
        self.run(INSERT)

    def connect(self) -> pymysql.Connection[Any]:
        url = urlsplit(self.setup["endpoints"][0])
        return pymysql.connect(
            host=url.hostname, port=url.port or 0, user=url.username, database=url.path[1:], autocommit=True
        )

    def run(self, sql: str) -> pymysql.cursors.Cursor:
        if not self.session.open:
            self.session = self.connect()
        cursor: pymysql.cursors.Cursor = self.session.cursor()
        cursor.execute(sql, self.values)
        return cursor

    def take(self) -> int:
        """Return the token, or 0 if the lease is taken."""
        self.values["owner"] = uuid.uuid4().hex
        if self.variant == "select-then-update":
            return int(self.run(READ).rowcount and self.run(TAKE).lastrowid)
        if self.variant == "open-transaction":
            self.run("BEGIN")
            token = self.run(f"{READ} FOR UPDATE").rowcount and self.run(TAKE).lastrowid
            self.run("COMMIT")
            return int(token)
        return int(self.run(f"{TAKE} {IS_FREE}").lastrowid)

    def acquire(self, wait_ms: int) -> int | None:
        deadline = time.monotonic() + wait_ms / 1000
        while not (token := self.take()):
            if time.monotonic() > deadline:
                return None
            time.sleep(self.setup["retry_ms"] / 1000)
        return token

    def release(self) -> bool:
        is_mine = "" if self.variant == "unchecked-release" else "AND owner = %(owner)s"
        return bool(self.run(f"{FREE} {is_mine}").rowcount)


def main() -> None:
    variant = sys.argv[1]
    if variant not in ("correct", "unchecked-release", "select-then-update", "open-transaction"):
        sys.exit(__doc__)
    for line in sys.stdin:
        request = json.loads(line)
        response: dict[str, object] = {"id": request["id"], "outcome": "ok"}
        try:
            if request["op"] == "setup":
                lease = Lease(request, variant)
                response.update(protocol=1, library=f"lease row ({variant})")
            elif request["op"] == "acquire":
                token = lease.acquire(request["wait_ms"])
                response.update(outcome="ok" if token else "fail", token=token)
            elif request["op"] == "release":
                response.update(outcome="ok" if lease.release() else "fail")
        except pymysql.Error as error:
            response.update(outcome="info", error=str(error))
        print(json.dumps(response), flush=True)


if __name__ == "__main__":
    main()
