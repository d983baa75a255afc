"""Audits every shipped adapter and rewrites docs/libraries.md. `.ci/full libraries` installs what this needs.

Usage: python3 .ci/libraries.py PATH_OF_FENCEPOST DIRECTORY_FOR_REPORT_CARDS
"""

from __future__ import annotations

import contextlib
import json
import re
import socket
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterable, Iterator
from pathlib import Path
from string import Template
from typing import Any

import tomllib

ROOT = Path(__file__).resolve().parent.parent
REPRODUCTIONS = ROOT / "docs/reproductions"
INTERPRETERS = {".py": "python3", ".cjs": "node", ".php": "php"}
INCONCLUSIVE = 5
Record = dict[str, Any]


def languages(fencepost: str) -> dict[str, str]:
    """Return the language of each shipped adapter from the manual, which must list them all."""
    section = (ROOT / "docs/adapters.md").read_text().partition("## Shipped adapters")[2]
    documented = dict(re.findall(r"^\| `(\w[\w-]*)` \| (\w+) \|", section, re.MULTILINE))
    refusal = subprocess.run([fencepost, "audit", "--library", "?"], capture_output=True, text=True).stderr
    listed = re.search(r"available:((?:\s*[\w-]+,)*\s*[\w-]+)", refusal)
    if not listed or set(listed[1].replace(",", " ").split()) != set(documented):
        sys.exit(f"docs/adapters.md must list exactly the shipped adapters:\n{refusal}")
    return documented


@contextlib.contextmanager
def redis_server() -> Iterator[int]:
    with socket.create_server(("127.0.0.1", 0)) as probe:
        port = probe.getsockname()[1]
    command = ["redis-server", "--bind", "127.0.0.1", "--port", str(port), "--save", "", "--loglevel", "warning"]
    with tempfile.TemporaryDirectory() as directory, subprocess.Popen(command, cwd=directory) as server:
        try:
            while server.poll() is None:
                with contextlib.suppress(ConnectionRefusedError), socket.create_connection(("127.0.0.1", port)):
                    break
                time.sleep(0.05)
            else:
                sys.exit("redis-server did not start")
            yield port
        finally:
            server.terminate()


def reproduce(defects: list[Record]) -> None:
    with redis_server() as port:
        for script in (REPRODUCTIONS / defect["script"] for defect in defects):
            print(f"-- {script.name}", flush=True)
            if subprocess.run([INTERPRETERS[script.suffix], script, str(port)], timeout=120).returncode:
                sys.exit(f"{script.name} does not reproduce its defect")


def audit(fencepost: str, library: str, directory: Path) -> Record:
    # A busy machine can leave a check undecided.
    for _ in range(2):
        command = [fencepost, "audit", "--library", library, "--json", "-"]
        ran = subprocess.run(command, stdout=subprocess.PIPE, text=True)
        if ran.returncode not in (0, 1, 3, INCONCLUSIVE):
            sys.exit(f"the audit of {library} ended with exit code {ran.returncode}")
        card: Record = json.loads(ran.stdout)
        if not is_undecided(card):
            break
    (directory / f"{library}.json").write_text(ran.stdout)
    print(f"-- {card['library']}: {card['conclusion']}", flush=True)
    return card


def is_undecided(card: Record) -> bool:
    return any(it["status"] == "inconclusive" and it["severity"] != "caution" for it in card["checks"])


def failures(card: Record) -> list[str]:
    return [it["name"] for it in card["checks"] if it["status"] == "failed" and it["severity"] != "caution"]


def disagreements(cards: list[Record], defects: list[Record]) -> list[str]:
    found = {(card["adapter"], check) for card in cards for check in failures(card)}
    known = {(defect["library"], check) for defect in defects for check in defect["checks"]}
    return [f"{name} fails {check}, which has no reproduction" for name, check in sorted(found - known)] + [
        f"{name} does not fail {check}, although that reproduces" for name, check in sorted(known - found)
    ]


def table(header: list[str], rows: Iterable[list[str]]) -> str:
    return "\n".join(f"| {' | '.join(row)} |" for row in [header, ["---"] * len(header), *rows])


def matrix(cards: list[Record], severity: str) -> str:
    failed = "caution" if severity == "caution" else "**FAIL**"
    words = {"passed": "pass", "failed": failed, "not-tested": "n/a", "inconclusive": "inconclusive"}
    rows = {card["adapter"]: [it for it in card["checks"] if it["severity"] == severity] for card in cards}
    checks = next(iter(rows.values()))
    legend = "\n".join(f"- `{check['name']}`: {check['claim']}." for check in checks)
    cells = ([name, *(words[check["status"]] for check in row)] for name, row in rows.items())
    return f"{table(['Library', *(check['name'] for check in checks)], cells)}\n\n{legend}"


def verdict(card: Record) -> str:
    if failed := failures(card):
        return ", ".join(f"**{name}**" for name in failed)
    return "inconclusive" if is_undecided(card) else "none found"


def describe(defect: Record, card: Record) -> str:
    checks = ", ".join(f"`{name}`" for name in defect["checks"])
    link = f"[{defect['script']}](reproductions/{defect['script']})"
    return f"### {card['library']}\n\n**{defect['title']}.**\n{defect['text']}\n\nFails {checks}. Reproduction: {link}."


def page(cards: list[Record], language: dict[str, str], defects: list[Record]) -> str:
    by_name = {card["adapter"]: card for card in cards}
    rows = (
        [
            f"`{name}`",
            it["library"],
            language[name],
            it["server"] + (", five servers" * (it["server_kind"] == "redlock")),
            verdict(it),
        ]
        for name, it in by_name.items()
    )
    return Template((ROOT / ".ci/libraries.md").read_text()).substitute(
        {severity: matrix(cards, severity) for severity in ("safety", "availability", "caution")},
        total=len(cards),
        affected=sum(bool(failures(card)) for card in cards),
        summary=table(["`--library`", "Version", "Language", "Server", "Defects"], rows),
        defects="\n\n".join(describe(defect, by_name[defect["library"]]) for defect in defects),
    )


def main(fencepost: str, directory: Path) -> None:
    directory.mkdir(parents=True, exist_ok=True)
    language = languages(fencepost)
    defects = tomllib.loads((REPRODUCTIONS / "defects.toml").read_text())["defect"]
    reproduce(defects)
    cards = [audit(fencepost, library, directory) for library in language]
    if problems := disagreements(cards, defects):
        sys.exit("\n".join([*problems, f"read the evidence in {directory}, then update docs/reproductions"]))
    (ROOT / "docs/libraries.md").write_text(page(cards, language, defects))


if __name__ == "__main__":
    main(sys.argv[1], Path(sys.argv[2]))
