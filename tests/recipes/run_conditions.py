"""Tests one recipe under every condition: `run_conditions.py STORAGE RECIPE [PRIMARY_URL STANDBY_URL]`.

The servers must be disposable. Without URLs, the script starts moto or a mock.
"""

from __future__ import annotations

import faulthandler
import os
import sys
import traceback
from collections.abc import Callable
from contextlib import ExitStack, closing
from importlib import import_module

import conditions
from loopback import HOST
from recipe_client import NotApplicable, Store

# The module and class of each store, and the function that starts its server. Importing all would take seconds.
STORES = {
    "postgres": ("postgres_store", "Postgres", None),
    "mysql": ("mysql_store", "Mysql", None),
    "redis": ("redis_store", "Redis", None),
    "dynamodb": ("aws_store", "Dynamodb", "moto"),
    "s3": ("aws_store", "S3", "moto"),
    "http": ("http_store", "Http", "mock_api"),
}


def passes(label: str, condition: Callable[[Store], None], store: Store) -> bool:
    label += f", {condition.__name__.replace('_', ' ')}:"
    with closing(store):
        try:
            conditions.restore(store)
            condition(store)
        except NotApplicable as reason:
            print(label, "does not apply, because", reason)
        except Exception:
            print(label, "FAILED\n" + traceback.format_exc())
            return False
        else:
            print(label, "ok")
    return True


def main(storage: str, recipe: str, url: str | None = None, standby_url: str | None = None) -> bool:
    # A broken recipe can leave a client waiting for a lock without end.
    faulthandler.dump_traceback_later(600, exit=True)
    os.environ["no_proxy"] = HOST
    name, store, server = STORES[storage]
    module = import_module(name)

    def promoted_standby(store: Store) -> None:
        conditions.promoted_standby(store, standby_url)

    own = [module.error_statuses] if storage == "http" else []
    with ExitStack() as stack:
        if server:
            url = stack.enter_context(getattr(module, server)())
        results = [
            passes(f"{storage} {recipe}", condition, getattr(module, store)(recipe, url))
            for condition in [*conditions.CONDITIONS, *own, promoted_standby]
        ]
    return all(results)


if __name__ == "__main__":
    sys.exit(not main(*sys.argv[1:]))
