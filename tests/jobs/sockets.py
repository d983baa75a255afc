"""Uses sockets in the way that the first argument names, and then increments a key in the audit's Redis."""

import contextlib
import os
import signal
import socket
import sys


def connect(port: str) -> None:
    socket.create_connection(("localhost", int(port))).close()


def tolerant(port: str) -> None:
    with contextlib.suppress(ConnectionRefusedError):
        connect(port)


def configured(variable: str) -> None:
    """Prefers the file to the environment, as `load_dotenv(override=True)` does."""
    with open(".env") as file:
        settings = dict(line.strip().split("=", 1) for line in file)
    connect(settings[variable].rsplit(":", 1)[1].split("/")[0])


def unix(path: str) -> None:
    with socket.socket(socket.AF_UNIX) as client:
        client.connect(path)


def logged(path: str) -> None:
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as client:
        client.connect(path)


def datagrams(port: str) -> None:
    address = ("127.0.0.1", int(port))
    with socket.socket(type=socket.SOCK_DGRAM) as client:
        with contextlib.suppress(ConnectionRefusedError):
            client.sendto(b"a", address)
        with contextlib.suppress(ConnectionRefusedError):
            client.sendmsg([b"b"], [], 0, address)
        with contextlib.suppress(ConnectionRefusedError):
            client.connect(address)
            client.send(b"c")


def interrupted() -> None:
    """Fails if a timer's signal leaves many sockets unconnected. Python takes `EINTR` for a connection in progress."""
    signal.signal(signal.SIGALRM, lambda *_: None)
    attempts, connections = 100, 0
    with socket.create_server(("127.0.0.1", 0), backlog=attempts) as server:
        signal.setitimer(signal.ITIMER_REAL, 0.005, 0.005)
        for _ in range(attempts):
            with socket.create_connection(server.getsockname()) as client, contextlib.suppress(OSError):
                connections += client.getpeername() == server.getsockname()
    signal.setitimer(signal.ITIMER_REAL, 0)
    if connections < attempts * 0.8:
        sys.exit(f"only {connections} of {attempts} sockets are connected")


def own() -> None:
    socket.getaddrinfo("localhost", None)
    with socket.create_server(("127.0.0.1", 0)) as server:
        connect(str(server.getsockname()[1]))
    for path in [os.path.join(os.environ["TMPDIR"], "worker"), f"\0worker-{os.getpid()}"]:
        with socket.create_server(path, family=socket.AF_UNIX):
            unix(path)


globals()[sys.argv[1]](*sys.argv[2:])
with socket.create_connection(("localhost", int(os.environ["REDIS_PORT"]))) as redis:
    redis.sendall(b"*2\r\n$4\r\nINCR\r\n$4\r\nruns\r\n")
    redis.recv(100)
