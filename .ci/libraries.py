"""Audits shipped adapters and rewrites docs/libraries.md and docs/data/libraries.csv.

Usage: python3 .ci/libraries.py PATH_OF_FENCEPOST DIRECTORY_FOR_REPORT_CARDS LIBRARY_OR_LANGUAGE...

`.ci/full libraries modules` installs what this needs. The other adapters keep their results in .ci/libraries.jsonl.
"""

from __future__ import annotations

import json
import re
import subprocess
import sys
from collections.abc import Iterable
from pathlib import Path
from string import Template
from typing import Any

import tomllib
from reproduce import REPRODUCTIONS, reproduce

ROOT = Path(__file__).resolve().parent.parent
RESULTS = ROOT / ".ci/libraries.jsonl"
INCONCLUSIVE = 5
Record = dict[str, Any]


def languages(fencepost: str) -> dict[str, str]:
    """Return the language of each shipped adapter from the manual, which must list them all."""
    section = (ROOT / "docs/adapters.md").read_text().partition("## Shipped adapters")[2]
    rows = re.findall(r"^\| (\w+) \| (.+) \|$", section, re.MULTILINE)
    documented = {name: language for language, names in rows for name in re.findall(r"`([a-z][\w-]*)`", names)}
    refusal = subprocess.run([fencepost, "audit", "--library", "?"], capture_output=True, text=True).stderr
    listed = re.search(r"available:((?:\s*[\w-]+,)*\s*[\w-]+)", refusal)
    if not listed or set(listed[1].replace(",", " ").split()) != set(documented):
        sys.exit(f"docs/adapters.md must list exactly the shipped adapters:\n{refusal}")
    return documented


def audit(fencepost: str, library: str, directory: Path) -> Record:
    # A busy machine can leave a check undecided.
    for _ in range(2):
        command = [fencepost, "audit", "--library", library, "--json", "-"]
        ran = subprocess.run(command, stdout=subprocess.PIPE, text=True)
        if ran.returncode not in (0, 1, 3, INCONCLUSIVE):
            sys.exit(f"the audit of {library} ended with exit code {ran.returncode}")
        card: Record = json.loads(ran.stdout)
        card["statuses"] = {it["name"]: it["status"] for it in card["checks"]}
        if not is_undecided(card):
            break
    (directory / f"{library}.json").write_text(ran.stdout)
    print(f"-- {card['library']}: {card['conclusion']}", flush=True)
    return card


def stored(checks: list[Record]) -> dict[str, Record]:
    """Return the stored results, as cards with the given checks."""
    cards = [json.loads(line) for line in RESULTS.read_text().splitlines()]
    for card in cards:
        card["checks"] = [{**it, "status": card["statuses"].get(it["name"], "not-tested")} for it in checks]
    return {card["adapter"]: card for card in cards}


def store(cards: Iterable[Record]) -> None:
    fields = ["adapter", "library", "server", "server_kind", "election", "statuses", "behaviour"]
    RESULTS.write_text("".join(json.dumps({it: card[it] for it in fields}) + "\n" for card in cards))


def is_undecided(card: Record) -> bool:
    return any(it["status"] == "inconclusive" and it["severity"] != "caution" for it in card["checks"])


def failures(card: Record) -> list[str]:
    return [it["name"] for it in card["checks"] if it["status"] == "failed" and it["severity"] != "caution"]


def disagreements(cards: list[Record], defects: list[Record]) -> list[str]:
    found = {(card["adapter"], check) for card in cards for check in failures(card)}
    known = {(name, check) for defect in defects for name in defect["libraries"] for check in defect["checks"]}
    return [f"{name} fails {check}, which has no reproduction" for name, check in sorted(found - known)] + [
        f"{name} does not fail {check}, although that reproduces" for name, check in sorted(known - found)
    ]


def table(header: list[str], rows: Iterable[list[str]]) -> str:
    return "\n".join(f"| {' | '.join(row)} |" for row in [header, ["---"] * len(header), *rows])


def cell(check: Record) -> str:
    status: str = check["status"]
    return "caution" if (status, check["severity"]) == ("failed", "caution") else status


def matrix(cards: list[Record]) -> str:
    """Return the result of every check of every library, as CSV."""
    header = ["library", *(check["name"] for check in cards[0]["checks"])]
    rows = ([card["adapter"], *map(cell, card["checks"])] for card in cards)
    return "".join(",".join(row) + "\n" for row in [header, *rows])


def verdict(card: Record, defects: list[Record]) -> str:
    parts = [f"**{name}**" for name in failures(card)]
    if any(card["adapter"] in it["libraries"] and not it["checks"] for it in defects):
        parts.append("one that the audit misses")
    found = ", ".join(parts) or ("inconclusive" if is_undecided(card) else "none found")
    undecided = ", ".join(it["name"] for it in card["checks"] if it["status"] == "inconclusive")
    return f"{found} ({undecided} inconclusive)" if undecided else found


def describe(defect: Record, card: Record) -> str:
    names, checks = (", ".join(f"`{name}`" for name in defect[field]) for field in ("libraries", "checks"))
    result = f"Fails {checks} in {names}." if checks else f"The audit of {names} misses this defect."
    link = f"[{defect['script']}](reproductions/{defect['script']})"
    return f"### {card['library']}: {defect['title']}\n\n{defect['text']}\n\n{result} Reproduction: {link}."


def page(cards: list[Record], language: dict[str, str], defects: list[Record]) -> str:
    by_name = {card["adapter"]: card for card in cards}
    rows = (
        [
            f"`{name}`",
            it["library"],
            language[name],
            it["server"] + (", five servers" * (it["server_kind"] == "redlock")),
            verdict(it, defects),
        ]
        for name, it in by_name.items()
    )
    return Template((ROOT / ".ci/libraries.md").read_text()).substitute(
        total=len(cards),
        affected=sum(bool(failures(card)) for card in cards),
        summary=table(["`--library`", "Version", "Language", "Server", "Defects"], rows),
        defects="\n\n".join(describe(defect, by_name[defect["libraries"][0]]) for defect in defects),
    )


def main(fencepost: str, directory: Path, selection: list[str]) -> None:
    directory.mkdir(parents=True, exist_ok=True)
    language = languages(fencepost)
    defects = tomllib.loads((REPRODUCTIONS / "defects.toml").read_text())["defect"]
    if not selection or not set(selection) <= {*language, *language.values()}:
        sys.exit(__doc__)
    selected = [name for name in language if name in selection or language[name] in selection]
    for name in selected:
        card = audit(fencepost, name, directory)
        known = {**stored(card["checks"]), name: card}
        cards = [known[it] for it in language if it in known]
        store(cards)
    for defect in defects:
        if set(defect["libraries"]) & set(selected):
            reproduce(defect)
    if problems := disagreements(cards, defects):
        sys.exit("\n".join([*problems, f"read the evidence in {directory}, then update docs/reproductions"]))
    (ROOT / "docs/libraries.md").write_text(page(cards, language, defects))
    (ROOT / "docs/data/libraries.csv").write_text(matrix(cards))


if __name__ == "__main__":
    main(sys.argv[1], Path(sys.argv[2]), sys.argv[3:])
