"""A leader election on Redis, and variants with one planted defect each: `python3 election.py NAME`."""

from __future__ import annotations

import contextlib
import json
import os
import sys
import threading
import time
import uuid
from pathlib import Path
from typing import Any

from redis import Redis, RedisError

CLAIM = """
if (redis.call('get', KEYS[1]) or ARGV[1]) ~= ARGV[1] then return 0 end
redis.call('set', KEYS[1], ARGV[1], 'px', ARGV[2])
return 1
"""
FREE = "if redis.call('get', KEYS[1]) == ARGV[1] then redis.call('del', KEYS[1]) end"


def send(**message: object) -> None:
    os.write(1, json.dumps(message).encode() + b"\n")


class Correct:
    # The request timeout, as a share of the lease. A leader stops at its first failed renewal.
    timeout_share = 0.4

    def __init__(self, setup: dict[str, Any]) -> None:
        self.key: str = setup["lock"]
        self.lease_ms: int = setup["lease_ms"]
        timeout = self.lease_ms * self.timeout_share / 1000
        self.redis: Any = Redis.from_url(setup["endpoints"][0], socket_timeout=timeout, protocol=2)
        self.owner = uuid.uuid4().hex.encode()
        self.leads = False
        self.resigned = threading.Event()
        self.thread = threading.Thread(target=self.campaign, daemon=True)
        self.thread.start()

    def claim(self) -> bool:
        return bool(self.redis.eval(CLAIM, 1, self.key, self.owner, self.lease_ms))

    def report(self, leads: bool) -> None:
        if leads != self.leads:
            send(event="started" if leads else "stopped")
        self.leads = leads

    def handle_error(self) -> None:
        self.report(False)

    def campaign(self) -> None:
        while not self.resigned.is_set():
            try:
                self.report(self.claim())
            except RedisError:
                self.handle_error()
            self.resigned.wait(self.lease_ms / 5000)

    def stop(self) -> None:
        self.resigned.set()
        self.thread.join()
        self.report(False)

    def resign(self) -> None:
        self.stop()
        with contextlib.suppress(RedisError):
            self.redis.eval(FREE, 1, self.key, self.owner)


class GetSet(Correct):
    def claim(self) -> bool:
        if self.redis.exists(self.key):
            return super().claim()
        return bool(self.redis.set(self.key, self.owner, px=self.lease_ms))


class FollowerDeletes(Correct):
    """A follower that resigns deletes the leader's key, and a leader never looks at the result of a renewal."""

    def claim(self) -> bool:
        if self.leads:
            self.redis.pexpire(self.key, self.lease_ms)
        return self.leads or super().claim()

    def resign(self) -> None:
        self.stop()
        self.redis.delete(self.key)


class PlainDel(Correct):
    def resign(self) -> None:
        self.stop()
        with contextlib.suppress(RedisError):
            self.redis.delete(self.key)


class GetDel(Correct):
    def resign(self) -> None:
        self.stop()
        with contextlib.suppress(RedisError):
            if self.redis.get(self.key) == self.owner:
                self.redis.delete(self.key)


class SlowGetDel(GetDel):
    """Its first request comes after the leader's next renewal, which restores the key."""

    delay_share = 0.25

    def campaign(self) -> None:
        time.sleep(self.lease_ms * self.delay_share / 1000)
        super().campaign()


class SlowerGetDel(SlowGetDel):
    """It is too slow for the audit to show a second leader."""

    delay_share = 0.6


class SlowGetClear(SlowGetDel):
    """Empties its record instead of deleting it, as is usual for a row in a table."""

    def claim(self) -> bool:
        script = "if redis.call('get', KEYS[1]) == '' then redis.call('del', KEYS[1]) end" + CLAIM
        return bool(self.redis.eval(script, 1, self.key, self.owner, self.lease_ms))

    def resign(self) -> None:
        self.stop()
        with contextlib.suppress(RedisError):
            if self.redis.get(self.key) == self.owner:
                self.redis.set(self.key, "")


class KeepsRoster(Correct):
    """Correct. Every candidate writes to one record of the members, and leaves it when it resigns."""

    def claim(self) -> bool:
        script = "redis.call('zincrby', KEYS[2], 1, ARGV[1])" + CLAIM
        return bool(self.redis.eval(script, 2, self.key, self.key + ":members", self.owner, self.lease_ms))

    def resign(self) -> None:
        super().resign()
        with contextlib.suppress(RedisError):
            self.redis.zrem(self.key + ":members", self.owner)


class StopsLast(Correct):
    def resign(self) -> None:
        self.resigned.set()
        self.thread.join()
        with contextlib.suppress(RedisError):
            self.redis.eval(FREE, 1, self.key, self.owner)
        time.sleep(self.lease_ms * 0.7 / 1000)
        self.report(False)


class ReportsAfterResigning(Correct):
    def stop(self) -> None:
        self.resigned.set()
        self.report(False)


class RenewsAnyOwner(Correct):
    def claim(self) -> bool:
        return bool(self.redis.pexpire(self.key, self.lease_ms)) if self.leads else super().claim()


class Drains(Correct):
    """Correct. It renews by a request of its own, and is slow to resign."""

    def claim(self) -> bool:
        return bool(self.redis.eval(CLAIM + " " * self.leads, 1, self.key, self.owner, self.lease_ms))

    def resign(self) -> None:
        super().resign()
        time.sleep(self.lease_ms / 2000)


class RegistersOnce(Correct):
    """Sends one request only in the first campaign of all, so that no fault can hit it."""

    def claim(self) -> bool:
        if not (registered := Path("registered")).exists():
            registered.touch()
            self.redis.sadd(self.key + ":candidates", self.owner)
        return super().claim()


class NeverFrees(Correct):
    """Correct. It lets its lease expire, so there is no resignation to delay."""

    def resign(self) -> None:
        self.stop()


class NoTimeout(Correct):
    timeout_share = 100


class LongTimeout(Correct):
    """Stops within a lease of its last response, but not of its last request."""

    timeout_share = 0.7


class FollowerExtends(Correct):
    def claim(self) -> bool:
        script = "redis.call('pexpire', KEYS[1], ARGV[2])" + CLAIM
        return bool(self.redis.eval(script, 1, self.key, self.owner, self.lease_ms))


class QuitsAfterLoss(Correct):
    def report(self, leads: bool) -> None:
        if self.leads and not leads:
            self.resigned.set()
        super().report(leads)


class FollowerQuitsAfterError(Correct):
    def handle_error(self) -> None:
        if not self.leads:
            self.resigned.set()
        super().handle_error()


def main() -> None:
    kind: type[Correct] = globals()[sys.argv[1].title().replace("-", "")]
    candidate: Correct | None = None
    for request in map(json.loads, sys.stdin):
        response = {"id": request["id"], "outcome": "ok"}
        if request["op"] == "setup":
            setup = request
            response.update(protocol=1, library=f"{sys.argv[1]} 1.0", election=True)
            if candidate:
                candidate.stop()
        elif request["op"] == "campaign":
            candidate = kind(setup)
        elif request["op"] == "resign" and candidate:
            candidate.resign()
        send(**response)


if __name__ == "__main__":
    main()
