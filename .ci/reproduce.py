"""Runs the script that confirms a library's failure without Fencepost, on a server of its own."""

from __future__ import annotations

import contextlib
import os
import shutil
import socket
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import Any

REPRODUCTIONS = Path(__file__).resolve().parent.parent / "docs/reproductions"
COMMANDS = {
    ".py": ["python3"],
    ".cjs": ["node"],
    ".php": ["php"],
    ".java": ["java", "-cp", "target/dependency/*"],
    ".go": ["go", "run", "-mod=mod"],
}


@contextlib.contextmanager
def server(kind: str) -> Iterator[str]:
    """Start Redis or PostgreSQL on loopback, and yield its port."""
    with socket.create_server(("127.0.0.1", 0)) as probe:
        port = str(probe.getsockname()[1])
    with tempfile.TemporaryDirectory() as directory:
        options: dict[str, Any] = {"cwd": directory, "stdout": subprocess.PIPE, "stderr": subprocess.STDOUT}
        command = ["redis-server", "--bind", "127.0.0.1", "--port", port, "--save", ""]
        if kind == "postgres":
            if os.geteuid() == 0:
                shutil.chown(directory, options.setdefault("user", "nobody"))
            program = Path(shutil.which("postgres") or max(Path("/usr/lib/postgresql").glob("*/bin/postgres")))
            subprocess.run([program.with_name("initdb"), "--no-locale", "-U", "postgres", "."], check=True, **options)
            command = [str(program), "-D", ".", "-h", "127.0.0.1", "-p", port, "-k", ""]
        with subprocess.Popen(command, text=True, **options) as process:
            try:
                if not any("ready to accept connections" in line.lower() for line in process.stdout or []):
                    sys.exit(f"{command[0]} did not start")
                yield port
            finally:
                process.terminate()


def built(module: str) -> Path:
    """Return the directory in which an audit last built a module, and so has its dependencies."""
    cache = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache")
    return max(cache.glob(f"fencepost/{module}-*/{module}"), key=os.path.getmtime)


def reproduce(failure: dict[str, Any]) -> None:
    script = REPRODUCTIONS / failure["script"]
    directory = built(failure["module"]) if "module" in failure else None
    print(f"-- {script.name}", flush=True)
    with server(failure.get("server", "redis")) as port:
        if subprocess.run([*COMMANDS[script.suffix], script, port], cwd=directory, timeout=300).returncode:
            sys.exit(f"{script.name} does not reproduce its failure")
