"""The HTTP recipe through requests, on a mock that saves the first response to each key, as Stripe documents."""

from __future__ import annotations

import hashlib
import json
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler
from types import SimpleNamespace
from typing import Any, ClassVar

import requests
from loopback import HOST, serving
from recipe_client import TRIES, Grant, Id, Job, Outcome, Stop, Store, expect, http_redirects, source


class Api(BaseHTTPRequestHandler):
    balances: ClassVar[dict[str, int]] = {}
    # The first body and status of each key.
    saved: ClassVar[dict[str, tuple[object, int]]] = {}
    # The statuses with which the next requests are turned away, before their key is looked up.
    refusals: ClassVar[list[int]] = []
    # The status that follows a charge.
    status = 200
    requests = 0

    def do_POST(self) -> None:
        Api.requests += 1
        # Like JavaScript, the mock reads long numbers as doubles.
        text = self.rfile.read(int(self.headers["Content-Length"]))
        body = json.loads(text, parse_int=lambda digits: int(float(digits)))
        key = self.headers["Idempotency-Key"].strip()
        is_replayed = key in self.saved
        if self.refusals or len(key) > 255:
            status = self.refusals.pop(0) if self.refusals else 400
        elif is_replayed:
            status = self.saved[key][1] if self.saved[key][0] == body else 400
        elif str(body["account"]) not in self.balances:
            # A request that fails validation is not saved.
            status = 404
        else:
            self.balances[str(body["account"])] -= body["amount"]
            status = self.status
            self.saved[key] = (body, status)
        self.send_response(status)
        self.send_header("Idempotent-Replayed", str(is_replayed))
        self.send_header("Content-Length", "0")
        self.end_headers()

    def do_GET(self) -> None:
        """Lists no charges."""
        self.send_response(200)
        self.send_header("Idempotent-Replayed", "False")
        self.send_header("Content-Length", "0")
        self.end_headers()

    def log_message(self, format: str, *args: object) -> None:
        pass


@contextmanager
def mock_api() -> Iterator[str]:
    with serving(Api) as port:
        yield f"http://{HOST}:{port}/charges"


class Http(Store):
    def reset(self, id_type: type) -> None:
        Api.balances, Api.saved, Api.refusals, Api.status, Api.requests = {}, {}, [], 200, 0

    def put(self, account: Id, balance: int) -> None:
        Api.balances[str(account)] = balance

    def delete(self, account: Id) -> None:
        del Api.balances[str(account)]

    def balance(self, account: Id) -> int | None:
        return Api.balances.get(str(account))

    def read(self, job: Job, grant: Grant) -> None:
        raise AssertionError("an idempotency key has no read")

    def write(self, job: Job, grant: Grant) -> None:
        delays: list[float] = []

        def sleep(seconds: float) -> None:
            delays.append(seconds)
            assert len(delays) <= TRIES, "the retries do not end"

        variables: dict[str, Any] = {**vars(job), "url": self.url, "hashlib": hashlib, "requests": requests}
        variables["time"] = SimpleNamespace(sleep=sleep)
        exec(source("http/key-write.py.txt"), variables)
        if variables["response"].headers["Idempotent-Replayed"] == "True":
            raise Stop(Outcome.ALREADY_APPLIED)

    def handle(self, error: Exception) -> Outcome:
        if isinstance(error, requests.HTTPError) and error.response is not None:
            return Outcome.NO_ACCOUNT if error.response.status_code == 404 else Outcome.ERROR
        if isinstance(error, TimeoutError):
            return Outcome.UNKNOWN
        raise error

    def redirects(self) -> list[bytes]:
        return http_redirects(self.url)

    def apply(self, job: Job, before_write: Callable[[], object] = lambda: None) -> Outcome:
        # The recipe's code has the retry loop.
        return self.try_once(job, Grant(0, 0), before_write)


def error_statuses(store: Store) -> None:
    """A passing error is retried, a saved decline is not, and a saved 500 ends as unknown. None charges twice."""
    store.put(43, 100)
    for refusals, status, outcome, count in [
        ([409, 429, 503], 200, Outcome.APPLIED, 4),
        ([], 402, Outcome.ERROR, 1),
        ([], 500, Outcome.UNKNOWN, TRIES),
    ]:
        Api.refusals, Api.status, Api.requests = refusals, status, 0
        expect((store.apply(Job(status, 1, 43)), Api.requests), (outcome, count))
    expect(store.balance(43), 97)
