//! File names and descriptions never act as terminal or CI commands.

#![cfg(unix)]

use std::fs;
use std::process::Command;

use crate::support::{Ran, program, scratch};

const NAME: &str = "::error::a\u{1b}[2J\u{7}\u{9b}\u{202e}\n::error::b ##[error]c'";
const SCENARIO: &str = r#"
format = 1
title = "::error::title"
description = "::error::first\n  ::error::second ##[error]third"
locks = ["none"]
workloads = ["ledger"]
fences = ["off"]
seeds = 1
[[expect]]
lost_debits = 0
"#;
const HISTORY: &str = r#"{"process":0,"type":"invoke","f":"acquire"}
{"process":0,"type":"ok","f":"acquire"}
"#;

#[track_caller]
fn assert_no_controls(text: &str) {
    assert!(!text.contains(['\u{1b}', '\u{7}', '\u{9b}', '\u{202e}']), "{text:?}");
}

#[test]
fn no_command_passes_user_text_through() {
    let dir = scratch("user-text");
    let [valid, invalid, missing, history] =
        [".toml", "-invalid.toml", "-missing.toml", ".jsonl"].map(|suffix| format!("{NAME}{suffix}"));
    for (file, text) in [(&valid, SCENARIO), (&invalid, "format = 1"), (&history, HISTORY)] {
        fs::write(dir.join(file), text).unwrap();
    }
    let commands: [(&[&str], i32); 10] = [
        (&["scenario", &valid, "--verbose", "--report", "scenario.html", "--save", "runs"], 1),
        (&["scenario", &valid, "--json", "-"], 1),
        (&["scenario", &valid, "--print-config"], 0),
        (&["scenario", &invalid], 2),
        (&["scenario", &missing], 2),
        (&["scenario", "./"], 2),
        (&["scenario", "calm", NAME], 2),
        (&["replay", &valid], 0),
        (&["suite", ".", "--github", "--junit", "suite.xml"], 2),
        (&["check", &history, "--report", "check.html"], 0),
    ];
    for (arguments, code) in commands {
        let output = program(arguments).current_dir(&dir).env("GITHUB_STEP_SUMMARY", "summary.md").output();
        let ran = Ran::of(output.unwrap());
        let log = ran.stdout + &ran.stderr;
        assert_eq!(ran.code, code, "{arguments:?}: {log}");
        assert_no_controls(&log);
        assert!(log.contains("error::a") && !log.contains("##["), "{arguments:?}: {log}");
        for line in log.lines().filter(|line| line.trim_start().starts_with("::")) {
            assert!(
                line.starts_with("::error file=") && arguments.contains(&"--github"),
                "{arguments:?}: {line}"
            );
        }
    }
    for report in ["scenario.html", "check.html", "suite.xml", "summary.md"] {
        assert_no_controls(&fs::read_to_string(dir.join(report)).unwrap());
    }
}

#[test]
#[ignore = "needs Bash: .ci/run runs it"]
fn tools_a_suggested_command_finds_a_file_with_control_characters() {
    let dir = scratch("user-text-command");
    fs::write(dir.join(format!("{NAME}.toml")), SCENARIO).unwrap();
    let suite = Ran::of(program(&["suite", "."]).current_dir(&dir).output().unwrap());
    let (_, arguments) = suite.stdout.lines().find_map(|line| line.split_once(" replay ")).unwrap();
    let script = format!("\"$0\" replay {arguments}");
    let shell = Command::new("bash")
        .args(["-c", &script, env!("CARGO_BIN_EXE_fencepost")])
        .current_dir(&dir)
        .output();
    let replay = Ran::of(shell.unwrap());
    assert_eq!(replay.code, 0, "{}", replay.stderr);
}
