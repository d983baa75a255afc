"""A client of Redis Cluster that asks the first node every time and follows MOVED. The first argument names a defect.

correct    The release is a script that checks the owner.
plain-del  The release deletes the key, whoever owns it.
"""

from __future__ import annotations

import json
import sys
import time
import uuid
from typing import Any

from redis import Redis, RedisError
from redis.exceptions import MovedError

FREE = "return redis.call('get', KEYS[1]) == ARGV[1] and redis.call('del', KEYS[1])"


def run(setup: dict[str, Any], *command: object) -> object:
    url = setup["endpoints"][0]
    while True:
        try:
            client: Any = Redis.from_url(url)
            with client:
                return client.execute_command(*command)
        except MovedError as moved:
            url = f"redis://{moved.host}:{moved.port}"


def acquire(setup: dict[str, Any], owner: str, wait_ms: int) -> bool:
    deadline = time.monotonic() + wait_ms / 1000
    while not run(setup, "SET", f"lock:{setup['lock']}", owner, "NX", "PX", setup["lease_ms"]):
        if time.monotonic() > deadline:
            return False
        time.sleep(setup["retry_ms"] / 1000)
    return True


def main() -> None:
    variant = sys.argv[1]
    if variant not in ("correct", "plain-del"):
        sys.exit(__doc__)
    for line in sys.stdin:
        request = json.loads(line)
        response: dict[str, object] = {"id": request["id"], "outcome": "ok"}
        try:
            if request["op"] == "setup":
                setup = request
                response.update(protocol=1, library=f"redirected client ({variant})")
            elif request["op"] == "acquire":
                owner = uuid.uuid4().hex
                response.update(outcome="ok" if acquire(setup, owner, request["wait_ms"]) else "fail")
            elif request["op"] == "release":
                key = f"lock:{setup['lock']}"
                command = ("DEL", key) if variant == "plain-del" else ("EVAL", FREE, 1, key, owner)
                response.update(outcome="ok" if run(setup, *command) else "fail")
        except RedisError as error:
            response.update(outcome="info", error=str(error))
        print(json.dumps(response), flush=True)


if __name__ == "__main__":
    main()
