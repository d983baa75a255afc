//! Runs saved by earlier releases keep opening.

use std::fs;
use std::path::{Path, PathBuf};

use fencepost::scenarios::saved::{MODEL_REVISION, SavedRun};
use serde_json::Value;

use crate::support::{Ran, fencepost, names_in, program, refused, scratch};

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

/// Returns the lines of `CASES.tsv` that review a design, and the others.
fn cases() -> (Vec<&'static str>, Vec<&'static str>) {
    include_str!("../released/CASES.tsv").lines().skip(1).partition(|case| case.starts_with("review "))
}

#[test]
fn every_released_run_and_the_oldest_design_keep_their_findings() {
    let (reviews, others) = cases();
    assert_unchanged(&others);
    assert_unchanged(&reviews[..1]);
}

#[test]
#[ignore = "slow: cargo test-slow runs it"]
fn slow_every_later_design_keeps_its_findings() {
    let (reviews, _) = cases();
    assert_unchanged(&reviews[1..]);
}

fn assert_unchanged(cases: &[&str]) {
    for case in cases {
        let fields: Vec<&str> = case.split('\t').collect();
        let arguments: Vec<&str> = fields[0].split(' ').collect();
        let ran = Ran::of(program(&arguments).current_dir(released()).output().unwrap());
        assert_eq!(ran.code.to_string(), fields[1], "{case}: {}", ran.stderr);
        let output = Vec::from_iter(ran.stdout.split_whitespace()).join(" ");
        for part in fields[3..].iter().flat_map(|parts| parts.split('|')) {
            assert!(output.contains(part), "{}: {part:?} is missing in\n{}", fields[0], ran.stdout);
        }
        if arguments[0] == "replay" && arguments[1].ends_with("/run.json") {
            let (_, revision) = SavedRun::read_with_revision(&released().join(arguments[1])).unwrap();
            // A run of the current revision is simulated again.
            let check = if revision == Some(MODEL_REVISION) {
                "(as saved, and again on a second run)\n"
            } else {
                "(stored history, verified)\n"
            };
            assert!(
                ran.stdout.contains("What happened") && ran.stdout.ends_with(check),
                "{case}: {}",
                ran.stdout
            );
            if revision.is_none() && !arguments[1].contains("/live-") {
                assert_eq!(
                    ran.stderr,
                    format!(
                        "model revision unknown (current: {MODEL_REVISION}): replaying the stored history\n"
                    )
                );
            }
        }
    }
}

#[test]
fn every_released_file_has_a_case_and_every_run_a_page() {
    for release in names_in(&released()).iter().filter(|it| *it != "CASES.tsv") {
        for name in names_in(&released().join(release)) {
            let has_case =
                |path: &str| include_str!("../released/CASES.tsv").contains(&format!("{release}/{path}"));
            assert!(has_case(&name), "{name}");
            let run = released().join(release).join(&name);
            if run.is_dir() && !run.join("history.jsonl").exists() {
                names_in(&run).iter().for_each(|file| assert!(has_case(&format!("{name}/{file}")), "{file}"));
            } else if run.is_dir() {
                let ran = fencepost(&["report", run.to_str().unwrap(), "--output", "-"]);
                assert!(ran.code == 0 && ran.stdout.contains("<svg"), "{name}: {}", ran.stderr);
            }
        }
    }
}

/// Copies the released shards after `edit`, which gets the number of each, and merges them into every format.
fn merged(name: &str, edit: impl Fn(u8, &mut Value)) -> (Ran, PathBuf) {
    let dir = scratch(name);
    for number in [1, 2] {
        let name = format!("hunt-{number}.json");
        let mut shard =
            serde_json::from_slice(&fs::read(released().join("7fe7864").join(&name)).unwrap()).unwrap();
        edit(number, &mut shard);
        fs::write(dir.join(name), shard.to_string()).unwrap();
    }
    let line = "merge hunt-1.json hunt-2.json --json all.json --junit all.xml --report all.html --save found";
    (Ran::of(program(&Vec::from_iter(line.split(' '))).current_dir(&dir).output().unwrap()), dir)
}

fn make_older(shard: &mut Value) {
    shard["version"] = "0.0.1".into();
    shard["model_revision"] = (MODEL_REVISION - 1).into();
    shard["fingerprint"] = "0".repeat(64).into();
}

#[test]
fn shards_of_an_earlier_revision_report_their_findings_in_every_format() {
    // With its pause shortened, the first finding stands for one that the models no longer reproduce.
    let (ran, dir) = merged("released-shards", |number, shard| {
        make_older(shard);
        if number == 1 {
            let scenario = &mut shard["findings"][0]["counterexample"]["scenario"];
            *scenario = scenario.as_str().unwrap().replace("\"45s\"", "\"1ms\"").into();
        }
    });
    assert_eq!(ran.code, 1, "{}", ran.stderr);
    let read = |name: &str| fs::read_to_string(dir.join(name)).unwrap();
    let document: Value = serde_json::from_str(&read("all.json")).unwrap();
    assert_eq!(document["model_revision"], MODEL_REVISION - 1);
    let findings = document["findings"].as_array().unwrap();
    assert_eq!(findings.len(), 3);
    let saved = Vec::from_iter(names_in(&dir.join("found")).iter().map(|it| read(&format!("found/{it}"))));
    let text = Vec::from_iter(ran.stdout.split_whitespace()).join(" ");
    for finding in findings {
        assert!(saved.iter().any(|it| finding["counterexample"]["scenario"] == *it));
        for output in [&text, &read("all.xml"), &read("all.html")] {
            assert!(output.contains(finding["cause"].as_str().unwrap()), "{output}");
            assert!(output.contains("so a replay may differ"), "{output}");
        }
    }
    let page = read("all.html");
    // The models have changed since the shards were written, so another finding may be lost too.
    let replayed = [1, 2, 3].map(|number| page.contains(&format!("id=\"f{number}-a")));
    assert!(!replayed[0] && replayed.contains(&true), "{replayed:?}");
    assert_eq!(page.matches("do not reproduce this run").count(), replayed.iter().filter(|it| !**it).count());
}

#[test]
fn shards_of_different_revisions_do_not_merge() {
    let (ran, _) = merged("released-mixed", |number, shard| shard["model_revision"] = number.into());
    assert!(ran.code == 2 && ran.stderr.contains("`model_revision` is 1 in one and 2"), "{}", ran.stderr);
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
fn a_damaged_run_of_a_release_is_not_blamed_on_its_version() {
    let run = edited("released-damaged", "run.json", "\"seed\"", "\"sede\"");
    refused(&["replay", &run], &["run.json:", "sede"]);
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
