//! `fencepost teach` without a terminal.

use crate::support::{fencepost, refused};

#[test]
fn a_lesson_asks_shows_and_changes_one_thing() {
    let ran = fencepost(&["teach", "fence"]);
    assert_eq!(ran.code, 0, "{}", ran.stderr);
    insta::assert_snapshot!(ran.stdout);
}

#[test]
fn a_lesson_shows_a_proof_and_a_counterexample() {
    let text = fencepost(&["teach", "late-write"]).stdout;
    let (_, search) = text.split_once("Every possible run").expect(&text);
    assert!(search.contains("With --fence token: Proved for 3 clients"), "{search}");
    assert!(
        search.contains("B reads the data.\nA writes back its copy with its update.\nB writes"),
        "{search}"
    );
}

#[test]
fn all_lessons_are_listed() {
    let ran = fencepost(&["teach"]);
    assert_eq!(ran.code, 0, "{}", ran.stderr);
    insta::assert_snapshot!(ran.stdout);
}

#[test]
fn a_number_selects_a_lesson() {
    assert_eq!(fencepost(&["teach", "3"]).stdout, fencepost(&["teach", "fence"]).stdout);
    for number in ["0", "14", "-1", "99999999999999999999"] {
        refused(&["teach", number], &[&format!("there is no lesson `{number}`"), "from 1 to 13"]);
    }
}

#[test]
fn overrides_show_results_without_claims() {
    let ran = fencepost(&["teach", "pause", "--set", "lease=30s", "--set", "pause=12s"]);
    assert_eq!(ran.code, 0, "{}", ran.stderr);
    assert!(ran.stdout.contains("blame            none"), "{}", ran.stdout);
}

#[test]
fn unknown_lessons_and_parameters_are_rejected() {
    refused(&["teach", "paus"], &["there is no lesson `paus`", "late-write"]);
    refused(&["teach", "pause", "--set", "lesae=3s"], &["lease"]);
    refused(&["teach", "--set", "lease=3s"], &["LESSON"]);
}
