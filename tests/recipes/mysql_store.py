"""The MySQL recipes through PyMySQL, which by default counts changed rather than matched rows."""

from __future__ import annotations

from typing import Any
from urllib.parse import urlsplit

import pymysql
from loopback import HOST, TIMEOUT
from recipe_client import Job, Outcome, Standby, Store, expect
from sql_store import SqlStore

DUPLICATE_ENTRY = 1062
DEADLOCK = 1213
TRANSACTION_IN_PROGRESS = 1568


class Mysql(SqlStore):
    directory = "mysql"
    set_level = "SET SESSION TRANSACTION ISOLATION LEVEL"
    key_not_written = Outcome.NO_ACCOUNT

    def connect(self, autocommit: bool) -> pymysql.Connection[Any]:
        url = urlsplit(self.url)
        encoders_only: Any = pymysql.converters.encoders
        # Without strict mode, the server cuts values short instead of refusing them.
        return pymysql.connect(
            host=HOST,
            port=url.port or 0,
            user=self.role or url.username,
            database=url.path[1:],
            autocommit=autocommit,
            conv=encoders_only if self.returns_text else None,
            init_command="SET sql_mode = ''",
        )

    def handle(self, error: Exception) -> Outcome:
        if not isinstance(error, pymysql.Error):
            raise error
        if self.connection is None or not self.connection.open:
            self.connection = None
            return Outcome.UNKNOWN
        code = error.args[0]
        if code != TRANSACTION_IN_PROGRESS:
            self.end("ROLLBACK")
        if code == DUPLICATE_ENTRY:
            return Outcome.ALREADY_APPLIED if self.recipe == "key" else Outcome.REJECTED
        return Outcome.REJECTED if code == DEADLOCK else Outcome.ERROR

    def standby(self, url: str | None) -> Standby:
        assert url
        return Replica(self, Mysql(self.recipe, url))


class Replica(Standby):
    def __init__(self, primary: Mysql, server: Mysql) -> None:
        self.primary, self.server = primary, server
        url = urlsplit(primary.url)
        server.query(
            "CHANGE REPLICATION SOURCE TO SOURCE_HOST = %s, SOURCE_PORT = %s, SOURCE_USER = %s,"
            " SOURCE_LOG_FILE = %s, SOURCE_LOG_POS = %s, SOURCE_AUTO_POSITION = 0, SOURCE_SSL = 0",
            *(HOST, url.port, url.username, *self.position()),
        )
        server.query("START REPLICA")

    def position(self) -> tuple[Any, ...]:
        return self.primary.query("SHOW BINARY LOG STATUS")[0][:2]

    def catch_up(self) -> None:
        [(events,)] = self.server.query("SELECT SOURCE_POS_WAIT(%s, %s, %s)", *self.position(), TIMEOUT)
        assert events is not None and events >= 0, self.server.query("SHOW REPLICA STATUS")

    def apply_unreplicated(self, primary: Store, job: Job) -> None:
        self.server.query("STOP REPLICA")
        expect(primary.apply(job), Outcome.APPLIED)

    def promote(self) -> None:
        self.server.query("RESET REPLICA ALL")
