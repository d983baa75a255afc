"""Fencepost's recipes as jobs: `recipe_job.py STORAGE RECIPE [setup | STEP]`, where STEP is left out.

The job executes the files in `reports/recipes`, under a Redis lock unless the recipe has its own.
"""

from __future__ import annotations

import importlib
import os
import re
import sys
import uuid
from contextlib import nullcontext
from pathlib import Path
from typing import Any

import redis

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "recipes"))
client: Any = importlib.import_module("recipe_client")

# The edits that leave a step out of the recipes' code. Without `read-token`, only the write checks the token.
EDITS = {
    "version-check": [(r" AND version = :version", ""), (r"~= ARGV\[1\] then", "== 'never' then")],
    "version-increment": [(r", version = version \+ 1", ""), (r"redis.call\('HINCRBY', KEYS\[1\], 'version'.*", "")],
    "write-token": [
        (r" AND \(token, attempt\) = \(:token, :attempt\)| AND token = :token AND attempt = :attempt", ""),
        (r"seen\[1\] ~= ARGV\[1\] or .* then", "false then"),
    ],
    "read-token": [
        (r"SET token = :token, attempt = :attempt", "SET attempt = attempt"),
        (r"SET balance = :balance", "SET balance = :balance, token = :token"),
        (r"\(token, attempt\) = \(:token, :attempt\)", "token <= :token"),
    ],
    "lock": [(r"(?<=account) FOR UPDATE|(?<=BINARY\)) FOR UPDATE", ""), ("pg_advisory_xact_lock", "abs")],
    "key": [(r'headers=\{"Idempotency-Key": key\}, ', "")],
}

cache = redis.Redis.from_url(os.environ["REDIS_URL"])
storage, recipe, step = [*sys.argv[1:], ""][:3]
read_file = client.source


def source(name: str) -> str:
    text: str = read_file(name)
    for pattern, replacement in EDITS.get(step, []):
        text = re.sub(pattern, replacement, text)
    return text


def connect() -> Any:  # noqa: ANN401
    client.source = source
    store = getattr(importlib.import_module(f"{storage}_store"), storage.title())
    return store(recipe, os.environ["REDIS_URL" if storage == "redis" else "DATABASE_URL"])


def debit() -> None:
    """Applies a new debit. A rejected one fails, so that the caller tries again."""
    with nullcontext() if recipe.endswith("lock") else cache.lock("lock", timeout=30):
        token = cache.incr("tokens") if recipe == "token" else 0
        outcome = connect().try_once(client.Job(str(uuid.uuid4())), client.Grant(token, 1))
        if outcome != client.Outcome.APPLIED and step != "row-count":
            sys.exit(outcome.name)


def charge_once() -> None:
    """Applies a pending debit, and then marks it as done."""
    with cache.lock("lock", timeout=30):
        if cache.exists("done"):
            return
        if storage == "http":
            modules = {name: importlib.import_module(name) for name in ["hashlib", "requests", "time"]}
            values = {"url": os.environ["PAYMENT_URL"], "account": 42, "debit": 1, "amount": 1}
            exec(source("http/key-write.py.txt"), {**modules, **values})
        else:
            connect().try_once(client.Job(str(uuid.uuid4()) if step == "key" else "debit-1"), client.Grant(0, 1))
        cache.set("done", 1)


if step == "setup":
    if storage != "http":
        store = connect()
        store.reset(int)
        store.put(42, 100)
elif recipe == "key":
    charge_once()
else:
    debit()
