//! README, docs/libraries.md and the report card classify the stored audits of published libraries alike.

use std::collections::BTreeSet;

use fencepost_audit::library::result::{Audit, CheckResult};
use fencepost_reports::status::Status;
use fencepost_scenarios::failure::checks::{Check, Severity};
use serde_json::Value;

use crate::support::schema::{assert_described, published};

const PAGE: &str = include_str!("../../../docs/libraries.md");

fn unwrapped(text: &str) -> String {
    Vec::from_iter(text.split_whitespace()).join(" ")
}

/// Returns the JSON card of each stored audit, with only its failed safety and availability checks.
fn cards() -> Vec<Value> {
    let stored =
        std::fs::read_to_string(concat!(env!("CARGO_MANIFEST_DIR"), "/.ci/libraries.jsonl")).unwrap();
    let card = |line: &str| {
        let stored: Value = serde_json::from_str(line).unwrap();
        let audit = Audit {
            adapter: stored["adapter"].as_str().map(Into::into),
            library: stored["library"].as_str().unwrap().into(),
            server_kind: stored["server_kind"].as_str().unwrap().into(),
            is_election: stored["election"] == true,
            results: (Check::ALL.iter())
                .filter(|check| {
                    check.severity() != Severity::Caution && stored["statuses"][check.name()] == "failed"
                })
                .map(|check| CheckResult::new(*check, Status::Failed, String::new()))
                .collect(),
            ..Audit::default()
        };
        serde_json::from_str(&fencepost_audit::library::report::json(&audit)).unwrap()
    };
    stored.lines().map(card).collect()
}

fn failures(card: &Value) -> impl Iterator<Item = &Value> {
    card["checks"].as_array().unwrap().iter()
}

#[test]
fn the_page_classifies_each_stored_failure_as_its_card_does() {
    let (bugs, limits) =
        PAGE.split_once("\n## Bugs\n").unwrap().1.split_once("\n## Documented limits\n").unwrap();
    let (schema, mut compared) = (published("audit.schema.json"), 0);
    for card in cards() {
        let [adapter, library] = ["adapter", "library"].map(|field| card[field].as_str().unwrap());
        let row = PAGE.lines().find(|line| line.starts_with(&format!("| `{adapter}` |"))).unwrap();
        let [.., bug_cell, limit_cell, _] = Vec::from_iter(row.split('|'))[..] else { panic!("{row}") };
        for failure in failures(&card) {
            let (check, known) = (failure["name"].as_str().unwrap(), &failure["known_failure"]);
            assert_eq!(known["same_version"], true, "{adapter} fails {check}, which is not classified");
            let (section, cell) =
                if known["kind"] == "bug" { (bugs, bug_cell) } else { (limits, limit_cell) };
            assert!(cell.contains(check), "{check} is in the wrong column: {row}");

            let heading = format!("{library}: {}\n", known["title"].as_str().unwrap());
            let entry =
                unwrapped(section.split("### ").find(|entry| entry.starts_with(&heading)).expect(&heading));
            let sources = known["sources"].as_array().unwrap();
            assert!(!sources.is_empty(), "{heading}");
            let facts = [&known["basis"], &known["fixed_in"], &known["unfixed_in"]];
            for fact in facts.into_iter().chain(sources).filter_map(Value::as_str) {
                assert!(entry.contains(fact), "run .ci/libraries.py: {fact} is missing in\n{entry}");
            }
            assert_described(&schema, card.clone(), "/checks/0/known_failure");
            compared += 1;
        }
    }
    assert!(compared > 0);
}

#[test]
fn readme_and_the_page_count_bugs_limits_and_projects() {
    let known: toml::Table = include_str!("../../../audit/src/library/report/known.toml").parse().unwrap();
    let projects = |cards: &[&Value]| {
        let project = |card: &&Value| {
            let (product, _version) = card["library"].as_str().unwrap().rsplit_once(' ').unwrap();
            known["projects"].get(product).map_or(product, |shared| shared.as_str().unwrap()).to_owned()
        };
        BTreeSet::from_iter(cards.iter().map(project)).len()
    };
    let cards = cards();
    let (with_bugs, with_limits): (Vec<_>, Vec<_>) = (cards.iter())
        .filter(|card| failures(card).next().is_some())
        .partition(|card| failures(card).any(|failure| failure["known_failure"]["kind"] == "bug"));
    let figures = format!(
        "found a bug in {} of {} library configurations ({} of {} projects), and documented limits in {} more",
        with_bugs.len(),
        cards.len(),
        projects(&with_bugs),
        projects(&Vec::from_iter(&cards)),
        with_limits.len()
    );
    let readme = include_str!("../../../README.md").replace("](docs/libraries.md)", "").replace('[', "");
    for text in [&readme, PAGE] {
        assert!(unwrapped(text).contains(&figures), "missing: {figures}");
    }
}
