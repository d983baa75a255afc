"""Small jobs, broken and correct: `cases.py NAME`. `tests/checks/job/verdicts.rs` has their verdicts."""

from __future__ import annotations

import datetime
import hashlib
import json
import os
import random
import sys
import threading
import time
import uuid
from collections.abc import Iterator
from contextlib import contextmanager
from functools import cache
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any
from urllib.parse import urlsplit
from urllib.request import Request, urlopen

IS_MYSQL = os.environ["DATABASE_URL"].startswith("mysql")
OWNER = str(uuid.uuid4())


@cache
def keys() -> Any:  # noqa: ANN401
    import redis

    return redis.Redis.from_url(os.environ["REDIS_URL"])


@cache
def connection(name: str) -> Any:  # noqa: ANN401
    if IS_MYSQL:
        import pymysql

        url = urlsplit(os.environ["DATABASE_URL"])
        return pymysql.connect(
            host=url.hostname, port=url.port or 0, user=url.username, database=url.path[1:], autocommit=True
        )
    import psycopg

    return psycopg.connect(os.environ["DATABASE_URL"], autocommit=True)


def sql(statement: str, *values: object, on: str = "data") -> Any:  # noqa: ANN401
    """Returns the first value of a query, or else the row count."""
    cursor = connection(on).cursor()
    cursor.execute(statement, values or None)
    return (cursor.fetchone() or [None])[0] if cursor.description else cursor.rowcount


@contextmanager
def transaction() -> Iterator[None]:
    sql("BEGIN")
    yield
    sql("COMMIT")


def lock(name: str = "lock:1", seconds: int = 600) -> Any:  # noqa: ANN401
    return keys().lock(name, timeout=seconds, sleep=0.02)


def balance() -> int:
    return int(sql("SELECT balance FROM accounts WHERE id = 1"))


def debit(old: int | None = None) -> None:
    sql("UPDATE accounts SET balance = %s WHERE id = 1", (old or balance()) - 10)


def null_then_word() -> None:
    old = sql("SELECT devices FROM accounts WHERE id = 1")
    sql("UPDATE accounts SET devices = %s WHERE id = 1", None if old == "[]" else "NULL")


def checked_debit() -> bool:
    old = balance()
    return bool(sql("UPDATE accounts SET balance = %s WHERE id = 1 AND balance = %s", old - 10, old))


def call(body: object, headers: dict[str, str] | None = None) -> None:
    urlopen(Request(os.environ["PAYMENT_URL"] + "/calls", json.dumps(body).encode(), headers or {})).close()


def unlocked_list() -> None:
    devices = json.loads(sql("SELECT devices FROM accounts WHERE id = 1"))
    sql("UPDATE accounts SET devices = %s WHERE id = 1", json.dumps([*devices, OWNER]))


def transfer_from_snapshot() -> None:
    """In MySQL, the first read fixes the snapshot of the later ones."""
    with transaction():
        sql("SELECT count(*) FROM tasks")
        for account, amount in ((1, -10), (2, 10)):
            old = sql("SELECT balance FROM accounts WHERE id = %s", account)
            sql("UPDATE accounts SET balance = %s WHERE id = %s", old + amount, account)


def second_account() -> None:
    sql("INSERT INTO accounts (id, balance) VALUES (2, 0)")


def unlocked_charge() -> None:
    if sql("SELECT state FROM tasks WHERE id = 1") != "new":
        sys.exit("It is paid.")
    call({"task": 1})
    sql("UPDATE tasks SET state = 'done' WHERE id = 1")


def early_read() -> None:
    old = balance()
    with lock():
        debit(old)


def early_release() -> None:
    with transaction(), lock():
        debit()


def own_key() -> None:
    with lock(f"lock:{os.getpid()}"):
        debit()


def get_then_set() -> None:
    while keys().get("lock:1"):
        time.sleep(0.02)
    keys().set("lock:1", OWNER)
    debit()
    keys().delete("lock:1")


def ignored_timeout() -> None:
    held = lock()
    is_held = held.acquire(blocking_timeout=1)
    debit()
    if is_held:
        held.release()


def ignored_row_count() -> None:
    checked_debit()
    sql("INSERT INTO ledger (amount) VALUES (-10)")


def unfenced() -> None:
    with lock():
        debit()


def unfenced_script() -> None:
    with lock():
        keys().eval("return redis.call('set', KEYS[1], ARGV[1])", 1, "stock", int(keys().get("stock") or 0) + 5)


def lease_row() -> None:
    now = datetime.datetime.now()
    until = now + datetime.timedelta(minutes=10)
    if sql("UPDATE leases SET owner = %s, expires_at = %s WHERE expires_at < %s", f"pid {os.getpid()}", until, now):
        debit()
        sql("UPDATE leases SET expires_at = %s", now - datetime.timedelta(seconds=1))


def heartbeat() -> None:
    """The lease is never released, and its length is only in the code."""
    now = datetime.datetime.now()
    if sql("UPDATE leases SET expires_at = %s WHERE expires_at < %s", now, now - datetime.timedelta(minutes=1)):
        debit()


def other_connection() -> None:
    sql("SELECT GET_LOCK('a', -1)" if IS_MYSQL else "SELECT pg_advisory_lock(1)", on="lock")
    debit()


def later_update() -> None:
    """Only the first run is atomic."""
    if not sql("INSERT INTO tasks VALUES (9, '1') ON CONFLICT DO NOTHING"):
        sql("UPDATE tasks SET state = %s WHERE id = 9", str(int(sql("SELECT state FROM tasks WHERE id = 9")) + 5))


def unkeyed_call() -> None:
    with lock():
        if sql("SELECT state FROM tasks WHERE id = 1") == "new":
            call({"task": 1})
            sql("UPDATE tasks SET state = 'done' WHERE id = 1")


def extension() -> None:
    """Only the time shows the lost update."""
    keys().set("paid_until", int(max(float(keys().get("paid_until") or 0), time.time())) + 900)
    keys().incrby("charged", 5)


def amount_among_ids() -> None:
    keys().set("stock", int(keys().get("stock") or 7_320_000) - 10)


def slot() -> None:
    """Only the time shows that both have booked the same slot."""
    start = datetime.datetime.combine(datetime.date.today(), datetime.time()) + datetime.timedelta(days=2)
    keys().rpush("slots", str(start + datetime.timedelta(minutes=10 * keys().llen("slots"))))


def hash_chain() -> None:
    keys().rpush("chain", hashlib.sha256(keys().lindex("chain", -1) or b"").hexdigest())


def old_claim() -> None:
    """A claim goes stale after one day."""
    now = datetime.datetime.now()
    if sql("UPDATE leases SET owner = 'me', expires_at = %s WHERE expires_at < %s", now, now - datetime.timedelta(1)):
        debit()
        sql("UPDATE leases SET owner = NULL, expires_at = '2000-01-01'")


def double_spend() -> None:
    """Both write the balance that one alone leaves, so only their exit codes show the race."""
    keys().incr("requests")
    old = balance()
    if old < 600:
        sys.exit("The balance is too low.")
    sql("UPDATE accounts SET balance = %s WHERE id = 1", old - 600)


def book() -> None:
    """The second booking replaces the first, as if that one had found the seat taken."""
    if not keys().get("seat"):
        keys().set("seat", sys.argv[2])


def unreleased() -> None:
    if keys().set("lock:1", OWNER, nx=True, ex=20):
        debit()


def countdown() -> None:
    keys().set("stock", int(keys().get("stock") or 100) - 10)


def drawn_id() -> None:
    if not keys().hget("users", "bob"):
        keys().hsetnx("users", "bob", keys().incr("next_id"))


def logged_skip() -> None:
    with transaction():
        is_held = sql("SELECT pg_try_advisory_xact_lock(1)")
        if is_held:
            debit()
        sql("INSERT INTO ledger (amount, note) VALUES (0, %s)", "done" if is_held else "skipped")


def counted_attempts() -> None:
    attempts = 1
    while not checked_debit():
        attempts += 1
    sql("INSERT INTO ledger (amount) VALUES (%s)", attempts)


def unread_date() -> None:
    if keys().set("lock:1", time.ctime(), nx=True):
        debit()
        keys().delete("lock:1")


def batch() -> None:
    """Both may take the same task, which leaves the next one to the next run."""
    task = sql("SELECT min(id) FROM tasks WHERE state = 'new'")
    call({"task": task}, {"Idempotency-Key": f"task-{task}"})
    sql("UPDATE tasks SET state = 'done' WHERE id = %s", task)


def reused_code() -> None:
    """The loser's write changes nothing, and it still reports success."""
    if keys().sismember("used", "code"):
        sys.exit("The code has been used.")
    keys().sadd("used", "code")


def late_debit() -> None:
    sql("INSERT INTO ledger (amount) VALUES (-10)")
    threading.Timer(0.5, debit).start()


REMEMBERED: list[int] = []


def cached_debit() -> None:
    """A service reads the balance only once."""
    REMEMBERED.append((REMEMBERED[-1] if REMEMBERED else balance()) - 10)
    sql("UPDATE accounts SET balance = %s WHERE id = 1", REMEMBERED[-1])
    sql("INSERT INTO ledger (amount) VALUES (-10)")


def random_entry() -> None:
    sql("UPDATE accounts SET balance = balance - 10 WHERE id = 1")
    sql("INSERT INTO ledger (amount) VALUES (%s)", random.randrange(10**6))


def keyed_call() -> None:
    """A repeated run is refused, but two at once may both succeed."""
    if sql("SELECT state FROM tasks WHERE id = 1") != "new":
        sys.exit("The task is done.")
    call({"task": 1}, {"Idempotency-Key": "task-1"})
    sql("UPDATE tasks SET state = 'done' WHERE id = 1")


def row_lock() -> None:
    with transaction():
        debit(sql("SELECT balance FROM accounts WHERE id = 1 FOR UPDATE"))


def row_lock_before_lease() -> None:
    sql("BEGIN")
    old = sql("SELECT balance FROM accounts WHERE id = 1 FOR UPDATE")
    with lock():
        debit(old)
        sql("COMMIT")


def timed_row_lock_before_lease() -> None:
    """One long pause ends both the session and the lease."""
    sql("BEGIN")
    sql("SET LOCAL idle_in_transaction_session_timeout = '30s'")
    sql("SELECT balance FROM accounts WHERE id = 1 FOR UPDATE")
    with lock():
        keys().set("total", int(keys().get("total") or 0) + 10)
        sql("COMMIT")


def gaps_in_ids() -> None:
    """A rollback uses up an ID, which the job copies into a text."""
    while True:
        sql("BEGIN")
        entry = sql("INSERT INTO ledger (amount) VALUES (-10) RETURNING id")
        sql("UPDATE ledger SET note = %s WHERE id = %s", f"entry {entry} at {time.time()}", entry)
        is_applied = checked_debit()
        sql("COMMIT" if is_applied else "ROLLBACK")
        if is_applied:
            return


def deadline_at_a_step() -> None:
    """After the rival's wait, the first deadline lies in an earlier step of five minutes."""
    with transaction():
        sql("SELECT pg_advisory_xact_lock(1)")
        sql("INSERT INTO ledger (amount, note) VALUES (-10, %s)", str(time.time() + 491.8))
        sql("UPDATE accounts SET balance = balance - 10")


def marker() -> None:
    with lock(seconds=30):
        if keys().set("reminded", time.time(), nx=True, ex=86400):
            call({"at": int(time.time())})


def session_timer() -> None:
    with transaction():
        sql("SET LOCAL idle_in_transaction_session_timeout = '2s'")
        with lock(seconds=30):
            debit()
            sql("COMMIT")


def next_task() -> None:
    """The loser of a claim leaves the next task to the next run."""
    task = sql("SELECT min(id) FROM tasks WHERE state = 'new'")
    if sql("UPDATE tasks SET state = 'taken' WHERE id = %s AND state = 'new'", task):
        call({"task": task})


def shared_queue() -> None:
    """Two at once divide the tasks and both succeed, although a second serial run fails."""
    task, count = "SELECT id FROM tasks WHERE state = 'new' ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED", 0
    while sql(f"UPDATE tasks SET state = 'done' WHERE id = ({task})"):
        sql("UPDATE accounts SET balance = balance - 10 WHERE id = 1")
        count += 1
    sys.exit(0 if count else "There is no task.")


def partial_booking() -> None:
    """Needs every task, but ignores that its rival has taken some."""
    if sql("SELECT state FROM tasks WHERE id = 3") != "new":
        sys.exit("The tasks are taken.")
    for task in (1, 2, 3):
        sql("UPDATE tasks SET state = 'taken' WHERE id = %s AND state = 'new'", task)


def saved_refusal() -> None:
    """A double spend with as many writes as a serial run, because a refused run also saves the row."""
    old = balance()
    sql("UPDATE accounts SET balance = %s WHERE id = 1", old - 600 if old >= 600 else old)
    sys.exit(0 if old >= 600 else "The balance is too low.")


def stale_batch() -> None:
    """Checks the row count of each claim, but has read the balance before it."""
    for task in (1, 2):
        old = balance()
        if sql("UPDATE tasks SET state = 'done' WHERE id = %s AND state = 'new'", task):
            debit(old)


def mailed_secret() -> None:
    """The first secret is mailed, and the second is stored."""
    if not keys().exists("secret"):
        keys().set("secret", OWNER)
        call({"secret": OWNER}, {"Idempotency-Key": "welcome"})


def mailed_code() -> None:
    """As `mailed_secret`, but with a short code, and a second run is refused."""
    if sql("SELECT state FROM tasks WHERE id = 1") != "new":
        sys.exit("A code has been sent.")
    code = str(random.randrange(10**5, 10**6))
    call({"code": code}, {"Idempotency-Key": "login"})
    sql("UPDATE tasks SET state = %s WHERE id = 1", code)


def outbox() -> None:
    """Sends each message at least once."""
    sql("SELECT pg_advisory_lock(1)", on="lock")
    if sql("SELECT state FROM tasks WHERE id = 1") == "new":
        call({"task": 1})
        sql("UPDATE tasks SET state = 'done' WHERE id = 1")


def limited_claim() -> None:
    """A correct claim behind a rate limiter, whose two rows either instance may create."""
    for name in ("window", "hits"):
        sql("INSERT INTO counters VALUES (%s, 0) ON CONFLICT DO NOTHING", name)
    sql("UPDATE counters SET hits = hits + 1 WHERE name = 'hits'")
    if not sql("UPDATE tasks SET state = %s WHERE id = 1 AND state = 'new'", sys.argv[2]):
        sys.exit("The task is taken.")


def traced_call() -> None:
    """The bodies of its calls differ only in a value that is not stored."""
    if not keys().exists("sent"):
        call({"trace": OWNER}, {"Idempotency-Key": "welcome"})
        keys().set("sent", "yes")


def crossed_locks() -> None:
    """Takes the locks that its arguments name, each on a connection of its own, or `key` in Redis."""
    for name in sys.argv[2:]:
        if name == "key":
            while not keys().set("lock", OWNER, nx=True, ex=600):
                time.sleep(0.05)
        else:
            sql("SELECT GET_LOCK(%s, -1)" if IS_MYSQL else "SELECT pg_advisory_lock(%s)", name, on=name)
    sql("UPDATE accounts SET balance = balance - 10 WHERE id = 1")
    if "key" in sys.argv:
        keys().delete("lock")


def long_loop() -> None:
    for _ in range(150):
        sql("UPDATE accounts SET balance = balance - 2 WHERE id = 1")


def migration() -> None:
    with transaction():
        sql("SELECT pg_advisory_xact_lock(1)")
        sql("CREATE TABLE IF NOT EXISTS versions (number integer)")
        if not sql("SELECT count(*) FROM versions"):
            sql("ALTER TABLE accounts ADD COLUMN currency text DEFAULT 'EUR'")
            sql("INSERT INTO versions VALUES (1)")


def token() -> None:
    with lock():
        number = keys().incr("tokens")
        old = sql("UPDATE accounts SET fence = %s WHERE id = 1 AND fence < %s RETURNING balance", number, number)
        if not old or not sql("UPDATE accounts SET balance = %s WHERE id = 1 AND fence = %s", old - 10, number):
            sys.exit("The token is stale.")


def random_amount() -> None:
    sql("INSERT INTO ledger (amount) VALUES (%s)", random.randrange(10**6))


def only_locks() -> None:
    with lock():
        balance()


def host_lock() -> None:
    import fcntl

    with open(__file__) as file:
        fcntl.flock(file, fcntl.LOCK_EX)
        debit()


def service() -> None:
    class Handler(BaseHTTPRequestHandler):
        def do_POST(self) -> None:
            globals()[self.path[1:]]()
            self.send_response(204)
            self.end_headers()

    ThreadingHTTPServer(("127.0.0.1", int(os.environ["PORT"])), Handler).serve_forever()


globals()[sys.argv[1]]()
