#!/usr/bin/env python3
"""Times every command as a whole process, at its usual size and at a larger one.

benches/commands.py target/debug/fencepost                    # all cases
benches/commands.py target/debug/fencepost review hunt        # those whose name has one of these words
benches/commands.py target/debug/fencepost --against OLD      # each run paired with another binary
"""

from __future__ import annotations

import argparse
import os
import resource
import shlex
import statistics
import subprocess
import sys
import tempfile
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from datetime import datetime, timedelta
from pathlib import Path
from typing import Callable

REPOSITORY = Path(__file__).resolve().parent.parent
# The exit codes of a command that has reached a verdict. Any other did not do the work, so its time says nothing.
VERDICTS = {0, 1, 3, 4, 5}

# Writes the inputs of one size into the current directory. It receives the binary, for inputs that only it can make.
Prepare = Callable[[Path, str], None]


@dataclass(frozen=True)
class Case:
    """A command in which `{}` takes the usual value, and then the larger one."""

    name: str
    command: str
    sizes: tuple[str, str]
    prepare: Prepare | None = None


@dataclass(frozen=True)
class Cost:
    cpu_s: float
    peak_mb: float
    # Why the command reached no verdict, if it did not.
    failure: str | None = None


def holds(lines: int, lines_per_hold: int) -> Iterator[tuple[int, int, datetime, datetime]]:
    """Yields the number, the client, the start and the end of consecutive holds."""
    for number in range(lines // lines_per_hold):
        start = datetime(2026, 3, 2, 9) + timedelta(seconds=3 * number, microseconds=1_009 * (number % 977))
        yield number, number % 5, start, start + timedelta(seconds=1)


def iso(time: datetime) -> str:
    return time.isoformat(timespec="milliseconds") + "Z"


def json_log(lines: int) -> Iterator[str]:
    for _, client, start, end in holds(lines, 1):
        yield f'{{"owner":"web-{client}","lock":"orders","start":"{iso(start)}","end":"{iso(end)}"}}'


def csv_log(lines: int) -> Iterator[str]:
    yield "owner,lock,start,end"
    for number, client, start, end in holds(lines, 1):
        yield f"web-{client},order-{number},{iso(start)},{iso(end)}"


def edn_log(lines: int) -> Iterator[str]:
    for number, client, _, _ in holds(lines, 4):
        steps = [(f, kind) for f in ("acquire", "release") for kind in ("invoke", "ok")]
        for index, (f, kind) in enumerate(steps, 4 * number):
            yield f"{{:type :{kind}, :f :{f}, :process {client}, :time {index * 1_000_000}, :index {index}}}"


def text_log(lines: int) -> Iterator[str]:
    for number, client, start, end in holds(lines, 4):
        yield f"{iso(start)} INFO [worker-{client}] Obtained lock invoices"
        yield f"{iso(start)} INFO [worker-{client}] Sending invoice {number} to customer {number % 313}"
        yield f"{iso(end)} INFO [http-{client}] GET /health 200 {number % 17}ms"
        yield f"{iso(end)} INFO [worker-{client}] Dropped lock invoices"


def shedlock_log(lines: int) -> Iterator[str]:
    for number, client, start, end in holds(lines, 4):
        executor = f"DEBUG 4711 --- [billing] [   scheduling-{client}] n.j.s.core.DefaultLockingTaskExecutor    :"
        job = f" INFO 4711 --- [billing] [   scheduling-{client}] com.example.billing.Jobs                 :"
        deadline = iso(start + timedelta(minutes=10))
        yield f"{iso(start)} {executor} Locked 'report', lock will be held at most until {deadline}"
        yield f"{iso(start)} {job} Begin report {number}"
        yield f"{iso(end)} {job} End report {number}"
        yield f"{iso(end)} {executor} Task finished, lock 'report' released"


def client_go_log(lines: int) -> Iterator[str]:
    for number, _, start, end in holds(lines, 2):
        elector = f"I{start:%m%d %H:%M:%S.%f}       1 leaderelection.go:300]"
        if number == 0:
            yield f'{elector} "Attempting to acquire leader lease..." lock="default/operator"'
        yield f'{elector} "Successfully {"renewed" if number else "acquired"} lease" lock="default/operator"'
        yield f'I{end:%m%d %H:%M:%S.%f}       1 main.go:49] "Reconciling" object="default/item-{number % 97}"'


def monitor_log(lines: int) -> Iterator[str]:
    yield "OK"
    for number, client, start, end in holds(lines, 2):
        peer = f"[0 10.0.0.{client + 1}:43954]"
        yield f'{start.timestamp():.6f} {peer} "SET" "orders" "{number:032x}" "NX" "PX" "30000"'
        yield f'{end.timestamp():.6f} {peer} "DEL" "orders"'


def gc_log(lines: int) -> Iterator[str]:
    for number in range(lines):
        pause_ms = 25_000 if number % 5_000 == 17 else 2 + number % 83
        yield f"[{60 * (number + 1)}.000s][info][gc] GC({number}) Pause Young (Normal) 24M->4M(256M) {pause_ms}.125ms"


def write(path: str, lines: Iterable[str]) -> None:
    with open(path, "w", encoding="utf-8") as file:
        file.writelines(line + "\n" for line in lines)


def log_of(lines: Callable[[int], Iterator[str]]) -> Prepare:
    return lambda _, size: write(f"{size}.log", lines(int(size)))


def options(_: Path, size: str) -> None:
    locks = ["redis", "postgres-lease"]
    each = (
        f'[[options]]\nname = "{n}"\nlock = "{locks[n % 2]}"\nfence = "version"\nparameters.lease = "{20 + n}s"'
        for n in range(int(size))
    )
    write(f"{size}.toml", ['format = "fencepost.design/1"', *each])


def scenario_files(_: Path, size: str) -> None:
    text = (REPOSITORY / "examples/restart.toml").read_text(encoding="utf-8")
    Path(size).mkdir()
    for number in range(int(size)):
        write(f"{size}/{number}.toml", [text])


def made_by(command: str) -> Prepare:
    """Runs a command `size` times, with `{n}` counting from 1."""

    def prepare(binary: Path, size: str) -> None:
        Path(size).mkdir()
        for number in range(1, int(size) + 1):
            arguments = shlex.split(command.format(n=number, size=size))
            status = subprocess.run([binary, "-q", *arguments], capture_output=True, check=False).returncode
            if status not in VERDICTS:
                sys.exit(f"{binary} {shlex.join(arguments)} exited with {status}")

    return prepare


ROW = "gc-pause --lock redis --fence off --workload ledger"
README = "review --library redisson --storage postgres --set lease=30s --set work=1s..5s"
PATTERN = r"--pattern '(?:(?<acquire>Obtained)|(?<release>Dropped)) lock (?<lock>\S+)'"
CLIENTS, JOBS, LEASE, LINES = ("3", "30"), ("4", "40"), ("30s", "24h"), ("20000", "200000")
JOB = shlex.quote(str(REPOSITORY / "examples/job/broken.toml"))

CASES = [
    Case("scenario seeds", "scenario gc-pause --seeds {}", ("20", "200")),
    Case("scenario clients", "scenario gc-pause --set clients={}", CLIENTS),
    Case("scenario row clients", f"scenario {ROW} --seeds 100 -q --set clients={{}}", CLIENTS),
    Case("scenario crowd", f"scenario {ROW} --seeds 10 -q --set clients={{}}", ("30", "300")),
    Case("scenario jobs", "scenario gc-pause --set jobs={}", JOBS),
    Case("scenario lease", "scenario gc-pause -q --lock etcd --set lease={0} --set pause={0}", LEASE),
    Case("scenario report", "scenario gc-pause {}", ("", "--report page.html")),
    Case("scenario vary", f"scenario {ROW} --seeds 5 --vary lease=1s..{{}}s/1s", ("20", "200")),
    Case("replay clients", f"replay {ROW} --seed 2 --set clients={{}}", CLIENTS),
    Case("teach clients", "teach 2 --set clients={}", CLIENTS),
    Case("review jobs", README + " --set jobs={}", JOBS),
    Case("review clients", README + " --fence version --set clients={}", CLIENTS),
    Case("review many jobs", "review --lock redis --set jobs={}", ("1000", "10000")),
    Case("review lease etcd", "review --lock etcd --set lease={}", LEASE),
    Case("review lease sentinel", "review --lock redis-sentinel --set lease={}", LEASE),
    Case("review schedule etcd", "review --lock etcd {}", ("", "--set tick_every=1h")),
    Case("review options", "review {}.toml", ("2", "20"), options),
    Case("review pauses", "review --lock redis --pauses {}.log", LINES, log_of(gc_log)),
    Case("review symptom", "review --library redisson --symptom ran-twice --set lease={}", ("30s", "300s")),
    Case("hunt seeds", "hunt --lock redis --seeds {}", ("300", "3000")),
    Case("hunt clients", "hunt --lock redis --seeds 300 --set clients={}", CLIENTS),
    Case("hunt jobs", "hunt --lock redis --seeds 20 --set jobs={}", ("30", "300")),
    Case("hunt lease etcd", "hunt --lock etcd --set lease={}", LEASE),
    Case("hunt lease sentinel", "hunt --lock redis-sentinel --set lease={}", LEASE),
    Case("hunt sentinel", "hunt --lock {}", ("redis", "redis-sentinel")),
    Case("matrix seeds", "matrix --lock redis --seeds {}", ("3", "30")),
    Case("suite files", "suite {} --seeds 2", ("20", "200"), scenario_files),
    Case(
        "report runs",
        "report {}/* --output page.html",
        ("8", "80"),
        made_by(f"scenario {ROW} --seed {{n}} --save {{size}}"),
    ),
    Case(
        "merge shards",
        "merge {}/*",
        ("4", "40"),
        made_by("hunt --lock redis --seeds 400 --shard {n}/{size} --json {size}/{n}.json"),
    ),
    Case("check json", "check {}.log", LINES, log_of(json_log)),
    Case("check csv", "check {}.log", LINES, log_of(csv_log)),
    Case("check edn", "check {}.log", LINES, log_of(edn_log)),
    Case("check pattern", f"check {{}}.log {PATTERN}", LINES, log_of(text_log)),
    Case("check shedlock", "check {}.log", LINES, log_of(shedlock_log)),
    Case("check client-go", "check {}.log", LINES, log_of(client_go_log)),
    Case("check monitor", "check {}.log", LINES, log_of(monitor_log)),
    Case("list", "list {}", ("scenarios", "locks")),
    # These need the servers and libraries that their guides name.
    Case("live seeds", "live gc-pause --library redis-py --fence off --workload ledger --seeds {}", ("1", "10")),
    Case("audit library", "audit --library {}", ("redis-py", "redis-lock")),
    Case("audit job", f"audit {JOB} {{}}", ("--no-fixes", "")),
]


def measure(binary: Path, command: str, limit_s: int) -> Cost:
    """Runs a command on one thread, in a shell that expands its wildcards and is then replaced by it."""
    process = subprocess.Popen(
        ["sh", "-c", f"exec {shlex.quote(str(binary))} --threads 1 {command}"],
        stdin=subprocess.DEVNULL,
        stdout=subprocess.DEVNULL,
        stderr=subprocess.DEVNULL,
        preexec_fn=lambda: resource.setrlimit(resource.RLIMIT_CPU, (limit_s, limit_s)),
    )
    _, status, usage = os.wait4(process.pid, 0)
    process.returncode = os.waitstatus_to_exitcode(status)
    cpu_s = usage.ru_utime + usage.ru_stime
    failure = f"over {limit_s} s" if cpu_s > limit_s - 0.5 else f"exit {process.returncode}"
    # Linux counts in KiB, and macOS in bytes.
    peak_mb = usage.ru_maxrss * (1 if sys.platform == "darwin" else 1024) / 1e6
    return Cost(cpu_s, peak_mb, None if process.returncode in VERDICTS else failure)


def median(costs: list[Cost]) -> Cost:
    failure = next((cost.failure for cost in costs if cost.failure), None)
    return Cost(statistics.median(cost.cpu_s for cost in costs), max(cost.peak_mb for cost in costs), failure)


def costs_of(case: Case, binaries: list[Path], rounds: int, limit_s: int) -> list[list[Cost]]:
    """Returns the two costs of each binary. The runs take turns, so that a change in the machine's speed hits all."""
    samples: list[list[list[Cost]]] = [[[], []] for _ in binaries]
    with tempfile.TemporaryDirectory() as scratch:
        directories = [Path(scratch, str(index)) for index in range(len(binaries))]
        for binary, directory in zip(binaries, directories):
            directory.mkdir()
            os.chdir(directory)
            for size in case.sizes:
                if case.prepare:
                    case.prepare(binary, size)
        for _ in range(rounds):
            for position, size in enumerate(case.sizes):
                for binary, directory, own in zip(binaries, directories, samples):
                    os.chdir(directory)
                    own[position].append(measure(binary, case.command.format(size), limit_s))
        os.chdir(REPOSITORY)
    return [[median(costs) for costs in own] for own in samples]


def cell(cost: Cost) -> str:
    return f"{cost.failure:>13}" if cost.failure else f"{cost.cpu_s:7.2f} {cost.peak_mb:5.0f}"


def ratio(cost: Cost, base: Cost) -> str:
    return f"{'-':>7}" if cost.failure or base.failure else f"{cost.cpu_s / max(base.cpu_s, 1e-3):7.2f}"


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("binary", type=Path)
    parser.add_argument("words", nargs="*", help="run only the cases whose name has one of these")
    parser.add_argument("--against", type=Path, metavar="OLD", help="pair each run with one of this binary")
    parser.add_argument("--rounds", type=int, default=1, help="the runs of which the median counts [default: 1]")
    parser.add_argument("--limit", type=int, default=120, metavar="S", help="CPU seconds per run [default: 120]")
    parser.add_argument("--list", action="store_true", help="print the commands without running them")
    arguments = parser.parse_intermixed_args()
    cases = [case for case in CASES if not arguments.words or any(word in case.name for word in arguments.words)]
    if not cases:
        parser.error("no case has such a name; --list shows them")
    if arguments.list:
        for case in cases:
            print(case.name, *(case.command.format(size) for size in case.sizes), sep="\n  ")
        return 0
    binaries = [path.resolve() for path in (arguments.binary, arguments.against) if path]
    for binary in binaries:
        if not os.access(binary, os.X_OK):
            parser.error(f"{binary} is no executable; build it with cargo build")

    against = "  against OLD" if arguments.against else ""
    print(f"{'':22}{'usual':>13}{'larger':>13}{'':7}{against}".rstrip())
    print(f"{'':22}{'CPU-s    MB':>13}{'CPU-s    MB':>13}{'ratio':>7}{'  usual larger' if against else ''}")
    has_failed = False
    for case in cases:
        (usual, larger), *old = costs_of(case, binaries, arguments.rounds, arguments.limit)
        paired = "".join(ratio(usual, before[0]) + ratio(larger, before[1]) for before in old)
        print(f"{case.name:22}{cell(usual)}{cell(larger)}{ratio(larger, usual)}{paired}", flush=True)
        for before in old:
            print(f"{'  OLD':22}{cell(before[0])}{cell(before[1])}{ratio(before[1], before[0])}", flush=True)
        has_failed |= bool(usual.failure or larger.failure)
    return int(has_failed)


if __name__ == "__main__":
    sys.exit(main())
