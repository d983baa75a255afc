"""etcdctl lock: a waiter whose lease has expired enters while another client holds the lock. Exits with 0 only if so.

Usage: python3 etcdctl_lock_waiter.py, with etcd and etcdctl on the PATH. It starts its own server.
"""

import signal
import socket
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from contextlib import ExitStack
from pathlib import Path


def free_url() -> str:
    with socket.create_server(("127.0.0.1", 0)) as probe:
        return f"http://127.0.0.1:{probe.getsockname()[1]}"


def start(stack: ExitStack, *command: str) -> subprocess.Popen[str]:
    process = subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True)
    stack.enter_context(process)
    stack.callback(process.kill)
    return process


def wait_until(condition: Callable[[], bool]) -> None:
    deadline = time.monotonic() + 30
    while not condition():
        if time.monotonic() > deadline:
            sys.exit("not reproduced: a step timed out")
        time.sleep(0.1)


client, peer = free_url(), free_url()
etcdctl = ("etcdctl", f"--endpoints={client}")


def queue_length() -> int:
    keys = subprocess.run([*etcdctl, "get", "--prefix", "--keys-only", "job"], capture_output=True, text=True)
    return len(keys.stdout.split()) if keys.returncode == 0 else -1


def lock(stack: ExitStack, ttl: int, flag: Path) -> subprocess.Popen[str]:
    """Run a command under the lock. It prints its revision, and lasts for as long as a file exists."""
    flag.touch()
    script = 'echo "$ETCD_LOCK_REV"; while [ -e "$0" ]; do sleep 0.1; done'
    return start(stack, *etcdctl, "lock", f"--ttl={ttl}", "job", "--", "sh", "-c", script, str(flag))


def revision(process: subprocess.Popen[str]) -> str:
    """Return the revision with which the command entered, or nothing if it did not run."""
    return process.stdout.readline().strip() if process.stdout else ""


with ExitStack() as stack:
    directory = stack.enter_context(tempfile.TemporaryDirectory())
    urls = {"listen-client": client, "advertise-client": client, "listen-peer": peer, "initial-advertise-peer": peer}
    flags = [f"--{name}-urls={url}" for name, url in urls.items()]
    start(stack, "etcd", f"--data-dir={directory}/data", f"--initial-cluster=default={peer}", *flags)
    wait_until(lambda: queue_length() == 0)

    lock(stack, 60, Path(directory, "first"))
    wait_until(lambda: queue_length() == 1)
    waiter = lock(stack, 2, Path(directory, "waiter"))
    wait_until(lambda: queue_length() == 2)
    time.sleep(0.5)
    waiter.send_signal(signal.SIGSTOP)
    wait_until(lambda: queue_length() == 1)
    print("The waiter is paused until its lease expires and its key is deleted")

    Path(directory, "first").unlink()
    second = lock(stack, 60, Path(directory, "second"))
    if not (holders := revision(second)):
        sys.exit("not reproduced: the next client did not acquire the lock")
    print("The holder releases the lock, and another client acquires it")

    waiter.send_signal(signal.SIGCONT)
    if not (waiters := revision(waiter)) or second.poll() is not None:
        sys.exit("not reproduced: the waiter noticed that its key was gone")
    print("The waiter resumes, and runs its command while that client holds the lock")
    if waiters != holders:
        sys.exit(f"not reproduced: the two have the revisions {waiters} and {holders}")
    print(f"Both have the revision {holders}, so a fence cannot distinguish them")
