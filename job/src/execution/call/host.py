"""Calls a Python function for each request of the audit, as `call.rs` describes. It runs as `python3 -c`."""

from __future__ import annotations

import functools
import importlib
import json
import operator
import os
import signal
import socket
import sys
import threading
import traceback
from collections.abc import Awaitable, Callable
from importlib.machinery import PathFinder
from typing import Any

KEY = os.environ["FENCEPOST_CALL_KEY"]
# The event loop of async functions. It keeps running, because a pool belongs to the loop that opened it.
loop: Any = None
# The search path from before the directory of a file was added to it. It is empty until then.
usual_path: list[str] = []


@functools.cache
def find(target: str) -> Callable[..., object]:
    source, _, name = target.rpartition(":")
    module = import_file(source) if source.endswith(".py") else import_name(source)
    found: Callable[..., object] = operator.attrgetter(name)(module)
    return found


def import_file(path: str) -> object:
    directory, name = os.path.split(os.path.abspath(path[:-3]))
    usual_path[:] = usual_path or sys.path
    sys.path.insert(0, directory)
    require_origin(name, path)
    return sys.modules[name]


def import_name(name: str) -> object:
    # The directory of an earlier file may hide the module that this name means.
    meant = PathFinder.find_spec(name.partition(".")[0], usual_path)
    if meant and meant.origin:
        require_origin(meant.name, meant.origin)
    return importlib.import_module(name)


def require_origin(name: str, path: str) -> None:
    """Imports a module, and fails if Python has taken it from another file."""
    module = importlib.import_module(name)
    if os.path.realpath(getattr(module, "__file__", None) or "") != os.path.realpath(path):
        raise ImportError(f"the name of {path} is taken by {module}. Name each with its package, as in jobs.{name}")


def wait_for(result: Awaitable[object]) -> object:
    import asyncio

    async def awaited() -> object:
        return await result

    global loop
    if loop is None:
        loop = asyncio.new_event_loop()
        threading.Thread(target=loop.run_forever, daemon=True).start()
    return asyncio.run_coroutine_threadsafe(awaited(), loop).result()


def plain(value: object, depth: int = 4) -> object:
    """Returns a value as JSON data. Of a model, that is the fields which need no query."""
    if value is None or isinstance(value, (str, int, float)):
        return value
    if depth and isinstance(value, (list, tuple)):
        return [plain(item, depth - 1) for item in value]
    fields = value if isinstance(value, dict) else getattr(value, "__dict__", None)
    if fields is None:
        return str(value)
    return {str(name): plain(item, depth - 1) for name, item in fields.items() if depth and str(name)[:1] != "_"}


def call(target: str, arguments: list[object] | dict[str, object]) -> tuple[int, str]:
    try:
        result = find(target)(**arguments) if isinstance(arguments, dict) else find(target)(*arguments)
        return 200, json.dumps(plain(wait_for(result) if isinstance(result, Awaitable) else result))
    except BaseException as error:
        if isinstance(error, SystemExit) and not error.code:
            return 200, "null"
        traceback.print_exception(type(error), error, error.__traceback__ and error.__traceback__.tb_next)
        return 500, f"{type(error).__name__}: {error}"


def is_idle() -> bool:
    """Returns whether no thread, greenlet, alarm or child process is left that could go on working."""
    try:
        os.waitid(os.P_ALL, 0, os.WEXITED | os.WNOHANG | os.WNOWAIT)
    except ChildProcessError:
        has_alarm = signal.getitimer(signal.ITIMER_REAL)[0] > 0
        return threading.active_count() == 1 and not has_alarm and not {"gevent", "eventlet"} & sys.modules.keys()
    return False


def serve() -> None:
    target = sys.argv.pop()
    if "DJANGO_SETTINGS_MODULE" in os.environ:
        importlib.import_module("django").setup()
    find(target)
    with socket.create_server(("127.0.0.1", int(os.environ["PORT"]))) as server:
        while True:
            with server.accept()[0] as connection, connection.makefile("rb") as request:
                # The audit also connects only to see that the process is ready.
                if request.readline() != f"POST /{KEY} HTTP/1.1\r\n".encode():
                    continue
                while request.readline().strip():
                    pass
                status, body = call(*json.loads(request.readline()))
                print("\f", flush=True)
                content = body.encode(errors="replace")
                head = f"HTTP/1.1 {status} \r\nIdle: {json.dumps(is_idle())}\r\nContent-Length: {len(content)}\r\n\r\n"
                connection.sendall(head.encode() + content)
                # A child that the function has forked would keep the connection open.
                connection.shutdown(socket.SHUT_WR)


serve()
