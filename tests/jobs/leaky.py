"""Loses an update without a lock, and puts a secret wherever a report could quote one."""

import json
import os
import sys
import urllib.request

import psycopg
import redis

with open(".env") as file:
    from_file = file.read().strip().split("=")[1]
inherited = os.environ["MAIL_PASSWORD"]
if "--crash" in sys.argv:
    sys.exit(f"cannot log in with {inherited} or {from_file} at amqp://app:planted-Url5Wq2@queue")

cache = redis.Redis.from_url(os.environ["REDIS_URL"])
with psycopg.connect(os.environ["DATABASE_URL"], autocommit=True) as db:
    [(balance, stored)] = db.execute("SELECT balance, api_key FROM wallets WHERE id = 1")
    cache.set("sender:7", f"{inherited} {from_file} {stored} {sys.argv[2]}")
    cache.hset("session:7", "access_token", "planted-Hash8Lp")
    db.execute("INSERT INTO logins (password) VALUES (%s)", ["planted-Row4Tn9"])
    db.execute("SELECT FROM logins WHERE password::text = %s", ["it's-planted-Sql0Dz"])
    body = json.dumps({"order_id": "ord_81Xk2", "client_secret": "planted-Json3Vb"}).encode()
    headers = {"Idempotency-Key": "idem-5Zq71"}
    urllib.request.urlopen(urllib.request.Request(os.environ["PAY_URL"] + "/pay?key=planted-Qry6Hd1", body, headers))
    db.execute("UPDATE wallets SET balance = %s WHERE id = 1", [balance - 10])
