"""Fencepost adapter for django-pglock's session-level advisory lock.

The lock has no lease, so `idle_session_timeout` (PostgreSQL 14 or later) takes that role. The connection closes after
each use of the lock, as it does after each request in Django.
"""

import json
import os
import sys
from importlib.metadata import version
from typing import Any
from urllib.parse import urlsplit

import pglock
from django.conf import settings  # type: ignore[import-untyped]
from django.db import Error, connection  # type: ignore[import-untyped]
from psycopg.errors import IdleSessionTimeout, LockNotAvailable


def configure(setup: dict[str, Any]) -> None:
    url = urlsplit(setup["endpoints"][0])
    options = {"options": f"-c idle_session_timeout={setup['lease_ms']}", "connect_timeout": 2}
    connection.close()
    connection.settings_dict.update(
        HOST=url.hostname, PORT=url.port, USER=url.username, PASSWORD=url.password, NAME=url.path[1:], OPTIONS=options
    )


def main() -> None:
    # PGHOSTADDR or PGSERVICE would redirect the connection to another server.
    for name in [name for name in os.environ if name.startswith("PG")]:
        del os.environ[name]
    settings.configure(DATABASES={"default": {"ENGINE": "django.db.backends.postgresql"}})
    for line in sys.stdin:
        request = json.loads(line)
        response: dict[str, object] = {"id": request["id"], "outcome": "ok"}
        try:
            if request["op"] == "setup":
                configure(request)
                name = request["lock"]
                response.update(protocol=1, library=f"django-pglock {version('django-pglock')}")
            elif request["op"] == "acquire":
                pglock.advisory(name, timeout=request["wait_ms"] / 1000, side_effect=pglock.Raise).acquire()
            elif request["op"] == "release":
                pglock.advisory(name).release()
                connection.close()
        except Error as error:
            connection.close()
            is_definite = isinstance(error.__cause__, (LockNotAvailable, IdleSessionTimeout))
            response.update(outcome="fail" if is_definite else "info", error=str(error))
        print(json.dumps(response), flush=True)


if __name__ == "__main__":
    main()
