"""Audits shipped adapters and rewrites docs/libraries.md and docs/data/libraries.csv.

Usage: python3 .ci/libraries.py [PATH_OF_FENCEPOST DIRECTORY_FOR_REPORT_CARDS LIBRARY_OR_LANGUAGE...]

`.ci/full libraries modules` installs what this needs. The other adapters keep their results in .ci/libraries.jsonl.
Without arguments, nothing is audited.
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
from reproduce import reproduce

ROOT = Path(__file__).resolve().parent.parent
RESULTS = ROOT / ".ci/libraries.jsonl"
# The severity of each check in the latest audit, so that the page can be rewritten without a binary.
CHECKS = ROOT / ".ci/library-checks.json"
KNOWN = tomllib.loads((ROOT / "audit/src/library/report/known.toml").read_text())
INCONCLUSIVE = 5
Record = dict[str, Any]


def languages() -> dict[str, str]:
    """Return the language of each shipped adapter from the manual."""
    section = (ROOT / "docs/adapters.md").read_text().partition("## Shipped adapters")[2]
    rows = re.findall(r"^\| (\w+) \| (.+) \|$", section, re.MULTILINE)
    return {name: language for language, names in rows for name in re.findall(r"`([a-z][\w-]*)`", names)}


def require_all_documented(fencepost: str) -> None:
    refusal = subprocess.run([fencepost, "audit", "--library", "?"], capture_output=True, text=True).stderr
    listed = re.search(r"available:((?:\s*[\w-]+,)*\s*[\w-]+)", refusal)
    if not listed or set(listed[1].replace(",", " ").split()) != set(languages()):
        sys.exit(f"docs/adapters.md must list exactly the shipped adapters:\n{refusal}")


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
    CHECKS.write_text(json.dumps({check["name"]: check["severity"] for check in card["checks"]}, indent=2) + "\n")
    (directory / f"{library}.json").write_text(ran.stdout)
    print(f"-- {card['library']}: {card['conclusion']}", flush=True)
    return card


def stored() -> dict[str, Record]:
    """Return the stored results as cards."""
    severities: dict[str, str] = json.loads(CHECKS.read_text())
    cards = [json.loads(line) for line in RESULTS.read_text().splitlines()]
    for card in cards:
        if unknown := set(card["statuses"]) - set(severities):
            sys.exit(f"the audit no longer has the checks {', '.join(sorted(unknown))}")
        card["checks"] = [
            {"name": name, "severity": severity, "status": card["statuses"].get(name, "not-tested")}
            for name, severity in severities.items()
        ]
    return {card["adapter"]: card for card in cards}


def store(cards: Iterable[Record]) -> None:
    fields = ["adapter", "library", "server", "server_kind", "election", "statuses", "behaviour"]
    RESULTS.write_text("".join(json.dumps({it: card[it] for it in fields}) + "\n" for card in cards))


def is_undecided(card: Record) -> bool:
    return any(it["status"] == "inconclusive" and it["severity"] != "caution" for it in card["checks"])


def failures(card: Record) -> list[str]:
    return [it["name"] for it in card["checks"] if it["status"] == "failed" and it["severity"] != "caution"]


def release(failure: Record) -> str:
    return f"{failure['product']} {failure['version']}"


def disagreements(cards: list[Record]) -> list[str]:
    found = {(card["adapter"], card["library"], check) for card in cards for check in failures(card)}
    known = {
        (name, release(it), check) for it in KNOWN["failure"] for name in it["libraries"] for check in it["checks"]
    }
    return [
        f"{name} fails {check} in {library}, which has no entry" for name, library, check in sorted(found - known)
    ] + [
        f"{name} has an entry for {check} in {library}, but no such result"
        for name, library, check in sorted(known - found)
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


def known_failures(card: Record, kind: str) -> list[Record]:
    return [it for it in KNOWN["failure"] if card["adapter"] in it["libraries"] and it["kind"] == kind]


def shows(card: Record, kind: str) -> bool:
    """Return whether the audit itself found a failure of that kind."""
    return any(it["checks"] for it in known_failures(card, kind))


def project(card: Record) -> str:
    product: str = card["library"].rpartition(" ")[0]
    shared: dict[str, str] = KNOWN["projects"]
    return shared.get(product, product)


def bugs_cell(card: Record) -> str:
    parts = []
    for bug in known_failures(card, "bug"):
        checks = ", ".join(f"**{name}**" for name in bug["checks"]) or "one that the audit misses"
        parts.append(f"{checks} (fixed in {bug['fixed_in']})" if "fixed_in" in bug else checks)
    found = ", ".join(parts) or ("inconclusive" if is_undecided(card) else "none found")
    undecided = ", ".join(it["name"] for it in card["checks"] if it["status"] == "inconclusive")
    return f"{found} ({undecided} inconclusive)" if undecided else found


def fix(bug: Record) -> str:
    if "fixed_in" not in bug:
        return f"Not fixed as of {bug['unfixed_in']}."
    return f"Fixed in {bug['fixed_in']}" + (f", but not in {bug['unfixed_in']}." if "unfixed_in" in bug else ".")


def link(url: str) -> str:
    """Return a link that is named after the file, or else after the site."""
    parts = url.split("/")
    if parts[2] != "github.com":
        return f"[{parts[2].removeprefix('www.')}]({url})"
    return f"[`{parts[-1]}` at {parts[6]}]({url})"


def describe(failure: Record) -> str:
    names, checks = (", ".join(f"`{name}`" for name in failure[field]) for field in ("libraries", "checks"))
    result = f"Fails {checks} in {names}." if checks else f"The audit of {names} misses this."
    status = f" **{fix(failure)}**" if failure["kind"] == "bug" else ""
    paragraphs = [
        f"### {release(failure)}: {failure['title']}",
        failure["text"],
        f"{failure['basis']}{status}\nSources: {', '.join(map(link, failure['sources']))}.",
        f"{result} Reproduction: [{failure['script']}](reproductions/{failure['script']}).",
    ]
    return "\n\n".join(paragraphs)


def page(cards: list[Record]) -> str:
    language = languages()
    rows = (
        [
            f"`{card['adapter']}`",
            card["library"],
            language[card["adapter"]],
            card["server"] + (", five servers" * (card["server_kind"] == "redlock")),
            bugs_cell(card),
            ", ".join(name for limit in known_failures(card, "limit") for name in limit["checks"]),
        ]
        for card in cards
    )
    with_bugs = [card for card in cards if shows(card, "bug")]
    return Template((ROOT / ".ci/libraries.md").read_text()).substitute(
        total=len(cards),
        projects=len(set(map(project, cards))),
        with_bugs=len(with_bugs),
        projects_with_bugs=len(set(map(project, with_bugs))),
        with_limits=sum(shows(card, "limit") and not shows(card, "bug") for card in cards),
        summary=table(["`--library`", "Version", "Language", "Server", "Bugs", "Documented limits"], rows),
        bugs="\n\n".join(describe(it) for it in KNOWN["failure"] if it["kind"] == "bug"),
        limits="\n\n".join(describe(it) for it in KNOWN["failure"] if it["kind"] == "limit"),
    )


def measure(fencepost: str, directory: Path, selection: list[str]) -> None:
    """Audit the selected adapters, store their results, and reproduce their known failures."""
    directory.mkdir(parents=True, exist_ok=True)
    require_all_documented(fencepost)
    language = languages()
    if not set(selection) <= {*language, *language.values()}:
        sys.exit(__doc__)
    selected = [name for name in language if name in selection or language[name] in selection]
    for name in selected:
        cards = {**stored(), name: audit(fencepost, name, directory)}
        store(cards[it] for it in language if it in cards)
    for failure in KNOWN["failure"]:
        if set(failure["libraries"]) & set(selected):
            reproduce(failure)


def main(arguments: list[str]) -> None:
    advice = "update audit/src/library/report/known.toml and docs/reproductions"
    if len(arguments) >= 3:
        measure(arguments[0], Path(arguments[1]), arguments[2:])
        advice = f"read the evidence in {arguments[1]}, then {advice}"
    elif arguments:
        sys.exit(__doc__)
    cards = list(stored().values())
    if problems := disagreements(cards):
        sys.exit("\n".join([*problems, advice]))
    (ROOT / "docs/libraries.md").write_text(page(cards))
    (ROOT / "docs/data/libraries.csv").write_text(matrix(cards))


if __name__ == "__main__":
    main(sys.argv[1:])
