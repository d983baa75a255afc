"""Maps the paths of a change to the checks that cover them. `.ci/check` runs those, and `.ci/run` runs all.

A test is selected by a regular expression for `PACKAGE TEST`, such as `^fencepost job::`.
"""

from __future__ import annotations

import argparse
import re
import shlex
import subprocess
import sys
import textwrap
from dataclasses import dataclass
from fnmatch import fnmatchcase
from functools import cache
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent


@dataclass(frozen=True)
class Needs:
    """What a change needs: patterns of tests, other steps of `.ci/run`, and steps of `.ci/full`."""

    tests: frozenset[str] = frozenset()
    steps: frozenset[str] = frozenset()
    full: frozenset[str] = frozenset()

    def __or__(self, other: Needs) -> Needs:
        return Needs(self.tests | other.tests, self.steps | other.steps, self.full | other.full)


def crates(names: str) -> Needs:
    """Selects every test of these crates. A name such as `models` includes `models-unit`."""
    return Needs(tests=frozenset(f"^fencepost-{name}" for name in names.split()))


def subjects(modules: str) -> Needs:
    """Selects these modules of `tests/checks`."""
    return Needs(tests=frozenset(f"^fencepost {module}::" for module in modules.split()))


def steps(names: str) -> Needs:
    return Needs(steps=frozenset(names.split()))


def full(names: str) -> Needs:
    return Needs(full=frozenset(names.split()))


ROOT_TESTS = Needs(tests=frozenset(["^fencepost "]))
REAL_SERVERS = steps("hidden live audit") | full("live job_audits")
# These pin the output of every command.
ANY_COMMAND = subjects("cli::json_schema manual released") | steps("docs")
REVIEW_IN_FULL = full("all_seeds benches live")

# What a crate needs beyond its own tests and those of the crates that depend on it.
CRATES = {
    "sim": full("kernel"),
    "linear": Needs(),
    "checker": Needs(),
    "models": Needs(),
    "input": Needs(),
    "reports": Needs(),
    "servers": Needs(),
    "logs": full("fresh_seeds"),
    "scenarios": full("fresh_seeds madsim"),
    # The tests of scenarios and replays also run a review, a hunt or a suite.
    "review": ROOT_TESTS | steps("tools browser") | REVIEW_IN_FULL,
    "job": subjects("job") | full("live job_audits"),
    "audit": subjects("audit cli symptom") | steps("hidden live audit tools") | full("live libraries"),
    "web": steps("clippy") | full("web"),
}


@cache
def of_crate(name: str) -> Needs:
    """Returns what a change to a crate needs. The manifests say which crates depend on it."""
    needs = crates(name) | CRATES[name] | ANY_COMMAND
    for other in CRATES:
        if f"\nfencepost-{name}." in (ROOT / other / "Cargo.toml").read_text(encoding="utf-8"):
            needs |= of_crate(other)
    return needs


# The first pattern that matches a path applies, and `*` also matches a slash.
# `None` selects everything, as does a path that matches no pattern.
RULES = [
    ("*Cargo.toml *Cargo.lock *build.rs", None),
    ("audit/adapters/go/* audit/adapters/java/*", of_crate("audit") | full("modules")),
    # The crate holds five commands, whose tests together take too long for each commit.
    ("review/src/review.rs review/src/review/*", crates("review") | subjects("review") | ANY_COMMAND | REVIEW_IN_FULL),
    ("src/*", ROOT_TESTS | REAL_SERVERS | steps("docs tools browser") | full("all_seeds")),
    ("web/tests/* web/benches/*", full("web")),
    ("web/book web/repository_links.py", full("book")),
    # A step that a test's prefix selects is added by `of_tests_in`.
    *((f"{name}/tests/*", crates(name)) for name in CRATES),
    *((f"{name}/*", of_crate(name)) for name in CRATES),
    ("tests/checks/main.rs tests/checks/support/*", ROOT_TESTS | REAL_SERVERS | steps("tools browser")),
    ("tests/checks/snapshots/* tests/custom_lock/*", ROOT_TESTS),
    *(
        (f"tests/checks/{file.name} tests/checks/{file.stem}/*", subjects(file.stem))
        for file in (ROOT / "tests/checks").glob("*.rs")
    ),
    ("tests/checks/*", None),
    ("tests/jobs/*", crates("job") | CRATES["job"]),
    ("tests/audit/* tests/live/* tests/recipes/*", crates("audit") | CRATES["audit"]),
    ("tests/released/*", subjects("released audit job hunt::saved_findings") | full("job_audits")),
    ("tests/*", ROOT_TESTS | crates("scenarios") | steps("browser") | full("all_seeds")),
    ("examples/re*.toml", ROOT_TESTS | crates("scenarios")),
    ("examples/*", ROOT_TESTS | REAL_SERVERS | steps("tools")),
    # The manual. The tests that quote a page are added by `of_readers`.
    ("docs/schemas/*", ROOT_TESTS | crates("scenarios") | steps("audit") | full("book")),
    (
        "docs/github-workflow.yml deploy/github-hunt.yml .github/workflows/*",
        subjects("manual::pages") | full("workflow"),
    ),
    ("docs/reproductions/*", subjects("manual::pages audit::known_failures") | full("libraries")),
    ("docs/causes.md", subjects("manual symptom::page") | full("book")),
    ("README.md docs/*", subjects("manual") | full("book")),
    ("*.md LICENSE-*", subjects("manual::pages")),
    ("action.yml dist/action", subjects("cli::action") | steps("shellcheck tools") | full("dist")),
    ("dist/* pyproject.toml", steps("shellcheck") | full("dist")),
    ("deploy/slurm/*", steps("shellcheck") | full("slurm")),
    ("deploy/kubernetes/*", full("kubernetes")),
    ("benches/*", steps("bench_format") | full("benches")),
    (".ci/full", steps("shellcheck check_map")),
    (".ci/affected.py .ci/affected_test.py", steps("check_map")),
]

# These apply in addition.
LINTERS = [
    ("*.rs", steps("format clippy")),
    ("*.py", steps("python")),
    ("*.js *.cjs *.mjs", steps("javascript")),
    ("*.php", steps("php")),
    ("*.rb", steps("ruby")),
    ("*.java", steps("java")),
    ("*.go *go.mod", steps("go")),
    ("web/book web/build", steps("shellcheck")),
    # The rules name modules of tests, which can be renamed.
    ("tests/checks/*.rs", steps("check_map")),
]

# What a Rust file needs if it has such text.
MARKS = [
    ("fn slow_", steps("slow_tests")),
    ("fn tools_", steps("tools")),
    ("fn browser_", steps("browser")),
    ("fn real_", REAL_SERVERS),
    ("kernel_", full("kernel")),
    ('ignore = "exhaustive', full("all_seeds")),
    ("proptest", full("fresh_seeds")),
]


def git(*arguments: str) -> list[str]:
    """Runs a Git command that has `-z`, and returns the paths that it prints."""
    done = subprocess.run(["git", *arguments], cwd=ROOT, capture_output=True, text=True, check=False)
    if done.returncode:
        sys.stderr.write(done.stderr)
        sys.exit(2)
    return done.stdout.split("\0")[:-1]


@cache
def sources() -> dict[str, str]:
    """Returns the text of each Rust file that can hold a test of the workspace."""
    crates = [ROOT, *(manifest.parent for manifest in ROOT.glob("*/Cargo.toml") if manifest.parent.name != "benches")]
    files = (file for crate in crates for part in ["src", "tests", "examples"] for file in (crate / part).rglob("*.rs"))
    return {str(file.relative_to(ROOT)): file.read_text(encoding="utf-8") for file in files}


def sources_with(text: str) -> list[str]:
    return [path for path, source in sources().items() if text in source]


def matches(path: str, patterns: str) -> bool:
    return any(fnmatchcase(path, pattern) for pattern in patterns.split())


def tests_in(source: str) -> Needs:
    """Selects the tests of a Rust file's module. A helper of integration tests stands for the module that holds it."""
    found = re.fullmatch(r"(?:(\w+)/)?(src|tests/checks|tests|examples)/(.+)\.rs", source)
    if not found:
        raise ValueError(f"{source} is in no crate")
    crate, directory, path = found.groups()
    package = f"^fencepost-{crate}[-a-z]* " if crate else "^fencepost "
    is_crate_root = directory in ("tests", "examples") or path in ("lib", "main") or path.startswith("support/")
    modules = path.split("/")
    if directory == "tests/checks" and "#[test]" not in sources()[source]:
        modules = modules[:1]
    return Needs(tests=frozenset([package if is_crate_root else package + "::".join(modules) + "::"]))


def of_tests_in(path: str) -> Needs:
    """Returns the steps that run the ignored tests of a file."""
    needs = Needs()
    for mark, marked in MARKS:
        if mark in sources().get(path, ""):
            needs |= marked
    return needs


def of_readers(path: str) -> Needs:
    """Selects the tests that name a file, since they can be in any crate."""
    needs = Needs()
    if matches(path, "README.md docs/* examples/* audit/tests/*.rs tests/checks/support/*"):
        for source in sources_with(Path(path).name + '"'):
            needs |= tests_in(source)
    return needs


def needs_of(path: str) -> Needs | None:
    """Returns what a change to this path needs, or `None` for everything."""
    needs = next((needs for patterns, needs in RULES if matches(path, patterns)), None)
    if needs is None:
        return None
    for patterns, linters in LINTERS:
        if matches(path, patterns):
            needs |= linters
    if not matches(path, "src/* */src/*"):
        # The change may be to a slow test's input or expectation.
        needs |= steps("slow_tests")
    if not (ROOT / path).exists():
        # The manual may link to it.
        needs |= subjects("manual::pages")
    return needs | of_tests_in(path) | of_readers(path)


def seeded() -> Needs:
    """Selects the tests that `PROPTEST_RNG_SEED` can affect."""
    needs = Needs()
    # A file that uses a strategy or a configuration from `support` has to name proptest too.
    for source in sources_with("proptest") + sources_with("PROPTEST_RNG_SEED"):
        if "/support/" not in source:
            needs |= tests_in(source)
    return needs


def gate_steps() -> list[str]:
    return re.findall(r"^  step (\w+)", (ROOT / ".ci/gate").read_text(encoding="utf-8"), re.MULTILINE)


def full_steps() -> list[str]:
    return subprocess.check_output([ROOT / ".ci/full", "--list"], text=True).split()


def skipped_steps(needs: Needs) -> list[str]:
    """Returns the steps of the gate to leave out. One that no rule knows always runs."""
    known = {step for _, rule in RULES + LINTERS if rule for step in rule.steps}
    # `tests` runs the selection, from both tiers if the slow one is needed.
    replaced = ["slow_tests"] + ([] if needs.tests else ["build", "tests", "snapshots"])
    return sorted(known - needs.steps) + replaced


def snapshot_prefixes(needs: Needs) -> list[str]:
    """Returns the beginnings of the paths of those snapshots whose tests are all selected."""
    prefixes = []
    for pattern in sorted(needs.tests) if "slow_tests" in needs.steps else []:
        if pattern in ROOT_TESTS.tests:
            prefixes.append("tests/")
        elif crate := re.fullmatch(r"\^fencepost-(\w+)", pattern):
            prefixes.append(f"{crate[1]}/")
        elif subject := re.fullmatch(r"\^fencepost (\w+)::", pattern):
            prefixes += [f"tests/checks/{subject[1]}/", f"tests/checks/snapshots/checks__{subject[1]}__"]
    return prefixes


def closing(needs: Needs | None) -> str:
    if needs is None:
        return "The change can also affect every slow check. Run:\n  .ci/full"
    slow = " ".join(step for step in full_steps() if step in needs.full)
    return "Before a push, run the remaining checks:\n  .ci/run" + (slow and f"\n  .ci/full {slow}")


def describe_tests(patterns: frozenset[str]) -> str:
    """Lists the patterns that no other one includes, as `job` for a crate and `fencepost job::` for a subject."""
    names = {pattern[1:].replace("[-a-z]*", "") for pattern in patterns}
    widest = [name for name in names if not any(name != other and name.startswith(other) for other in names)]
    return ", ".join(sorted(name.strip().removesuffix("::").replace(" ", "::") for name in widest)) or "none"


def print_plan(paths: list[str], unknown: list[str], needs: Needs, base: str) -> None:
    lines = [f"{len(paths)} {'path differs' if len(paths) == 1 else 'paths differ'} from {base}."]
    if unknown:
        lines.append(f"All of .ci/run is needed, because no narrower rule covers {unknown[0]}.")
    else:
        skipped = skipped_steps(needs)
        lines.append("Steps: " + (", ".join(step for step in gate_steps() if step not in skipped) or "none"))
        tiers = "Tests" if "slow_tests" in needs.steps else "Quick tests"
        lines.append(f"{tiers}: {describe_tests(needs.tests)}")
    for line in lines:
        print(textwrap.fill(line, 80, subsequent_indent="  ", break_on_hyphens=False))


def main() -> None:
    parser = argparse.ArgumentParser(prog=".ci/check", description=__doc__)
    parser.add_argument("base", nargs="?", default="HEAD", help="the commit to compare with")
    output = parser.add_mutually_exclusive_group()
    output.add_argument("--plan", action="store_true", help="print what would run")
    output.add_argument("--shell", action="store_true", help="print that as variables for .ci/check")
    output.add_argument("--seeded", action="store_true", help="print the patterns of the property tests")
    arguments = parser.parse_args()
    if arguments.seeded:
        print("\n".join(sorted(seeded().tests)))
        return

    # Without `--no-renames`, the old path of a moved file would be missing.
    paths = git("diff", "-z", "--name-only", "--no-renames", arguments.base, "--")
    paths += git("ls-files", "-z", "--others", "--exclude-standard")
    if not paths:
        parser.exit(2, f"Nothing differs from {arguments.base}. Name an earlier commit, as in `.ci/check HEAD~1`.\n")
    of_path = {path: needs_of(path) for path in paths}
    unknown = [path for path, needs in of_path.items() if needs is None]
    total = Needs()
    for needs in of_path.values():
        total |= needs or Needs()

    ending = closing(None if unknown else total)
    if arguments.shell:
        if not unknown:
            print("skipped=" + shlex.quote(f" {' '.join(skipped_steps(total))} "))
            print("export FENCEPOST_QUICK_ONLY=" + ("" if "slow_tests" in total.steps else "yes"))
            print(f"snapshot_prefixes=({shlex.join(snapshot_prefixes(total))})")
            print("test_patterns=" + shlex.quote("\n".join(sorted(total.tests))))
        print("closing=" + shlex.quote(ending))
    else:
        print_plan(paths, unknown, total, arguments.base)
        if arguments.plan:
            print(ending)


if __name__ == "__main__":
    main()
