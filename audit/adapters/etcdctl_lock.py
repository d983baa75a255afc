"""Fencepost adapter for etcd's concurrency.Mutex, through `etcdctl lock`.

etcdctl holds the lock, and renews its lease, while a command runs. The command gets no stdin, so its stdout is a
socket: it prints the token and waits for the socket to close.
"""

from __future__ import annotations

import json
import math
import os
import select
import signal
import socket
import subprocess
import sys
from typing import Any

# Other variables, such as ETCDCTL_ENDPOINTS, could name another cluster.
ENVIRONMENT = {"PATH": os.environ["PATH"], "ETCDCTL_API": "3"}
HOLD = ["/bin/sh", "-c", 'echo "$ETCD_LOCK_REV"; read -r _ <&1; exit 0']
# With the default election timeout, etcd raises a shorter TTL to this.
MIN_TTL_SECONDS = 2
# etcdctl cannot make a single attempt, and needs time to start and to connect.
MIN_WAIT_MS = 500


class Mutex:
    def __init__(self) -> None:
        self.setup: dict[str, Any] = {}
        self.running: tuple[subprocess.Popen[bytes], socket.socket] | None = None

    def acquire(self, wait_ms: int) -> dict[str, object]:
        ttl = max(MIN_TTL_SECONDS, math.ceil(self.setup["lease_ms"] / 1000))
        endpoints = ",".join(self.setup["endpoints"])
        command = ["etcdctl", f"--endpoints={endpoints}", "lock", f"--ttl={ttl}", "--", self.setup["lock"], *HOLD]
        ours, theirs = socket.socketpair()
        with theirs:
            etcdctl = subprocess.Popen(command, env=ENVIRONMENT, stdin=subprocess.DEVNULL, stdout=theirs.fileno())
        self.running = (etcdctl, ours)
        if not select.select([ours], [], [], max(wait_ms, MIN_WAIT_MS) / 1000)[0]:
            # On SIGTERM, etcdctl leaves the queue.
            etcdctl.terminate()
            return {"outcome": "info" if self.finish() == -signal.SIGKILL else "fail"}
        if token := ours.recv(64):
            return {"token": int(token), "lease_ms": ttl * 1000}
        raise subprocess.CalledProcessError(self.finish(), "etcdctl lock")

    def finish(self, timeout: float = 5) -> int:
        """End the command, so that etcdctl unlocks, and return the exit status of etcdctl."""
        if not self.running:
            return 0
        (etcdctl, ours), self.running = self.running, None
        ours.close()
        try:
            return etcdctl.wait(timeout)
        except subprocess.TimeoutExpired:
            etcdctl.kill()
            return etcdctl.wait()


def main() -> None:
    version = subprocess.check_output(["etcdctl", "version"], env=ENVIRONMENT, text=True).split()[2]
    mutex = Mutex()
    for line in sys.stdin:
        request = json.loads(line)
        response: dict[str, object] = {"id": request["id"], "outcome": "ok"}
        try:
            if request["op"] == "setup":
                mutex.finish(timeout=0)
                mutex.setup = request
                response.update(protocol=1, library=f"etcdctl {version}")
            elif request["op"] == "acquire":
                response.update(mutex.acquire(request["wait_ms"]))
            elif request["op"] == "release" and (status := mutex.finish()):
                raise subprocess.CalledProcessError(status, "etcdctl lock")
        except subprocess.CalledProcessError as error:
            response.update(outcome="info", error=str(error))
        print(json.dumps(response), flush=True)


if __name__ == "__main__":
    main()
