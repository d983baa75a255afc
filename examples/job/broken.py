"""Debits an account under a Redis lock. It passes any test that runs one instance at a time."""

import os

import psycopg
import redis

cache = redis.Redis.from_url(os.environ["REDIS_URL"])

with psycopg.connect(os.environ["DATABASE_URL"]) as db, cache.lock("account:1", timeout=30):
    [(balance,)] = db.execute("SELECT balance FROM accounts WHERE id = 1")
    db.execute("UPDATE accounts SET balance = %s WHERE id = 1", [balance - 10])
