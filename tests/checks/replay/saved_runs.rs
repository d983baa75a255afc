//! Replay of saved runs, including modified and missing files.

use std::fs;
use std::path::{Path, PathBuf};

use serde_json::{Value, json};

use crate::support::{Ran, fencepost, refused, scratch};

/// Saves a run and returns its directory.
fn saved(name: &str) -> PathBuf {
    let dir = scratch(name);
    let row = ["--lock", "redis", "--fence", "off", "--workload", "ledger"];
    let save = ["scenario", "gc-pause", "--seed", "3", "--save", dir.to_str().unwrap()];
    let ran = fencepost(&[&save[..], &row].concat());
    assert_eq!(ran.code, 0, "{}", ran.stderr);
    dir.join("gc-pause-redis-off-ledger-3")
}

fn replayed(run: &Path) -> Ran {
    fencepost(&["replay", run.to_str().unwrap()])
}

fn closing(ran: &Ran) -> &str {
    ran.stdout.lines().last().unwrap()
}

#[test]
fn an_unreadable_run_is_damaged_unless_a_later_release_saved_it() {
    let run = saved("unreadable-versions");
    let file = run.join("run.json");
    let mut description: Value = serde_json::from_slice(&fs::read(&file).unwrap()).unwrap();
    description["unknown"] = json!(1);
    for (version, expected) in [("0.1.9", "this is not a run file"), ("0.100.0", "install version 0.100.0")] {
        description["version"] = json!(version);
        fs::write(&file, description.to_string()).unwrap();
        refused(&["replay", run.to_str().unwrap()], &[expected]);
    }
}

#[test]
fn a_modified_history_reports_the_first_difference() {
    let run = saved("changed-history");
    assert!(closing(&replayed(&run)).contains("(as saved, and again on a second run)"));
    let file = run.join("history.jsonl");
    let good = fs::read_to_string(&file).unwrap();
    let lines: Vec<&str> = good.lines().collect();
    let token = lines.iter().position(|line| line.contains("\"type\":\"grant\"")).unwrap();
    let end = format!("history.jsonl:{}:1: ", lines.len() + 1);
    let cut = format!("history.jsonl:{}:{}: ", lines.len(), lines[lines.len() - 1].len() - 4);
    for (text, expected) in [
        (
            good.replacen("\"token\":1", "\"token\":7", 1),
            &[&*format!("history.jsonl:{}:", token + 1), "\"token\":7"][..],
        ),
        (good[..good.len() - 6].to_owned(), &[&*cut, "(end of file)"]),
        (lines[..lines.len() - 2].join("\n") + "\n", &[":", "nothing, it ends before this line"]),
        (format!("{good}{{}}\n"), &[&*end, "in the file: {}", "in the run:  nothing"]),
        (String::new(), &["history.jsonl:1:1: ", "the file is empty"]),
        (good.replacen("\"index\":3", "\"index\":1", 1), &["index 1 follows index 2"]),
    ] {
        fs::write(&file, text).unwrap();
        let message = refused(
            &["replay", run.to_str().unwrap()],
            &[&["this is not the history of the run"], expected].concat(),
        );
        assert!(message.lines().all(|line| line.chars().count() < 250), "{message}");
        let by_file = refused(&["replay", run.join("run.json").to_str().unwrap()], expected);
        assert_eq!(by_file, message);
    }
    for text in [good.replace('\n', "\r\n"), good] {
        fs::write(&file, text).unwrap();
        assert!(closing(&replayed(&run)).contains("(as saved, and again on a second run)"));
    }
}

/// A run with another seed stands for one whose model has changed.
#[test]
fn only_a_build_that_disagrees_with_itself_is_an_internal_error() {
    let run = saved("other-build");
    let original: Value = serde_json::from_str(&fs::read_to_string(run.join("run.json")).unwrap()).unwrap();
    let replay = |seed: u64, build: &Value| {
        let mut edited = original.clone();
        (edited["seed"], edited["build"]) = (seed.into(), build.clone());
        fs::write(run.join("run.json"), edited.to_string()).unwrap();
        replayed(&run)
    };
    assert_eq!(replay(4, &original["build"]).code, 70);
    for build in [json!("0".repeat(64)), json!("unknown"), Value::Null] {
        let changed = replay(4, &build);
        assert!(
            changed.code == 0 && changed.stderr.contains("replaying the stored history"),
            "{}",
            changed.stderr
        );
        // The heading names the edited seed, and the story is that of the saved one.
        let (caveat, _) = changed.stdout.split_once("gc-pause, seed 4").unwrap();
        assert!(
            caveat.replace("\n  ", " ").contains("quoted from run.json, and are not verified"),
            "{caveat}"
        );
        assert!(closing(&changed).ends_with("(stored history, verified)"));
        let same = replay(3, &build);
        assert!(closing(&same).ends_with("(as saved, and again on a second run)") && same.stderr.is_empty());
    }
}

#[test]
fn a_history_that_contradicts_itself_is_shown_with_both_lines() {
    let run = saved("contradiction");
    let file = run.join("history.jsonl");
    let good = fs::read_to_string(&file).unwrap();
    let lines: Vec<&str> = good.lines().collect();
    // Repeat the last completion with a conflicting outcome.
    let (index, last) = lines.iter().enumerate().rfind(|(_, line)| line.contains("\"type\":\"ok\"")).unwrap();
    let mut again: Value = serde_json::from_str(last).unwrap();
    again["type"] = "fail".into();
    let end: Value = serde_json::from_str(lines[lines.len() - 1]).unwrap();
    again["index"] = (end["index"].as_u64().unwrap() + 1).into();
    again["time_ns"] = end["time_ns"].clone();
    fs::write(&file, format!("{good}{again}\n")).unwrap();
    let (before, now) = (format!("  line {}: ", index + 1), format!("  line {}: ", lines.len() + 1));
    refused(
        &["replay", run.to_str().unwrap()],
        &[&format!("history.jsonl:{}:1: ", lines.len() + 1), "it contradicts itself: ", &before, &now],
    );
}

#[test]
fn a_missing_history_is_reported() {
    let run = saved("missing-history");
    let file = run.join("history.jsonl");
    fs::remove_file(&file).unwrap();
    let ran = replayed(&run);
    assert_eq!(ran.code, 0, "{}", ran.stderr);
    assert!(!ran.stdout.contains("as saved"));
    assert!(closing(&ran).ends_with("history.jsonl is missing)"), "{}", closing(&ran));
    assert_eq!(ran.stderr, format!("{} is missing: only the digest was compared\n", file.display()));

    fs::create_dir(&file).unwrap();
    refused(&["replay", run.to_str().unwrap()], &["history.jsonl: this history cannot be read"]);
}

/// Removing the digest marks the run as edited, so its saved history no longer applies.
#[test]
fn a_run_without_a_digest_says_that_the_history_was_not_compared() {
    let run = saved("no-digest");
    let file = run.join("run.json");
    let mut edited: Value = serde_json::from_str(&fs::read_to_string(&file).unwrap()).unwrap();
    edited.as_object_mut().unwrap().remove("digest");
    fs::write(&file, edited.to_string()).unwrap();
    let ran = replayed(&run);
    assert_eq!(ran.code, 0);
    assert!(
        ran.stderr.ends_with("history.jsonl was not compared: the run has no digest\n"),
        "{}",
        ran.stderr
    );
    assert!(closing(&ran).ends_with("(the same on a second run)"));
}

#[test]
fn run_selection_flags_are_rejected_for_a_saved_run() {
    let run = saved("flags");
    let run = run.to_str().unwrap();
    let flags = ["--seed=3", "--lock=redis", "--fence=off", "--workload=ledger", "--set=pause=9s"];
    for flag in flags {
        let name = flag.split('=').next().unwrap();
        refused(&["replay", run, flag], &[name, "cannot be used with a saved run", "edit a copy of it"]);
    }
    let all = [&["replay", run][..], &flags].concat();
    refused(&all, &["--seed, --lock, --fence, --workload, --set cannot be used"]);
    assert_eq!(fencepost(&["replay", run, "--finding", "1"]).code, 0);
}
