"""A careful Redis lock that renews, and variants with one planted defect each: `python3 planted.py NAME`."""

from __future__ import annotations

import contextlib
import json
import sys
import threading
import time
import uuid
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

from redis import ConnectionError, Redis, RedisError, ResponseError, WatchError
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
    # The request timeout, and the longest time that a grant may take, as shares of the lease.
    timeout_share = 0.25
    late_share = 0.5

    def __init__(self, setup: dict[str, Any]) -> None:
        self.key: str = setup["lock"]
        self.lease_ms: int = setup["lease_ms"]
        self.lease = self.lease_ms / 1000
        self.retry: float = setup["retry_ms"] / 1000
        self.servers: list[Any] = [self.connect(url) for url in setup["endpoints"]]
        self.redis = self.servers[0]
        self.owner = uuid.uuid4().hex
        self.token: int | None = None
        self.deadline = 0.0
        self.stopped = threading.Event()

    def connect(self, endpoint: str) -> Redis:
        url = urlsplit(endpoint)
        return Redis(
            str(url.hostname),
            url.port or 0,
            socket_timeout=self.lease * self.timeout_share,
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
            if self.take() and time.monotonic() < sent + self.lease * self.late_share:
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


class MergedInTrace(Correct):
    """Takes an error of its second request for a grant. Both arrive in one piece only in the first acquire of all."""

    def take(self) -> bool:
        traced = Path("traced")
        if not traced.exists():
            traced.touch()
            pipeline = self.redis.pipeline(transaction=False).exists(self.key)
            return bool(pipeline.eval(TAKE, 1, self.key, self.owner, self.lease_ms).execute()[1])
        if self.redis.exists(self.key):
            return False
        try:
            return super().take()
        except RedisError:
            return True


class CountsCalls(Correct):
    """Correct. Its counter is no part of the lock."""

    def take(self) -> bool:
        self.redis.incr(self.key + ":calls")
        return super().take()

    def free(self, owner: str) -> bool:
        self.redis.incr(self.key + ":calls")
        return super().free(owner)


class CountsAndDeletes(CountsCalls, PlainDel):
    """The counter must not hide the defect."""


class LateWatch(Correct):
    """A stalled link ends its release with a timeout, so only a pause shows the defect."""

    def free(self, owner: str) -> bool:
        if self.redis.get(self.key) != owner:
            return False
        with self.redis.pipeline() as transaction:
            transaction.watch(self.key)
            transaction.multi()
            return bool(transaction.delete(self.key).execute())


class PipedExpire(Correct):
    def take(self) -> bool:
        pipeline = self.redis.pipeline(transaction=False).setnx(self.key, self.owner).pexpire(self.key, self.lease_ms)
        return not self.redis.exists(self.key) and bool(pipeline.execute()[0])


class SilentDel(Correct):
    def free(self, owner: str) -> bool:
        connection = self.redis.connection_pool.get_connection()
        connection.send_packed_command(connection.pack_commands([("CLIENT", "REPLY", "SKIP"), ("DEL", self.key)]))
        self.redis.connection_pool.release(connection)
        return True


class OnlyReads(Correct):
    """Correct, and does not renew."""

    def renew(self, owner: str) -> bool:
        return bool(self.redis.eval(IF_OWNER + "return 1", 1, self.key, owner))


class ReadsOften(OnlyReads):
    """Correct. Its reads go on, and fail, once the lease has ended."""

    def __init__(self, setup: dict[str, Any]) -> None:
        super().__init__({**setup, "retry_ms": setup["lease_ms"] * 0.3})

    def watch(self, owner: str, stopped: threading.Event) -> None:
        while not stopped.wait(self.lease / 15):
            with contextlib.suppress(RedisError):
                self.renew(owner)


class NotesProgress(OnlyReads):
    """Correct, and does not renew. Its acquire, its background thread and its release all write a status."""

    def note(self) -> None:
        self.redis.set(self.key + ":status", time.time())

    def take(self) -> bool:
        self.note()
        return super().take()

    def renew(self, owner: str) -> bool:
        self.note()
        return super().renew(owner)

    def free(self, owner: str) -> bool:
        self.note()
        return super().free(owner)


class SameDeadline(Correct):
    def renew(self, owner: str) -> bool:
        script = IF_OWNER + "return redis.call('pexpire', KEYS[1], redis.call('pttl', KEYS[1]))"
        return bool(self.redis.eval(script, 1, self.key, owner))


class RenewsOnce(Correct):
    def watch(self, owner: str, stopped: threading.Event) -> None:
        if not stopped.wait(self.lease * 0.7):
            with contextlib.suppress(RedisError):
                self.renew(owner)


class RenewalAdds(Correct):
    def renew(self, owner: str) -> bool:
        script = IF_OWNER + "return redis.call('pexpire', KEYS[1], redis.call('pttl', KEYS[1]) + ARGV[2])"
        return bool(self.redis.eval(script, 1, self.key, owner, self.lease_ms))


class RenewsAsStranger(Correct):
    """Its renewal stops at the owner check, and so cannot be told from a read."""

    def renew(self, owner: str) -> bool:
        return super().renew(owner.upper())


class RenewalOutlivesRelease(Correct):
    """A renewal that is in flight during the release schedules the next one, which revives the lock."""

    def take(self) -> bool:
        script = TAKE.replace("return 1", "redis.call('set', KEYS[1] .. ':last', ARGV[1]) return 1")
        return bool(self.redis.eval(script, 1, self.key, self.owner, self.lease_ms))

    def renew(self, owner: str) -> bool:
        script = "if redis.call('get', KEYS[1] .. ':last') ~= ARGV[1] then return 0 end " + TAKE
        stopped = self.stopped
        is_held = bool(self.redis.eval(script, 1, self.key, owner, self.lease_ms))
        stopped.clear()
        return is_held


class NoRelease(Correct):
    def free(self, owner: str) -> bool:
        return True


class ReleaseRaises(Correct):
    def free(self, owner: str) -> bool:
        return bool(self.redis.eval("not lua", 0))


class Transactional(Correct):
    """Correct, over RESP3, with a transaction in place of a script and a token from the same step as the grant."""

    protocol = 3

    def take(self) -> bool:
        with self.redis.pipeline() as transaction:
            transaction.set(self.key, self.owner, nx=True, px=self.lease_ms).incr(self.key + ":token")
            is_granted, self.token = transaction.execute()
        return bool(is_granted)

    def free(self, owner: str) -> bool:
        with self.redis.pipeline() as transaction:
            transaction.watch(self.key)
            if transaction.get(self.key) != owner:
                return False
            transaction.multi()
            try:
                return bool(transaction.delete(self.key).execute())
            except WatchError:
                return False


class Semaphore(Correct):
    """Correct, although waiters write to the holder's key."""

    ENTER = """
    local now = redis.call('time')
    now = now[1] * 1000 + now[2] / 1000
    redis.call('zremrangebyscore', KEYS[1], '-inf', now)
    if ARGV[3] == 'renew' and not redis.call('zscore', KEYS[1], ARGV[1]) then return 0 end
    redis.call('zadd', KEYS[1], now + ARGV[2], ARGV[1])
    return redis.call('zcard', KEYS[1])
    """

    def take(self) -> bool:
        if self.redis.eval(self.ENTER, 1, self.key, self.owner, self.lease_ms, "take") == 1:
            return True
        self.redis.zrem(self.key, self.owner)
        return False

    def renew(self, owner: str) -> bool:
        return bool(self.redis.eval(self.ENTER, 1, self.key, owner, self.lease_ms, "renew"))

    def free(self, owner: str) -> bool:
        return bool(self.redis.zrem(self.key, owner))


class Redlock(Correct):
    workers = 5

    def quorum(self, responses: int) -> int:
        return len(self.servers) // 2 + 1

    def votes(self, script: str, owner: str) -> list[int]:
        def ask(index: int) -> int | None:
            try:
                return int(self.servers[index].eval(script, 1, self.key, owner, self.lease_ms, self.token or 0))
            except RedisError:
                return None

        with ThreadPoolExecutor(self.workers) as pool:
            votes = [vote for vote in pool.map(ask, range(len(self.servers))) if vote is not None]
        if not votes:
            raise ConnectionError("no server responds")
        return votes

    def vote(self, script: str, owner: str) -> bool:
        votes = self.votes(script, owner)
        return sum(votes) >= self.quorum(len(votes))

    def take(self) -> bool:
        if self.vote(TAKE, self.owner):
            return True
        self.vote(FREE, self.owner)
        return False

    def renew(self, owner: str) -> bool:
        return self.vote(RENEW, owner)

    def free(self, owner: str) -> bool:
        return self.vote(FREE, owner)


class QuorumOfResponses(Redlock):
    def quorum(self, responses: int) -> int:
        return responses // 2 + 1


class RenewsOnMinority(Redlock):
    def renew(self, owner: str) -> bool:
        return self.votes(RENEW, owner).count(1) > 0


class SequentialRedlock(Redlock):
    """Correct, and still has requests to send when its first one is held."""

    workers = 1
    timeout_share = 0.1


class MaxTokenRedlock(Redlock):
    """Takes the highest of the servers' counters, which the next majority may lack."""

    def take(self) -> bool:
        counts = self.votes(TAKE.replace("return 1", "return redis.call('incr', KEYS[1] .. ':token')"), self.owner)
        self.token = max(counts)
        if sum(map(bool, counts)) >= self.quorum(len(counts)) and self.store_token():
            return True
        self.vote(FREE, self.owner)
        return False

    def store_token(self) -> bool:
        return True


class StoredTokenRedlock(MaxTokenRedlock):
    """Correct, because a majority has the token before the grant counts."""

    def store_token(self) -> bool:
        return self.vote(IF_OWNER + "redis.call('set', KEYS[1] .. ':token', ARGV[3]) return 1", self.owner)


class NeedsEveryServer(Redlock):
    def quorum(self, responses: int) -> int:
        return len(self.servers)


class ErrorIsGrant(Correct):
    def take(self) -> bool:
        try:
            return super().take()
        except RedisError:
            return True


class ReentersAfterError(Correct):
    timeout_share = 100
    is_held = False

    def acquire(self, wait: float) -> bool:
        self.is_held = self.is_held or super().acquire(wait)
        return self.is_held

    def release(self) -> bool:
        is_freed = super().release()
        self.is_held = False
        return is_freed


class ExistsSet(Correct):
    def take(self) -> bool:
        return not self.redis.exists(self.key) and bool(self.redis.set(self.key, self.owner, px=self.lease_ms))


class DelAfterError(Correct):
    """Has no timeout, so only a reset connection reaches its clean-up."""

    timeout_share = 100

    def take(self) -> bool:
        try:
            return super().take()
        except RedisError:
            self.redis.delete(self.key)
            raise


class BreaksStaleLock(Correct):
    """Keeps the deadline in the value, and deletes an expired lock without comparing it."""

    def take(self) -> bool:
        value = self.redis.get(self.key)
        if value and float(value) < time.time():
            self.redis.delete(self.key)
        self.owner = str(time.time() + self.lease)
        return bool(self.redis.setnx(self.key, self.owner))

    def watch(self, owner: str, stopped: threading.Event) -> None:
        pass


class GetPexpire(Correct):
    def renew(self, owner: str) -> bool:
        return bool(self.redis.get(self.key) == owner and self.redis.pexpire(self.key, self.lease_ms))


class RenewalRetakes(Correct):
    def renew(self, owner: str) -> bool:
        return bool(self.redis.eval(TAKE, 1, self.key, owner, self.lease_ms))


class IgnoresRefusal(Correct):
    def renew(self, owner: str) -> bool:
        super().renew(owner)
        return True


class LateToken(Correct):
    timeout_share = 100
    late_share = 100

    def take(self) -> bool:
        is_granted = super().take()
        self.token = self.redis.incr(self.key + ":token") if is_granted else None
        return is_granted


class ExpiringCounter(Correct):
    def take(self) -> bool:
        count = "local token = redis.call('incr', KEYS[2]) redis.call('expire', KEYS[2], 3600) return token"
        keys = [self.key, self.key + ":token"]
        self.token = self.redis.eval(TAKE.replace("return 1", count), 2, *keys, self.owner, self.lease_ms)
        return bool(self.token)


class WaiterExtends(Correct):
    def take(self) -> bool:
        script = "local won = redis.call('setnx', KEYS[1], ARGV[1]) redis.call('pexpire', KEYS[1], ARGV[2]) return won"
        return bool(self.redis.eval(script, 1, self.key, self.owner, self.lease_ms))


class StopsRenewalLast(Correct):
    def release(self) -> bool:
        owner, self.owner, self.deadline = self.owner, uuid.uuid4().hex, 0
        is_freed = self.free(owner)
        self.stopped.set()
        return is_freed


class Resends(Correct):
    """Correct. Its driver hides every lost request, so only an error response makes a call fail."""

    timeout_share = 100

    def connect(self, endpoint: str) -> Redis:
        client = super().connect(endpoint)
        client.set_retry(Retry(NoBackoff(), 3))
        return client


class ResendsAndStopsRenewalLast(Resends, StopsRenewalLast):
    pass


class ResendsAndFailsOpen(Resends, ErrorIsGrant):
    pass


class ExitsAtErrorResponse(Correct):
    def take(self) -> bool:
        try:
            return super().take()
        except ResponseError as error:
            sys.exit(str(error))


class BusyAfterLoss(Correct):
    is_busy = False

    def take(self) -> bool:
        if self.is_busy:
            return False
        self.is_busy = super().take()
        return self.is_busy

    def free(self, owner: str) -> bool:
        self.is_busy = not super().free(owner)
        return not self.is_busy


class RegistersOnce(Correct):
    """Relies on a key that it writes only at start-up."""

    def __init__(self, setup: dict[str, Any]) -> None:
        super().__init__(setup)
        self.registration = f"client:{self.owner}"
        self.redis.set(self.registration, 1)

    def take(self) -> bool:
        script = "if redis.call('exists', KEYS[2]) == 0 then return 0 end " + TAKE
        return bool(self.redis.eval(script, 2, self.key, self.registration, self.owner, self.lease_ms))


class BusyAndRegistersOnce(BusyAfterLoss, RegistersOnce):
    """Has both defects, and the first could hide the second."""


class LoadsScriptOnce(Correct):
    digest = None

    def free(self, owner: str) -> bool:
        self.digest = self.digest or self.redis.script_load(FREE)
        try:
            return bool(self.redis.evalsha(self.digest, 1, self.key, owner))
        except ConnectionError:
            self.digest = None
            raise


class Careless(Correct):
    """Has the weaknesses of most libraries, and no defect."""

    timeout_share = 100
    late_share = 100

    def check(self) -> bool:
        return self.deadline > 0

    def renew(self, owner: str) -> bool:
        try:
            return super().renew(owner)
        except RedisError:
            return False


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
