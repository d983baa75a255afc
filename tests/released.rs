//! Runs saved by earlier releases keep opening.

use std::fs;
use std::path::{Path, PathBuf};

use fencepost::scenarios::saved::{MODEL_REVISION, SavedRun};

use crate::support::{Ran, fencepost, program, refused, scratch};

fn released() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/released")
}

/// Copies a run that the current models do not reproduce, replacing `from` with `to` in one of its files.
fn edited(name: &str, file: &str, from: &str, to: &str) -> String {
    let copy = scratch(name);
    for part in ["run.json", "history.jsonl"] {
        let text =
            fs::read_to_string(released().join("dd15b93/gc-pause-redis-write-ledger-2").join(part)).unwrap();
        assert!(part != file || text.contains(from));
        fs::write(copy.join(part), if part == file { text.replace(from, to) } else { text }).unwrap();
    }
    copy.to_str().unwrap().to_owned()
}

#[test]
fn every_released_run_replays_and_keeps_its_findings() {
    for case in include_str!("released/CASES.tsv").lines().skip(1) {
        let fields: Vec<&str> = case.split('\t').collect();
        let arguments: Vec<&str> = fields[0].split(' ').collect();
        let ran = Ran::of(program(&arguments).current_dir(released()).output().unwrap());
        assert_eq!(ran.code.to_string(), fields[1], "{case}: {}", ran.stderr);
        if arguments[0] == "replay" {
            assert_eq!(
                ran.stderr,
                format!("model revision unknown (current: {MODEL_REVISION}): replaying the stored history\n")
            );
            assert!(
                ran.stdout.contains("What happened") && ran.stdout.ends_with("(stored history, verified)\n")
            );
        }
    }
}

#[test]
fn other_revisions_versions_and_line_endings_replay() {
    for (file, from, to) in [
        ("run.json", "\"seed\"", "\"model_revision\": 9999, \"seed\""),
        ("run.json", "\"0.1.0\"", "\"0.0.1\""),
        ("history.jsonl", "\n", "\r\n"),
    ] {
        let ran = fencepost(&["replay", &edited("released-other", file, from, to)]);
        assert!(ran.code == 0 && ran.stdout.contains("LOST"), "{to}: {}", ran.stderr);
    }
}

#[test]
fn a_changed_or_missing_history_is_bad_input() {
    let run = edited("released-changed", "history.jsonl", "client-1", "client-9");
    refused(&["replay", &run], &["history.jsonl: the history changed after it was saved"]);
    refused(&["replay", &run, "--trace", "-"], &["without --trace"]);
    fs::remove_file(Path::new(&run).join("history.jsonl")).unwrap();
    refused(&["replay", &run], &["the current models do not reproduce this run"]);
}

#[test]
fn a_new_run_records_its_revision_and_still_deserializes_as_a_saved_run() {
    let directory = scratch("released-new");
    fencepost(&[
        "scenario",
        "failover",
        "--lock",
        "raft",
        "--fence",
        "off",
        "--seed",
        "0",
        "--save",
        directory.to_str().unwrap(),
    ]);
    let file = directory.join("failover-etcd-off-ledger-0/run.json");
    let run: SavedRun = serde_json::from_slice(&fs::read(&file).unwrap()).unwrap();
    assert_eq!(SavedRun::read_with_revision(&file).unwrap(), (run, Some(MODEL_REVISION)));
    assert!(fencepost(&["replay", file.to_str().unwrap()]).stdout.contains("(as saved, and again"));
}
