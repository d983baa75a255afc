"""A careful Redis lock that renews, and variants with one planted defect each: `python3 planted.py NAME`."""

from __future__ import annotations

import json
import sys
import threading
import time
import uuid
from typing import Any
from urllib.parse import urlsplit

from redis import Redis, RedisError
from redis.backoff import NoBackoff
from redis.retry import Retry

IF_OWNER = "if redis.call('get', KEYS[1]) ~= ARGV[1] then return 0 end "
TAKE = """
local owner = redis.call('get', KEYS[1])
if owner and owner ~= ARGV[1] then return 0 end
redis.call('set', KEYS[1], ARGV[1], 'px', ARGV[2])
return 1
"""
RENEW = IF_OWNER + "return redis.call('pexpire', KEYS[1], ARGV[2])"
FREE = IF_OWNER + "return redis.call('del', KEYS[1])"


class Correct:
    protocol = 2

    def __init__(self, setup: dict[str, Any]) -> None:
        self.key: str = setup["lock"]
        self.lease_ms: int = setup["lease_ms"]
        self.lease = self.lease_ms / 1000
        self.retry: float = setup["retry_ms"] / 1000
        self.servers = [self.connect(url) for url in setup["endpoints"]]
        self.redis = self.servers[0]
        self.owner = uuid.uuid4().hex
        self.token: int | None = None
        self.deadline = 0.0
        self.stopped = threading.Event()

    def connect(self, endpoint: str) -> Any:
        url = urlsplit(endpoint)
        return Redis(
            str(url.hostname),
            url.port or 0,
            socket_timeout=self.lease / 4,
            decode_responses=True,
            retry=Retry(NoBackoff(), 0),
            protocol=self.protocol,
        )

    def take(self) -> bool:
        return bool(self.redis.eval(TAKE, 1, self.key, self.owner, self.lease_ms))

    def renew(self, owner: str) -> bool:
        return bool(self.redis.eval(RENEW, 1, self.key, owner, self.lease_ms))

    def free(self, owner: str) -> bool:
        return bool(self.redis.eval(FREE, 1, self.key, owner))

    def check(self) -> bool:
        return time.monotonic() < self.deadline

    def acquire(self, wait: float) -> bool:
        end = time.monotonic() + wait
        while True:
            sent = time.monotonic()
            if self.take() and time.monotonic() < sent + self.lease / 2:
                self.deadline, self.stopped = sent + self.lease, threading.Event()
                threading.Thread(target=self.watch, args=(self.owner, self.stopped), daemon=True).start()
                return True
            if time.monotonic() > end:
                return False
            time.sleep(self.retry)

    def watch(self, owner: str, stopped: threading.Event) -> None:
        while not stopped.wait(self.lease / 3):
            sent = time.monotonic()
            try:
                is_held = self.renew(owner)
            except RedisError:
                continue
            if not stopped.is_set():
                self.deadline = sent + self.lease if is_held else 0
            if not is_held:
                return

    def release(self) -> bool:
        self.stopped.set()
        owner, self.owner, self.deadline = self.owner, uuid.uuid4().hex, 0
        return self.free(owner)


class PlainDel(Correct):
    def free(self, owner: str) -> bool:
        return bool(self.redis.delete(self.key))


class GetDel(Correct):
    def free(self, owner: str) -> bool:
        return bool(self.redis.get(self.key) == owner and self.redis.delete(self.key))


class SetnxExpire(Correct):
    def take(self) -> bool:
        return bool(self.redis.setnx(self.key, self.owner) and self.redis.pexpire(self.key, self.lease_ms))


class OwnKey(Correct):
    def take(self) -> bool:
        try:
            return bool(self.redis.set(self.key, self.owner, nx=True, px=self.lease_ms))
        except RedisError:
            return bool(self.redis.set(self.key, self.owner, nx=True, px=self.lease_ms))


class NoRelease(Correct):
    def free(self, owner: str) -> bool:
        return True


class ReleaseRaises(Correct):
    def free(self, owner: str) -> bool:
        return bool(self.redis.eval("not lua", 0))


def variants(base: type[Correct]) -> list[type[Correct]]:
    return [base, *(variant for child in base.__subclasses__() for variant in variants(child))]


def main() -> None:
    name = sys.argv[1]
    kind = {variant.__name__.lower(): variant for variant in variants(Correct)}[name.replace("-", "")]
    lock: Correct | None = None
    for line in sys.stdin:
        request = json.loads(line)
        response: dict[str, object] = {"id": request["id"], "outcome": "ok"}
        try:
            if request["op"] == "setup":
                if lock:
                    lock.stopped.set()
                lock = kind(request)
                response.update(protocol=1, library=f"{name} 1.0", check=True)
            elif lock and request["op"] == "acquire":
                is_granted = lock.acquire(request["wait_ms"] / 1000)
                response.update({"token": lock.token} if is_granted else {"outcome": "fail"})
            elif lock and request["op"] in ("check", "release") and not getattr(lock, request["op"])():
                response.update(outcome="fail")
        except RedisError as error:
            response.update(outcome="info", error=str(error))
        print(json.dumps(response), flush=True)


if __name__ == "__main__":
    main()
