"""A lease in a PostgreSQL table, with the defect that the first argument names.

correct             Every statement checks and changes the row atomically.
counts-refusals     Correct, although a refused client raises the token in the holder's row.
unchecked-release   The release clears the row, whoever owns it.
select-then-update  The acquisition reads the row, then writes it unconditionally.
unchecked-renewal   A thread extends the row, whoever owns it.
"""

from __future__ import annotations

import json
import os
import sys
import threading
import time
import uuid
from contextlib import suppress
from typing import Any

import psycopg

# The advisory lock serialises the clients, whose concurrent `CREATE TABLE IF NOT EXISTS` could fail.
SCHEMA = """
    SELECT pg_advisory_xact_lock(0);
    CREATE TABLE IF NOT EXISTS leases (name text PRIMARY KEY, owner text, token bigint, expires timestamptz)
"""
INSERT = "INSERT INTO leases VALUES (%(name)s, NULL, 0, '-infinity') ON CONFLICT DO NOTHING"
TAKE = """
    UPDATE leases SET owner = %(owner)s, token = token + 1, expires = now() + %(lease_ms)s * interval '1 ms'
    WHERE name = %(name)s
"""
IS_FREE = "AND (expires < now() OR owner = %(owner)s)"
RENEW = "UPDATE leases SET expires = now() + %(lease_ms)s * interval '1 ms' WHERE name = %(name)s AND expires > now()"
FREE = "UPDATE leases SET owner = NULL, expires = '-infinity' WHERE name = %(name)s"


class Lease:
    def __init__(self, setup: dict[str, Any], variant: str) -> None:
        self.setup, self.variant = setup, variant
        self.values = {"name": setup["lock"], "lease_ms": setup["lease_ms"], "owner": uuid.uuid4().hex}
        self.held_until, self.stopped = 0.0, threading.Event()
        self.session = psycopg.connect(setup["endpoints"][0], autocommit=True)
        self.session.execute(SCHEMA)
        self.run(INSERT)

    def run(self, sql: str) -> psycopg.Cursor:
        if self.session.closed:
            self.session = psycopg.connect(self.setup["endpoints"][0], autocommit=True, connect_timeout=2)
        return self.session.execute(sql, self.values)

    def take(self) -> tuple[int, ...] | None:
        if self.variant != "select-then-update":
            row = self.run(f"{TAKE} {IS_FREE} RETURNING token").fetchone()
            if not row and self.variant == "counts-refusals":
                self.run("UPDATE leases SET token = token + 1 WHERE name = %(name)s")
            return row
        if self.run(f"SELECT token FROM leases WHERE name = %(name)s {IS_FREE}").fetchone():
            return self.run(f"{TAKE} RETURNING token").fetchone()
        return None

    def acquire(self, wait_ms: int) -> int | None:
        deadline, lease = time.monotonic() + wait_ms / 1000, self.setup["lease_ms"] / 1000
        while True:
            sent = time.monotonic()
            if (row := self.take()) and time.monotonic() < sent + lease / 2:
                self.held_until = sent + lease
                if self.variant == "unchecked-renewal":
                    self.stopped = threading.Event()
                    threading.Thread(target=self.renew, args=(self.stopped, lease), daemon=True).start()
                return row[0]
            if time.monotonic() > deadline:
                return None
            time.sleep(self.setup["retry_ms"] / 1000)

    def renew(self, stopped: threading.Event, lease: float) -> None:
        while not stopped.wait(lease / 4):
            sent = time.monotonic()
            with suppress(psycopg.Error):
                if not self.run(RENEW).rowcount:
                    return
                self.held_until = sent + lease

    def release(self) -> bool:
        self.stopped.set()
        self.held_until = 0.0
        try:
            is_mine = "" if self.variant == "unchecked-release" else "AND owner = %(owner)s"
            return self.run(f"{FREE} {is_mine}").rowcount == 1
        finally:
            # A release that arrives late must not match the next tenure.
            self.values["owner"] = uuid.uuid4().hex


def main() -> None:
    variant = sys.argv[1]
    if variant not in ("correct", "counts-refusals", "unchecked-release", "select-then-update", "unchecked-renewal"):
        sys.exit(__doc__)
    # PGHOSTADDR or PGSERVICE would redirect the connection to another server.
    for name in [name for name in os.environ if name.startswith("PG")]:
        del os.environ[name]
    for line in sys.stdin:
        request = json.loads(line)
        response: dict[str, object] = {"id": request["id"], "outcome": "ok"}
        try:
            if request["op"] == "setup":
                lease = Lease(request, variant)
                response.update(protocol=1, library=f"lease table ({variant})", check=True)
            elif request["op"] == "acquire":
                token = lease.acquire(request["wait_ms"])
                response.update(outcome="ok" if token else "fail", token=token)
            elif request["op"] == "check":
                response.update(outcome="ok" if time.monotonic() < lease.held_until else "fail")
            elif request["op"] == "release":
                response.update(outcome="ok" if lease.release() else "fail")
        except psycopg.Error as error:
            response.update(outcome="info", error=str(error))
        print(json.dumps(response), flush=True)


if __name__ == "__main__":
    main()
