"""The Redis recipes through redis-py, which resends a command after a lost connection."""

from __future__ import annotations

import itertools
from collections.abc import Iterator
from typing import Any
from urllib.parse import urlsplit

import redis
from loopback import HOST, eventually
from recipe_client import Grant, Id, Job, Outcome, Standby, Stop, Store, expect, source


class Redis(Store):
    keeps_integers = True

    def __init__(self, recipe: str, url: str) -> None:
        super().__init__(recipe, url)
        self.port = urlsplit(url).port or 0
        self.client: Any = redis.Redis(HOST, self.port, decode_responses=True)
        self.values: dict[str, object] = {}

    def reset(self, id_type: type) -> None:
        self.client.flushall()

    def put(self, account: Id, balance: int) -> None:
        self.client.hset(f"account:{account}", "balance", balance)

    def delete(self, account: Id) -> None:
        self.client.delete(f"account:{account}")

    def balance(self, account: Id) -> int | None:
        key = f"account:{account}"
        return int(self.client.hget(key, "balance")) if self.client.exists(key) else None

    def run(self, step: str, job: Job, grant: Grant) -> Any:  # noqa: ANN401
        """Calls a script as its first line says."""
        script = source(f"redis/{self.recipe}-{step}.lua")
        values = {**self.values, **vars(job), **grant._asdict(), "change": -job.amount, "script": script}
        words = script.splitlines()[0].replace("<account>", str(job.account)).split()[1:]
        return self.client.execute_command(*(values[word[1:-1]] if word[0] == "<" else word for word in words))

    def read(self, job: Job, grant: Grant) -> None:
        response = self.run("read", job, grant)
        if response is None:
            raise Stop(Outcome.REJECTED)
        if self.is_applied(response[-1]):
            raise Stop(Outcome.ALREADY_APPLIED)
        self.values = {"balance": int(response[0]) - job.amount, "version": response[1]}

    def write(self, job: Job, grant: Grant) -> None:
        if self.run("write", job, grant) == 0:
            raise Stop(Outcome.ALREADY_APPLIED if self.recipe == "key" else Outcome.REJECTED)

    def handle(self, error: Exception) -> Outcome:
        if isinstance(error, redis.ConnectionError):
            return Outcome.UNKNOWN
        if isinstance(error, redis.ResponseError):
            return Outcome.NO_ACCOUNT if str(error).startswith("NOACCOUNT") else Outcome.ERROR
        raise error

    def text_drivers(self) -> Iterator[str]:
        for decodes, protocol in itertools.product([True, False], [2, 3]):
            self.client = redis.Redis(HOST, self.port, decode_responses=decodes, protocol=protocol)
            yield f"decode_responses={decodes}, protocol={protocol}"

    def redirects(self) -> list[bytes]:
        # A node of Redis Cluster sends these for a slot that has moved, or is moving.
        return [f"-{kind} 1 {HOST}:{self.port}\r\n".encode() for kind in ("MOVED", "ASK")]

    def standby(self, url: str | None) -> Standby:
        assert url
        return Replica(self, Redis(self.recipe, url))


class Replica(Standby):
    def __init__(self, primary: Redis, server: Redis) -> None:
        self.primary, self.server = primary, server
        server.client.flushall()
        server.client.replicaof(HOST, primary.port)

    def catch_up(self) -> None:
        eventually("replication", lambda: self.server.balance(42) == self.primary.balance(42))

    def apply_unreplicated(self, primary: Store, job: Job) -> None:
        # The primary refuses the replica from now on, but not its clients.
        self.primary.client.acl_setuser("default", enabled=True, commands=["-psync", "-sync"])
        self.primary.client.client_kill_filter(_type="replica")
        expect(primary.apply(job), Outcome.APPLIED)

    def promote(self) -> None:
        self.server.client.replicaof("NO", "ONE")
