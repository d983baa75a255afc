"""The steps that the PostgreSQL and MySQL recipes share."""

from __future__ import annotations

import itertools
import re
from abc import abstractmethod
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any, ClassVar

from recipe_client import Grant, Id, Job, Outcome, Stop, Store, expect, source

LEVELS = ["READ UNCOMMITTED", "READ COMMITTED", "REPEATABLE READ", "SERIALIZABLE"]


class SqlStore(Store):
    directory: ClassVar[str]
    # The statement that sets a session's default isolation level, without the level.
    set_level: ClassVar[str]
    # The meaning of a row count of 0 in the write of the unique key.
    key_not_written: ClassVar[Outcome]

    def __init__(self, recipe: str, url: str) -> None:
        super().__init__(recipe, url)
        self.level: str | None = None
        self.autocommit = True
        self.returns_text = False
        # The role that executes the recipe, or `None` for the administrator.
        self.role: str | None = None
        self.is_in_callers_transaction = False
        self.values: dict[str, Any] = {}
        self.connection: Any = None
        self.observer = self.connect(autocommit=True)

    @abstractmethod
    def connect(self, autocommit: bool) -> Any: ...  # noqa: ANN401

    def query(self, sql: str, *values: object) -> list[tuple[Any, ...]]:
        with self.observer.cursor() as cursor:
            cursor.execute(sql, values or None)
            return list(cursor.fetchall()) if cursor.description else []

    def statements(self, name: str) -> list[str]:
        """Returns the statements of a file, with the drivers' syntax for parameters."""
        text = re.sub(r"(?<![:\w]):(\w+)", r"%(\1)s", source(f"{self.directory}/{name}.sql"))
        return re.sub(r"(?m)^ *--.*\n", "", text).split(";\n")[:-1]

    def reset(self, id_type: type) -> None:
        column = "BIGINT" if id_type is int else "VARCHAR(64)"
        self.query("DROP TABLE IF EXISTS debits, accounts, notes")
        self.query("CREATE TABLE notes (id INT)")
        self.query(f"CREATE TABLE accounts (id {column} PRIMARY KEY, balance BIGINT NOT NULL)")
        for name in [f"{self.recipe}-schema", "debits"] if self.recipe in ("version", "token") else ["debits"]:
            for statement in self.statements(name):
                self.query(re.sub("(?i)account bigint", f"account {column}", statement))
        # The driver may have prepared statements for the old tables.
        self.disconnect()

    def put(self, account: Id, balance: int) -> None:
        self.query("INSERT INTO accounts (id, balance) VALUES (%s, %s)", account, balance)

    def delete(self, account: Id) -> None:
        self.query("DELETE FROM debits WHERE account = %s", account)
        self.query("DELETE FROM accounts WHERE id = %s", account)

    def balance(self, account: Id) -> int | None:
        return dict(self.query("SELECT id, balance FROM accounts")).get(account)

    def execute(self, sql: str) -> int:
        """Adds the first row of the result to the values, and returns the row count."""
        if self.connection is None:
            self.connection = self.connect(self.autocommit)
            if self.level:
                self.execute(f"{self.set_level} {self.level}")
                self.connection.commit()
        with self.connection.cursor() as cursor:
            cursor.execute(sql, self.values)
            if cursor.description and cursor.rowcount:
                self.values.update(zip((column[0] for column in cursor.description), cursor.fetchone()))
            return int(cursor.rowcount)

    def end(self, statement: str) -> None:
        """Ends the transaction, unless it is the caller's and the recipe has not begun one."""
        has_begun = self.directory == "mysql" or self.recipe.endswith("lock")
        if has_begun or not (self.autocommit or self.is_in_callers_transaction):
            self.execute(statement)

    def read(self, job: Job, grant: Grant) -> None:
        self.values = {**vars(job), **grant._asdict()}
        is_rejected = False
        for statement in self.statements(f"{self.recipe}-read"):
            if self.execute(statement) == 0:
                is_rejected |= statement.startswith("UPDATE")
                if statement.startswith("SELECT"):
                    self.end("ROLLBACK")
                    raise Stop(Outcome.NO_ACCOUNT)
        is_applied = self.is_applied(self.values["applied"])
        if is_applied or not self.recipe.endswith("lock"):
            self.end("COMMIT")
        if is_rejected or is_applied:
            raise Stop(Outcome.REJECTED if is_rejected else Outcome.ALREADY_APPLIED)
        self.values["balance"] = int(self.values["balance"]) - job.amount

    def write(self, job: Job, grant: Grant) -> None:
        self.values.update(vars(job))
        name = "lock" if self.recipe.endswith("lock") else self.recipe
        statements = self.statements(f"{name}-write")
        first_change = next(it for it in statements if it.startswith(("INSERT", "UPDATE", "WITH")))
        # This recipe alone asks for no check of the row count.
        is_counted = (self.directory, name) != ("postgres", "lock")
        for statement in statements:
            if self.execute(statement) == 0 and statement == first_change and is_counted:
                outcome = {"key": self.key_not_written, "lock": Outcome.NO_ACCOUNT}.get(name, Outcome.REJECTED)
                self.end("COMMIT" if outcome == Outcome.ALREADY_APPLIED else "ROLLBACK")
                raise Stop(outcome)
        if statements[-1] != "COMMIT":
            self.end("COMMIT")

    def disconnect(self) -> None:
        if self.connection is not None:
            self.connection.close()
        self.connection = None

    def close(self) -> None:
        self.disconnect()
        self.observer.close()

    def another(self, url: str | None = None) -> Store:
        other = type(self)(self.recipe, url or self.url)
        other.level, other.autocommit = self.level, self.autocommit
        return other

    def session_settings(self) -> Iterator[str]:
        for self.level, self.autocommit in itertools.product(LEVELS, [True, False]):
            self.disconnect()
            yield f"{self.level}, autocommit={self.autocommit}"

    def text_drivers(self) -> Iterator[str]:
        self.returns_text = True
        self.disconnect()
        yield "without conversions"

    @contextmanager
    def append_only_role(self) -> Iterator[None]:
        self.query("CREATE USER worker")
        try:
            self.query("GRANT SELECT, UPDATE ON accounts TO worker")
            self.query("GRANT SELECT, INSERT ON debits TO worker")
            self.disconnect()
            self.role = "worker"
            yield
        finally:
            self.disconnect()
            self.role = None
            for table in ["accounts", "debits"]:
                self.query(f"REVOKE ALL ON {table} FROM worker")
            self.query("DROP USER worker")

    @contextmanager
    def caller_transaction(self, job: Job | None) -> Iterator[None]:
        self.execute("BEGIN")
        self.execute("INSERT INTO notes VALUES (1)")
        if job:
            self.values = dict(vars(job))
            self.execute("UPDATE accounts SET balance = balance - %(amount)s WHERE id = %(account)s")
            self.execute("INSERT INTO debits (id, account) VALUES (%(debit)s, %(account)s)")
        self.is_in_callers_transaction = True
        yield
        self.is_in_callers_transaction = False
        self.execute("ROLLBACK")
        expect(self.query("SELECT * FROM notes"), [])
