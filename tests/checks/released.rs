//! Runs saved by earlier releases keep opening.

use std::fs;
use std::path::{Path, PathBuf};

use fencepost_scenarios::output::saved::{MODEL_REVISION, SavedRun};
use serde_json::Value;

use crate::support::{Ran, fencepost, names_in, program, refused, scratch};

const CASES: &str = include_str!("../released/CASES.tsv");
const STORED: &str = "replaying the stored history";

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

/// The work that a line of `CASES.tsv` needs, which decides its tier.
#[derive(PartialEq)]
enum Needs {
    Little,
    Review,
    Servers,
}

fn cases(wanted: Needs) -> Vec<&'static str> {
    let needs = |case: &str| match case.split(' ').next() {
        _ if case.contains(" --print\t") => Needs::Little,
        Some("review") => Needs::Review,
        Some("audit") => Needs::Servers,
        _ => Needs::Little,
    };
    let cases = Vec::from_iter(CASES.lines().skip(1).filter(|case| needs(case) == wanted));
    assert!(!cases.is_empty());
    cases
}

#[test]
fn every_released_run_and_the_oldest_design_keep_their_findings() {
    assert_unchanged(&cases(Needs::Little));
    assert_unchanged(&cases(Needs::Review)[..1]);
}

#[test]
#[ignore = "slow: cargo test-slow runs it"]
fn slow_every_later_design_keeps_its_findings() {
    assert_unchanged(&cases(Needs::Review)[1..]);
}

#[test]
#[ignore = "needs PostgreSQL and psycopg"]
fn real_job_files_of_releases_keep_their_verdicts() {
    assert_unchanged(&cases(Needs::Servers));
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
            // Either ending is right, so that correcting a model never fails this test.
            let is_measured =
                !SavedRun::measurement_notes(&released().join(arguments[1])).unwrap().is_empty();
            let is_stored = ran.stdout.ends_with("(stored history, verified)\n");
            let is_simulated = ran.stdout.ends_with("(as saved, and again on a second run)\n");
            assert!(
                ran.stdout.contains("What happened") && (is_stored || is_simulated),
                "{case}: {}",
                ran.stdout
            );
            assert!(is_stored || !is_measured, "{case}");
            assert_eq!(ran.stderr.contains(STORED), is_stored && !is_measured, "{case}: {}", ran.stderr);
        }
    }
}

#[test]
fn every_released_file_has_a_case_and_every_run_a_page() {
    for release in names_in(&released()).iter().filter(|name| *name != "CASES.tsv") {
        // A schema is covered by the case of the job file that names it.
        let job = fs::read_to_string(released().join(release).join("job.toml")).unwrap_or_default();
        for name in names_in(&released().join(release)) {
            let has_case = |path: &str| CASES.contains(&format!("{release}/{path}"));
            assert!(has_case(&name) || job.contains(&format!("schema = \"{name}\"")), "{name}");
            let run = released().join(release).join(&name);
            if run.join("job.toml").exists() {
                assert!(has_case(&format!("{name}/job.toml")), "{name}");
            } else if run.is_dir() && !run.join("history.jsonl").exists() {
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

/// Shortens the pause of the first finding, which then stands for one that the models no longer reproduce.
fn outdate_first_finding(number: u8, shard: &mut Value) {
    if number == 1 {
        let scenario = &mut shard["findings"][0]["counterexample"]["scenario"];
        *scenario = scenario.as_str().unwrap().replace("\"45s\"", "\"1ms\"").into();
    }
}

#[test]
fn a_finding_that_is_not_reproduced_has_no_timeline_even_within_a_revision() {
    let (ran, dir) = merged("released-same-revision", |number, shard| {
        shard["model_revision"] = MODEL_REVISION.into();
        outdate_first_finding(number, shard);
    });
    let page = fs::read_to_string(dir.join("all.html")).expect(&ran.stderr);
    assert!(page.contains("do not reproduce this run") && !page.contains("id=\"f1-a"));
}

#[test]
fn shards_of_an_earlier_revision_report_their_findings_in_every_format() {
    let (ran, dir) = merged("released-shards", |number, shard| {
        make_older(shard);
        outdate_first_finding(number, shard);
    });
    assert_eq!(ran.code, 1, "{}", ran.stderr);
    let read = |name: &str| fs::read_to_string(dir.join(name)).unwrap();
    let document: Value = serde_json::from_str(&read("all.json")).unwrap();
    assert_eq!(document["model_revision"], MODEL_REVISION - 1);
    let findings = document["findings"].as_array().unwrap();
    assert_eq!(findings.len(), 3);
    let saved =
        Vec::from_iter(names_in(&dir.join("found")).iter().map(|name| read(&format!("found/{name}"))));
    let text = Vec::from_iter(ran.stdout.split_whitespace()).join(" ");
    for finding in findings {
        let scenario = finding["counterexample"]["scenario"].as_str().unwrap();
        assert!(saved.iter().any(|file| file.starts_with(scenario)));
        for output in [&text, &read("all.xml"), &read("all.html")] {
            assert!(output.contains(finding["cause"].as_str().unwrap()), "{output}");
            assert!(output.contains("so a replay may differ"), "{output}");
        }
    }
    let page = read("all.html");
    // The models have changed since the shards were written, so another finding may be lost too.
    let replayed = [1, 2, 3].map(|number| page.contains(&format!("id=\"f{number}-a")));
    assert!(!replayed[0] && replayed.contains(&true), "{replayed:?}");
    assert_eq!(
        page.matches("do not reproduce this run").count(),
        replayed.iter().filter(|is_replayed| !**is_replayed).count()
    );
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
fn a_run_that_the_current_models_refuse_replays() {
    for (from, to) in
        [("format = 1", "format = 1\\nretired_key = 1"), ("\"lock\": \"redis\"", "\"lock\": \"retired\"")]
    {
        let ran = fencepost(&["replay", &edited("released-refused", "run.json", from, to)]);
        assert!(
            ran.code == 0 && ran.stdout.contains("LOST") && ran.stderr.contains(STORED),
            "{to}: {}",
            ran.stderr
        );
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
    refused(&["replay", &run, "--trace", "-"], &["omit --trace"]);
    fs::remove_file(Path::new(&run).join("history.jsonl")).unwrap();
    refused(&["replay", &run], &["the current models do not reproduce this run", "history.jsonl is missing"]);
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
