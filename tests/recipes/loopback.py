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
def proxy(url: str, is_lost: Callable[[], bool]) -> Iterator[str]:
    """Yields a URL that leads to `url`. Instead of passing on a message that `is_lost`, it closes the connection."""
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
                    if not message or is_lost():
                        return
                    peers[sender].sendall(message)

    with serving(Handler) as own_port:
        yield url.replace(f"{HOST}:{port}", f"{HOST}:{own_port}")
