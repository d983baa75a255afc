"""A client that executes the files in `reports/recipes`, and reacts to their results as the recipes' prose says."""

from __future__ import annotations

import itertools
from abc import ABC, abstractmethod
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager
from dataclasses import dataclass
from enum import Enum, auto
from pathlib import Path
from typing import ClassVar, NamedTuple, Union

Id = Union[int, str]

RECIPES = Path(__file__).resolve().parents[2] / "reports" / "recipes"
# The number of tries that the recipes allow.
TRIES = 5
TOKENS = itertools.count(1)


class Outcome(Enum):
    APPLIED = auto()
    ALREADY_APPLIED = auto()
    NO_ACCOUNT = auto()
    # An error that the recipe does not expect, and that the caller therefore sees.
    ERROR = auto()
    REJECTED = auto()
    UNKNOWN = auto()


class Stop(Exception):
    """The end of a try, with any outcome but `APPLIED`."""

    def __init__(self, outcome: Outcome) -> None:
        self.outcome = outcome


class NotApplicable(Exception):
    """The reason why a recipe cannot meet a condition."""


@dataclass(frozen=True)
class Job:
    debit: Id
    amount: int = 1
    account: Id = 42


class Grant(NamedTuple):
    token: Id
    attempt: int


class Store(ABC):
    """A client of one storage system. The methods that set up and inspect accounts bypass the recipe."""

    # Whether the protocol has a type for integers, which no driver then returns as text.
    keeps_integers: ClassVar[bool] = False

    def __init__(self, recipe: str, url: str) -> None:
        self.recipe, self.url = recipe, url
        # The caller's test of the value `applied`.
        self.is_applied: Callable[[object], bool] = bool

    @abstractmethod
    def reset(self, id_type: type) -> None:
        """Creates the recipe's schema, without accounts or debits, for account IDs of the given type."""

    @abstractmethod
    def put(self, account: Id, balance: int) -> None:
        """Creates an account, without the fields of a fence."""

    @abstractmethod
    def delete(self, account: Id) -> None: ...

    @abstractmethod
    def balance(self, account: Id) -> int | None:
        """Returns `None` if there is no trace of the account."""

    @abstractmethod
    def read(self, job: Job, grant: Grant) -> None:
        """Executes the recipe's read, and keeps its results for the write."""

    @abstractmethod
    def write(self, job: Job, grant: Grant) -> None: ...

    @abstractmethod
    def handle(self, error: Exception) -> Outcome:
        """Returns the meaning of a driver's exception. Raises any other exception again."""

    def close(self) -> None:  # noqa: B027
        """Releases whatever could block another client."""

    def session_settings(self) -> Iterator[str]:
        """Applies each isolation level and commit mode to this client in turn, and yields its name."""
        raise NotApplicable("it has no isolation levels")

    def caller_transaction(self, job: Job | None) -> AbstractContextManager[None]:
        """Opens a transaction that changes another table and applies `job`, then asserts that it can be undone."""
        raise NotApplicable("it has no transaction that stays open between requests")

    def text_drivers(self) -> Iterator[str]:
        """Makes the driver return each kind of text in turn, and yields its name."""
        raise NotApplicable("its code computes the result itself")

    def append_only_role(self) -> AbstractContextManager[None]:
        """Connects as a role that may read and update accounts, but only read and insert debits."""
        raise NotApplicable("it has no SQL privileges")

    def row_policies(self, hidden: str) -> AbstractContextManager[None]:
        """Denies this client the rows for one command, such as `UPDATE accounts`, and allows the other commands."""
        raise NotApplicable("it has no row-level security, and refuses access with an error")

    def redirects(self) -> list[bytes]:
        """Returns each response with which a server can send a write elsewhere."""
        raise NotApplicable("its protocol has no redirects")

    def standby(self, url: str | None) -> Standby:
        raise NotApplicable("its users have no standby to promote")

    def another(self, url: str | None = None) -> Store:
        """Returns a second client with the same settings."""
        return type(self)(self.recipe, url or self.url)

    def try_once(self, job: Job, grant: Grant, before_write: Callable[[], object] = lambda: None) -> Outcome:
        def steps() -> None:
            if self.recipe != "key":
                self.read(job, grant)
            before_write()
            self.write(job, grant)

        return self.outcome(steps)

    def write_again(self, job: Job, grant: Grant) -> Outcome:
        """Executes only the write, with the results of the last read."""
        return self.outcome(lambda: self.write(job, grant))

    def outcome(self, steps: Callable[[], None]) -> Outcome:
        try:
            steps()
        except Stop as stop:
            return stop.outcome
        except Exception as error:
            return self.handle(error)
        return Outcome.APPLIED

    def apply(self, job: Job, before_write: Callable[[], object] = lambda: None) -> Outcome:
        """Tries a job until it ends or the tries are used up. Calls `before_write` in the first try only."""
        grant = Grant(next(TOKENS), 1)
        outcome = self.try_once(job, grant, before_write)
        for _ in range(TRIES - 1):
            if outcome == Outcome.REJECTED:
                grant = Grant(next(TOKENS), 1)
            elif outcome == Outcome.UNKNOWN:
                grant = Grant(grant.token, grant.attempt + 1)
            else:
                break
            outcome = self.try_once(job, grant)
        return outcome


class Standby(ABC):
    """A server that replicates the primary."""

    @abstractmethod
    def catch_up(self) -> None: ...

    @abstractmethod
    def apply_unreplicated(self, primary: Store, job: Job) -> None:
        """Stops the replication, and applies a job on the primary."""

    @abstractmethod
    def promote(self) -> None: ...


def source(name: str) -> str:
    return (RECIPES / name).read_text()


def http_redirects(location: str) -> list[bytes]:
    headers = f"Location: {location}\r\nContent-Length: 0\r\nConnection: close\r\n\r\n"
    return [f"HTTP/1.1 {status} Redirect\r\n{headers}".encode() for status in (301, 302, 303, 307, 308)]


def expect(actual: object, *allowed: object) -> None:
    assert actual in allowed, f"got {actual}, expected {' or '.join(map(str, allowed))}"
