"""Helpers for servers on the loopback interface."""

from __future__ import annotations

import select
import socket
import socketserver
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from urllib.parse import urlsplit

HOST = "127.0.0.1"
TIMEOUT = 60


def eventually(goal: str, is_reached: Callable[[], object]) -> None:
    deadline = time.monotonic() + TIMEOUT
    while not is_reached():
        assert time.monotonic() < deadline, f"timed out: {goal}"
        time.sleep(0.02)


@contextmanager
def serving(handler: type[socketserver.BaseRequestHandler]) -> Iterator[int]:
    """Serves connections in the background, and yields the port."""
    with socketserver.ThreadingTCPServer((HOST, 0), handler) as server:
        server.daemon_threads = True
        threading.Thread(target=server.serve_forever, args=[0.01], daemon=True).start()
        try:
            yield server.server_address[1]
        finally:
            server.shutdown()


@contextmanager
def proxy(url: str, intercept: Callable[[bytes], bytes | None]) -> Iterator[str]:
    """Yields a URL that leads to `url`.

    If `intercept` returns a response to a message, even an empty one, the proxy sends that and closes the connection.
    """
    port = urlsplit(url).port

    class Handler(socketserver.BaseRequestHandler):
        def handle(self) -> None:
            with socket.create_connection((HOST, port)) as server, suppress(ConnectionError):
                peers = {self.request: server, server: self.request}
                for peer in peers:
                    peer.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                while True:
                    sender = select.select(list(peers), [], [])[0][0]
                    message = sender.recv(1 << 16)
                    response = intercept(message) if message else b""
                    if response is not None:
                        break
                    peers[sender].sendall(message)
                if response:
                    sender.sendall(response)
                    # Closing with unread data would reset the connection, and could discard the response.
                    sender.shutdown(socket.SHUT_WR)
                    while sender.recv(1 << 16):
                        pass

    with serving(Handler) as own_port:
        yield url.replace(f"{HOST}:{port}", f"{HOST}:{own_port}")
