//! Reviews the designs of `designs.toml`. To review only some, set `FENCEPOST_DESIGNS` to a part of their flags.

use std::collections::{BTreeMap, BTreeSet};
use std::env;

use serde::Deserialize;
use serde_json::Value;

use super::{check_screen, text, words};
use crate::support::review::{Stage, shared_review};

#[derive(Clone, Copy, Deserialize, PartialEq)]
#[serde(rename_all = "lowercase")]
enum Tier {
    Quick,
    Slow,
    Exhaustive,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Row {
    why: String,
    tier: Tier,
    flags: String,
    stage: Option<String>,
    #[serde(default)]
    is_long: bool,
    exit: i32,
    #[serde(default)]
    says: Vec<String>,
    #[serde(default)]
    omits: Vec<String>,
    #[serde(default)]
    json: BTreeMap<String, Value>,
}

impl Row {
    fn stage(&self) -> Stage {
        match self.stage.as_deref() {
            Some("original") => Stage::Original,
            Some("fix") => Stage::Fix,
            Some("whole") | None => Stage::Whole,
            Some(other) => panic!("{}: there is no stage {other:?}", self.why),
        }
    }

    /// Reviews the design, and describes every way in which the result differs from the row.
    fn mismatch(&self) -> Option<String> {
        let flags = words(&self.flags);
        let (ran, json) = shared_review(self.stage(), &flags);
        let (text, review) = (text(&ran), &json["reviews"][0]);
        let mut problems = Vec::new();
        if ran.code != self.exit {
            problems.push(format!("exits with {}, not {}", ran.code, self.exit));
        }
        problems.extend(
            self.says
                .iter()
                .filter(|phrase| !text.contains(*phrase))
                .map(|phrase| format!("lacks {phrase:?}")),
        );
        problems.extend(
            self.omits.iter().filter(|phrase| text.contains(*phrase)).map(|phrase| format!("has {phrase:?}")),
        );
        for (pointer, expected) in &self.json {
            if review.pointer(pointer) != Some(expected) {
                problems.push(format!("{pointer} is {:?}, not {expected}", review.pointer(pointer)));
            }
        }
        if !self.is_long && !flags.contains(&"--verbose") {
            problems.extend(check_screen(&ran, json).err());
        }
        let heading = format!("{}\nreview {}", self.why, flags.join(" "));
        (!problems.is_empty()).then(|| format!("{heading}\n  {}\n{}", problems.join("\n  "), ran.stdout))
    }
}

fn rows() -> Vec<Row> {
    let mut table: BTreeMap<String, Vec<Row>> = toml::from_str(include_str!("designs.toml")).unwrap();
    let rows = table.remove("design").unwrap();
    assert!(table.is_empty(), "every row is a [[design]]");
    rows
}

fn assert_tier(tier: Tier) {
    let part = env::var("FENCEPOST_DESIGNS").unwrap_or_default();
    let rows = Vec::from_iter(rows().into_iter().filter(|row| row.tier == tier && row.flags.contains(&part)));
    assert!(!rows.is_empty(), "no design of this tier has {part:?} in its flags");
    let mismatches = Vec::from_iter(rows.iter().filter_map(Row::mismatch));
    assert!(mismatches.is_empty(), "{}", mismatches.join("\n"));
}

#[test]
fn no_design_has_two_rows() {
    let mut seen = BTreeSet::new();
    for row in rows() {
        let flags = words(&row.flags).join(" ");
        let unordered = BTreeSet::from_iter(flags.split("--").map(|flag| flag.trim().to_owned()));
        assert!(seen.insert(unordered), "add the expectations to the other row of {flags}");
    }
}

#[test]
fn the_quick_designs_are_reviewed_as_expected() {
    assert_tier(Tier::Quick);
}

#[test]
#[ignore = "slow: cargo test-slow runs it"]
fn slow_designs_are_reviewed_as_expected() {
    assert_tier(Tier::Slow);
}

#[test]
#[ignore = "exhaustive: .ci/full runs it"]
fn the_exhaustive_designs_are_reviewed_as_expected() {
    assert_tier(Tier::Exhaustive);
}
