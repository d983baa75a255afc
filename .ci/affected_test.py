"""Holds the map of `.ci/check` to the repository, so that a rename or a new dependency cannot make it skip a test."""

import re
import unittest

from affected import (
    CRATES,
    LINTERS,
    MARKS,
    ROOT,
    RULES,
    Needs,
    full_steps,
    gate_steps,
    needs_of,
    seeded,
    skipped_steps,
    snapshot_prefixes,
)

ALL_RULES = [needs for _, needs in RULES + LINTERS + MARKS if needs]


def known(path: str) -> Needs:
    needs = needs_of(path)
    assert needs, path
    return needs


def selects(needs: Needs, test: str) -> bool:
    return any(re.search(pattern, test) for pattern in needs.tests)


class MapTest(unittest.TestCase):
    def test_every_named_step_exists(self) -> None:
        for needs in ALL_RULES:
            self.assertLessEqual(needs.steps, set(gate_steps()))
            self.assertLessEqual(needs.full, set(full_steps()))
        self.assertLessEqual(set(skipped_steps(Needs())), set(gate_steps()))

    def test_every_named_subject_exists(self) -> None:
        for needs in ALL_RULES:
            for module in re.findall(r"\^fencepost (\S+)::", "\n".join(needs.tests)):
                self.assertTrue((ROOT / "tests/checks" / f"{module.replace('::', '/')}.rs").is_file(), module)

    def test_a_subject_selects_itself(self) -> None:
        for file in (ROOT / "tests/checks").glob("*.rs"):
            self.assertTrue(selects(known(f"tests/checks/{file.name}"), f"fencepost {file.stem}::test"), file.name)

    def test_a_crate_selects_itself_and_the_crates_that_depend_on_it(self) -> None:
        for crate in CRATES:
            manifest = (ROOT / crate / "Cargo.toml").read_text(encoding="utf-8")
            for used in [crate, *re.findall(r"^fencepost-(\w+)", manifest, re.MULTILINE)]:
                self.assertTrue(selects(known(f"{used}/src/lib.rs"), f"fencepost-{crate} test"), f"{used}, {crate}")

    def test_the_job_audit_and_the_log_checker_depend_on_no_model(self) -> None:
        for crate in ["job", "logs", "reports"]:
            self.assertFalse(selects(known("models/src/lib.rs"), f"fencepost-{crate} test"), crate)

    def test_a_review_selects_the_other_subjects_that_run_one(self) -> None:
        for subject in ["scenarios::idle_faults", "replay::outages"]:
            self.assertTrue(selects(known("review/src/lib.rs"), f"fencepost {subject}::test"), subject)

    def test_slow_tests_run_only_if_they_or_their_inputs_change(self) -> None:
        for path in ["tests/checks/review/designs.toml", "tests/checks/released.rs", "README.md"]:
            self.assertIn("slow_tests", known(path).steps, path)
        for path in ["review/src/review/json.rs", "job/src/report/json.rs"]:
            self.assertNotIn("slow_tests", known(path).steps, path)
            self.assertEqual(snapshot_prefixes(known(path)), [], "a slow test's snapshot would look stray")

    def test_an_unknown_path_selects_everything(self) -> None:
        for path in ["new/lib.rs", "job/Cargo.toml", "job/build.rs", "tests/checks/new.rs", ".ci/gate", "build.rs"]:
            self.assertIsNone(needs_of(path), path)

    def test_a_page_selects_the_tests_that_quote_it(self) -> None:
        self.assertTrue(selects(known("docs/contract.md"), "fencepost-checker blame::total::test"))
        self.assertTrue(selects(known("docs/storage.md"), "fencepost-reports recipe::tests::test"))
        self.assertFalse(selects(known("docs/storage.md"), "fencepost-checker blame::total::test"))

    def test_a_removed_file_selects_the_links_of_the_manual(self) -> None:
        self.assertTrue(selects(known("logs/tests/checks/removed.rs"), "fencepost manual::pages::test"))
        self.assertFalse(selects(known("logs/tests/checks/main.rs"), "fencepost manual::pages::test"))

    def test_a_snapshot_is_among_those_that_its_change_checks(self) -> None:
        snapshots = [*ROOT.glob("tests/**/*.snap"), *ROOT.glob("*/tests/**/*.snap")]
        self.assertTrue(snapshots)
        for path in (str(snapshot.relative_to(ROOT)) for snapshot in snapshots):
            self.assertTrue(path.startswith(tuple(snapshot_prefixes(known(path)))), path)

    def test_a_seed_selects_the_property_tests(self) -> None:
        self.assertTrue(selects(seeded(), "fencepost-models swarm::test"))
        self.assertTrue(selects(seeded(), "fencepost-models-unit systems::redis::keyspace::tests::test"))
        self.assertFalse(selects(seeded(), "fencepost review::test"))


if __name__ == "__main__":
    unittest.main()
