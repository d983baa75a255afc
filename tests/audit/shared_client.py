"""A Redis client with every optional request, and variants with one defect each: `python3 shared_client.py NAME`."""

from __future__ import annotations

import contextlib
import json
import os
import sys
import threading
import time
import uuid
from collections import defaultdict
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from typing import Any

from redis import Redis, RedisError

IF_OWNER = "if redis.call('get', KEYS[1]) ~= ARGV[1] then return 0 end "
EXTEND = IF_OWNER + "return redis.call('pexpire', KEYS[1], ARGV[2])"
FREE = IF_OWNER + "redis.call('publish', KEYS[1], '') return redis.call('del', KEYS[1])"


@dataclass
class Grant:
    name: str
    owner: str = field(default_factory=lambda: uuid.uuid4().hex)
    depth: int = 1
    stopped: threading.Event = field(default_factory=threading.Event)


class Correct:
    renews = True
    checks = False

    def __init__(self, setup: dict[str, Any]) -> None:
        self.lock: str = setup["lock"]
        self.lease_ms: int = setup["lease_ms"]
        self.redis: Any = Redis.from_url(setup["endpoints"][0], protocol=2)
        self.grants: dict[tuple[str, int], Grant] = {}

    def acquire(self, name: str, thread: int, deadline: float) -> bool:
        if held := self.grants.get((name, thread)):
            held.depth += 1
            return True
        grant = Grant(name)
        while not self.redis.set(name, grant.owner, nx=True, px=self.lease_ms):
            if (left := deadline - time.monotonic()) <= 0:
                return False
            self.wait(name, left)
        self.grants[name, thread] = grant
        threading.Thread(target=self.watch, args=(grant,), daemon=True).start()
        return True

    def wait(self, name: str, timeout: float) -> None:
        with self.redis.pubsub() as channel:
            channel.subscribe(name)
            channel.get_message(timeout=timeout)
            channel.get_message(timeout=min(timeout, (self.redis.pttl(name) + 3) / 1000))

    def watch(self, grant: Grant) -> None:
        while self.renews and not grant.stopped.wait(self.lease_ms / 3000):
            with contextlib.suppress(RedisError):
                self.redis.eval(EXTEND, 1, grant.name, grant.owner, self.lease_ms)

    def extend(self, grant: Grant, lease_ms: int) -> bool:
        return bool(self.redis.eval(EXTEND, 1, grant.name, grant.owner, lease_ms))

    def release(self, name: str, thread: int) -> bool:
        grant = self.grants[name, thread]
        grant.depth -= 1
        if grant.depth:
            return True
        self.grants.pop((name, thread)).stopped.set()
        return bool(self.redis.eval(FREE, 1, name, grant.owner))

    def check(self, grant: Grant) -> bool:
        return bool(self.redis.get(grant.name) == grant.owner.encode())

    def stop_renewals(self) -> None:
        for grant in list(self.grants.values()):
            grant.stopped.set()


class Manual(Correct):
    """Correct, and renews only on request."""

    renews = False


class BlindExtend(Manual):
    def extend(self, grant: Grant, lease_ms: int) -> bool:
        return bool(self.redis.pexpire(grant.name, lease_ms))


class ExtendRetakes(Manual):
    def extend(self, grant: Grant, lease_ms: int) -> bool:
        script = "redis.call('set', KEYS[1], ARGV[1], 'nx') " + EXTEND
        return bool(self.redis.eval(script, 1, grant.name, grant.owner, lease_ms))


class ExtendHidesRefusal(Manual):
    def extend(self, grant: Grant, lease_ms: int) -> bool:
        super().extend(grant, lease_ms)
        return True


class ExtendsInSeconds(Manual):
    def extend(self, grant: Grant, lease_ms: int) -> bool:
        return super().extend(grant, lease_ms // 1000)


class ExtendsLatestName(Manual):
    def extend(self, grant: Grant, lease_ms: int) -> bool:
        return super().extend(list(self.grants.values())[-1], lease_ms)


class ExtendStopsRenewal(Correct):
    def extend(self, grant: Grant, lease_ms: int) -> bool:
        grant.stopped.set()
        return super().extend(grant, lease_ms)


class KeepsNotes(Manual):
    """Correct, although every client writes and deletes keys beside the lock."""

    def wait(self, name: str, timeout: float) -> None:
        self.redis.set(name + ":waiter", os.getpid())
        super().wait(name, timeout)

    def extend(self, grant: Grant, lease_ms: int) -> bool:
        self.redis.incr(grant.name + ":extensions")
        return super().extend(grant, lease_ms)

    def release(self, name: str, thread: int) -> bool:
        is_freed = super().release(name, thread)
        self.redis.delete(name + ":waiter")
        return is_freed


class SharedOwner(Manual):
    """A release uses the owner of the latest grant to any thread."""

    def release(self, name: str, thread: int) -> bool:
        self.grants[name, thread].owner = [it for it in list(self.grants.values()) if it.name == name][-1].owner
        return super().release(name, thread)


class InnerReleaseStopsRenewal(Correct):
    def release(self, name: str, thread: int) -> bool:
        self.grants[name, thread].stopped.set()
        return super().release(name, thread)


class OneRenewalPerThread(Correct):
    def release(self, name: str, thread: int) -> bool:
        for (other, holder), grant in list(self.grants.items()):
            if other != name and holder == thread:
                grant.stopped.set()
        return super().release(name, thread)


class LossStopsEveryRenewal(Correct):
    def watch(self, grant: Grant) -> None:
        while not grant.stopped.wait(self.lease_ms / 3000):
            with contextlib.suppress(RedisError):
                if not self.extend(grant, self.lease_ms):
                    for other in list(self.grants.values()):
                        if other.name != grant.name and not grant.stopped.is_set():
                            other.stopped.set()


class ChecksAnyName(Correct):
    checks = True

    def check(self, grant: Grant) -> bool:
        return any(Correct.check(self, it) for it in list(self.grants.values()))


class QueueWithoutExpiry(Manual):
    """New clients give way to those that wait, even to dead ones."""

    def acquire(self, name: str, thread: int, deadline: float) -> bool:
        return not self.redis.scard(name + ":waiters") and super().acquire(name, thread, deadline)

    def wait(self, name: str, timeout: float) -> None:
        self.redis.sadd(name + ":waiters", os.getpid())
        super().wait(name, timeout)
        self.redis.srem(name + ":waiters", os.getpid())


class OneListener(Correct):
    """Only one thread of a process hears of a release, and does not pass that on."""

    listener = threading.Lock()

    def wait(self, name: str, timeout: float) -> None:
        if self.listener.locked():
            time.sleep(timeout)
        else:
            with self.listener:
                super().wait(name, timeout)


def respond(request: dict[str, Any], **fields: object) -> None:
    os.write(1, json.dumps({"id": request["id"], **fields}).encode() + b"\n")


def call(client: Correct, request: dict[str, Any]) -> None:
    name, thread, is_done = request.get("lock", client.lock), request.get("thread", 0), True
    try:
        if request["op"] == "acquire":
            is_done = client.acquire(name, thread, time.monotonic() + request["wait_ms"] / 1000)
        elif request["op"] == "extend":
            is_done = client.extend(client.grants[name, thread], request["lease_ms"])
        elif request["op"] == "check":
            is_done = client.check(client.grants[name, thread])
        elif request["op"] == "release":
            is_done = client.release(name, thread)
        respond(request, outcome="ok" if is_done else "fail")
    except RedisError as error:
        respond(request, outcome="info", error=str(error))


def main() -> None:
    kind: type[Correct] = globals()[sys.argv[1].title().replace("-", "")]
    threads: dict[int, ThreadPoolExecutor] = defaultdict(lambda: ThreadPoolExecutor(1))
    offers = dict.fromkeys(["extend", "threads", "reentrant", "names"], True) | {"check": kind.checks}
    client: Correct | None = None
    for request in map(json.loads, sys.stdin):
        if request["op"] == "setup":
            if client:
                client.stop_renewals()
            client = kind(request)
            respond(request, outcome="ok", protocol=1, library=f"{sys.argv[1]} 1.0", renews=kind.renews, **offers)
        elif client:
            threads[request.get("thread", 0)].submit(call, client, request)


if __name__ == "__main__":
    main()
