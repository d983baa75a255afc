"""The PostgreSQL recipes through psycopg, which binds parameters on the server."""

from __future__ import annotations

from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor, wait
from contextlib import contextmanager
from typing import Any

import psycopg
from loopback import eventually
from psycopg.types.string import TextLoader
from recipe_client import TOKENS, Grant, Job, Outcome, Standby, Stop, Store, expect
from sql_store import SqlStore

# By SQLSTATE: a not-null violation, a unique violation and a serialization failure.
OUTCOMES = {"23502": Outcome.NO_ACCOUNT, "23505": Outcome.REJECTED, "40001": Outcome.REJECTED}


class Postgres(SqlStore):
    directory = "postgres"
    set_level = "SET SESSION CHARACTERISTICS AS TRANSACTION ISOLATION LEVEL"
    key_not_written = Outcome.ALREADY_APPLIED
    heeds_warnings = True
    is_wait_cancelled = False

    def connect(self, autocommit: bool) -> psycopg.Connection[Any]:
        connection = psycopg.connect(self.url, autocommit=autocommit, options=f"-c role={self.role or 'none'}")
        for name in ["bool", "int4", "int8"] if self.returns_text else []:
            connection.adapters.register_loader(name, TextLoader)
        connection.add_notice_handler(self.notice)
        return connection

    def notice(self, notice: psycopg.errors.Diagnostic) -> None:
        self.is_wait_cancelled |= "wait for synchronous replication" in (notice.message_primary or "")

    def execute(self, sql: str) -> int:
        self.is_wait_cancelled = False
        count = super().execute(sql)
        if self.is_wait_cancelled and self.heeds_warnings:
            raise Stop(Outcome.UNKNOWN)
        return count

    def handle(self, error: Exception) -> Outcome:
        if not isinstance(error, psycopg.Error):
            raise error
        if self.connection is None or self.connection.broken:
            self.disconnect()
            return Outcome.UNKNOWN
        self.end("ROLLBACK")
        return OUTCOMES.get(error.sqlstate or "", Outcome.ERROR)

    @contextmanager
    def row_policies(self, hidden: str) -> Iterator[None]:
        for table, change in [("accounts", "UPDATE"), ("debits", "INSERT")]:
            self.query(f"ALTER TABLE {table} ENABLE ROW LEVEL SECURITY")
            for command in ["SELECT", change]:
                clause = "WITH CHECK" if command == "INSERT" else "USING"
                is_allowed = f"{command} {table}" != hidden
                self.query(f"CREATE POLICY may_{command} ON {table} FOR {command} {clause} ({is_allowed})")
        with self.append_only_role():
            # A missing privilege would raise an error before any policy applies.
            self.query("GRANT UPDATE ON debits TO worker")
            yield

    def standby(self, url: str | None) -> Standby:
        assert url
        return SynchronousStandby(self, Postgres(self.recipe, url))

    def configure(self, setting: str) -> None:
        self.query(f"ALTER SYSTEM SET {setting}")
        self.query("SELECT pg_reload_conf()")


class SynchronousStandby(Standby):
    def __init__(self, primary: Postgres, server: Postgres) -> None:
        self.primary, self.server = primary, server
        primary.configure("synchronous_standby_names = '*'")
        eventually("a standby", lambda: primary.query("SELECT sync_state FROM pg_stat_replication") == [("sync",)])

    def catch_up(self) -> None:
        [(position,)] = self.primary.query("SELECT pg_current_wal_flush_lsn()")
        eventually("replication", lambda: self.server.query("SELECT pg_last_wal_replay_lsn() >= %s", position)[0][0])

    def apply_unreplicated(self, primary: Store, job: Job) -> None:
        self.server.configure("primary_conninfo = ''")
        eventually("a disconnection", lambda: not self.primary.query("SELECT 1 FROM pg_stat_replication"))
        self.primary.heeds_warnings = False
        expect(self.try_and_cancel_waits(job), Outcome.APPLIED)
        self.primary.heeds_warnings = True
        # The retry finds the ID, but must not report a debit as done that only the primary has.
        for self.primary.autocommit in [False, True]:
            self.primary.disconnect()
            expect(self.try_and_cancel_waits(job), Outcome.UNKNOWN)

    def try_and_cancel_waits(self, job: Job) -> Outcome:
        with ThreadPoolExecutor() as pool:
            result = pool.submit(self.primary.try_once, job, Grant(next(TOKENS), 1))
            while wait([result], 0.05).not_done:
                self.primary.query("SELECT pg_cancel_backend(pid) FROM pg_stat_activity WHERE wait_event = 'SyncRep'")
            return result.result()

    def promote(self) -> None:
        expect(self.server.query("SELECT pg_promote()"), [(True,)])
