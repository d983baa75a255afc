"""Debits an account. The Redis lock keeps conflicts rare, and the version check keeps them harmless."""

import os
import sys

import psycopg
import redis

cache = redis.Redis.from_url(os.environ["REDIS_URL"])

with cache.lock("account:1", timeout=30), psycopg.connect(os.environ["DATABASE_URL"]) as db:
    [(balance, version)] = db.execute("SELECT balance, version FROM accounts WHERE id = 1")
    update = db.execute(
        "UPDATE accounts SET balance = %s, version = version + 1 WHERE id = 1 AND version = %s",
        [balance - 10, version],
    )
    if update.rowcount == 0:
        sys.exit("The account has changed. Run the job again.")
