//! The default output of `scenario` leads to the right conclusion.

use std::collections::BTreeSet;
use std::fs;

use fencepost_input::shell::Program;
use fencepost_scenarios::file::builtin;
use fencepost_scenarios::output::command_line;
use serde_json::Value;

use crate::support::{Ran, fencepost, scratch};

fn run(command: &str) -> Ran {
    fencepost(&command.split_whitespace().collect::<Vec<_>>())
}

fn one_line(text: &str) -> String {
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}

fn rows(command: &str) -> Vec<Value> {
    let ran = run(&format!("{command} --json -"));
    let document: Value =
        serde_json::from_str(&ran.stdout).unwrap_or_else(|_| panic!("{command}: {}", ran.stderr));
    document["rows"].as_array().unwrap().clone()
}

#[track_caller]
pub(super) fn assert_one_screen(text: &str) {
    assert!(text.lines().count() <= 40, "{} lines:\n{text}", text.lines().count());
    assert!(text.lines().all(|line| line.chars().count() <= 80), "{text}");
    assert!(!one_line(text).contains(": no anomaly"), "a clean row has no explanation:\n{text}");
}

#[test]
#[ignore = "slow: cargo test-slow runs it"]
fn slow_the_headline_scenarios_meet_their_expectations_on_one_screen() {
    for name in ["gc-pause", "clock-step", "failover", "lost-fsync"] {
        let file = scratch("headline").join("all.json");
        let ran = fencepost(&["scenario", name, "--json", file.to_str().unwrap()]);
        assert_eq!(ran.code, 0, "{}", ran.stdout);
        assert_one_screen(&ran.stdout);
        insta::assert_snapshot!(name, ran.stdout);
        let all: Value = serde_json::from_str(&fs::read_to_string(file).unwrap()).unwrap();
        assert_eq!(
            all["rows"].as_array().unwrap().len(),
            builtin::find(name).unwrap().scenario().unwrap().rows().len()
        );

        let between = |start, end| ran.stdout.split_once(start).unwrap().1.split_once(end).unwrap().0;
        let replay = between("cargo run -- ", "\n");
        let loss = format!("{} is LOST", between("outdated copy: ", " is LOST"));
        assert!(one_line(&run(replay).stdout).contains(&loss), "{replay}: {loss}");

        let (lock, runs) = (between("--lock ", "\n"), between("\nTotals of ", " runs each"));
        let rows = rows(&format!("scenario {name} --lock {lock} --workload ledger --seeds {runs}"));
        let lost = [0, 2, 3].map(|index| rows[index]["lost_debits"].to_string()).join(" ");
        assert!(one_line(between("\nredis", "\n")).ends_with(&lost), "{name}: {lost}");
    }
}

#[test]
fn locks_with_different_numbers_of_runs_are_compared_per_run() {
    let command = "scenario clock-step --lock redis --lock redlock --fence off";
    let text = one_line(&run(&format!("{command} --all")).stdout);
    for (row, runs) in rows(command).iter().zip([300.0, 50.0]) {
        let [holders, lost] = ["double_holders", "lost_debits"].map(|key| row[key].as_f64().unwrap() / runs);
        assert!(text.contains(&format!(" {runs} {holders:.2} {lost:.2} ")), "{text}");
    }
    assert!(text.contains("means per run"), "{text}");
}

#[test]
#[ignore = "slow: cargo test-slow runs it"]
fn slow_every_command_that_promises_a_failure_shows_one() {
    let mut commands = BTreeSet::new();
    for scenario in builtin::all().iter().map(|builtin| builtin.scenario().unwrap()) {
        for lock in fencepost_models::catalogue::LOCKS.iter() {
            let example = scenario.explanation_of(lock).and_then(|explanation| explanation.counterexample);
            let command = |example| {
                command_line::counterexample(&Program::named("x"), &scenario, &[lock.name], &example)
            };
            commands.extend(example.map(command));
        }
    }
    assert!(commands.contains("x scenario gc-pause --lock consul --set pause=90s"), "{commands:?}");
    for command in commands {
        let fails = |row: &Value| row["verdicts"]["exclusion"] == "fail" || row["verdicts"]["data"] == "fail";
        // The first seeds are part of the full run, so a failure among them settles it.
        let found = ["--seeds 2", ""]
            .iter()
            .any(|seeds| rows(&format!("{} {seeds}", &command[2..])).iter().any(fails));
        assert!(found, "{command}");
    }
}

#[test]
fn the_table_shows_the_counts_of_the_json() {
    let command = "scenario clock-step --lock redis --seeds 9 --all";
    let (text, rows) = (run(command).stdout, rows(command));
    let fenced = rows[1..].iter().map(|row| row["double_holders"].as_u64().unwrap()).max().unwrap();
    let lost: Vec<String> = rows.iter().map(|row| row["lost_debits"].to_string()).collect();
    let line = format!("redis 9 {} {fenced} {} service", rows[0]["double_holders"], lost.join(" "));
    assert!(one_line(&text).contains(&line), "{line}\n{text}");
    assert_eq!(rows[0]["linearizability"]["illegal"], 9);
    assert_eq!(rows[3]["linearizability"]["ledger"]["ok"], 9);
}

#[test]
fn the_printed_commands_repeat_the_selected_rows() {
    let command =
        "scenario gc-pause --lock raft --fence version --workload invoice --seeds 2 --set pause=30s --all";
    let text = run(command).stdout.replace("\\\n", "");
    let printed: Vec<&str> = text.lines().filter_map(|line| line.strip_prefix("  cargo run -- ")).collect();
    assert!(
        run(printed[0]).stdout.starts_with("gc-pause, seed 0: lock etcd, fence version, workload invoice")
    );
    assert_eq!(rows(printed[1].strip_suffix("--report report.html").unwrap()), rows(command));
}

#[test]
fn a_fence_is_recommended_only_where_the_data_was_wrong_without_it() {
    let text = one_line(&run("scenario slow-downstream --seeds 3").stdout);
    assert!(text.contains("redis-naive needs a fence. Check an idempotency key for each invoice."), "{text}");
    let text = one_line(&run("scenario gc-pause --lock redis --set pause=1s --seeds 3 --all").stdout);
    assert!(text.contains("redis: no failure here") && !text.contains("prevented by"), "{text}");
    let text = run("scenario gc-pause --lock redis --vary pause=1s,2s --seeds 3").stdout;
    assert!(text.contains("no loss here") && !text.contains("no fence"), "{text}");
}

#[test]
fn a_row_without_a_fault_is_inconclusive_in_every_format() {
    let command = "scenario tests/inputs/unstruck.toml --lock postgres-lease --seeds 2";
    let ran = run(command);
    assert!(
        ran.code == 5 && one_line(&ran.stdout).contains("postgres-lease untested untested"),
        "{}",
        ran.stdout
    );
    for flags in ["--all", "--quiet", "--verbose", "--require lost_debits=0"] {
        let ran = run(&format!("{command} {flags}"));
        let text = one_line(&ran.stdout);
        assert_eq!(ran.code, 5, "{text}");
        assert!(
            text.contains("postgres-lease 2 ? ? inconclusive")
                && text.contains("INCONCLUSIVE: no fault applies"),
            "{text}"
        );
        assert!(!text.contains("required holds"), "{text}");
    }
    let row = &rows(command)[0];
    assert_eq!(row["verdicts"]["data"], "unknown");
    assert!(row["inconclusive"].as_str().unwrap().starts_with("no fault applies"));

    let dir = scratch("unstruck");
    for (command, flag, expected) in [
        ("scenario", "--report", "<i>?</i> inconclusive"),
        ("suite", "--junit", "inconclusive: no fault applies"),
    ] {
        let file = dir.join(command);
        assert_eq!(fencepost(&[command, "tests/inputs/unstruck.toml", flag, file.to_str().unwrap()]).code, 5);
        assert!(fs::read_to_string(&file).unwrap().contains(expected), "{flag}");
    }
}

#[test]
fn an_edited_copy_shows_its_real_faults_and_attributes_its_claims() {
    let file = scratch("edited-copy").join("copy.toml");
    let source = builtin::find("gc-pause").unwrap().source;
    fs::write(&file, source.replace("point = \"before-write\"", "point = \"work\"")).unwrap();
    let text = one_line(
        &fencepost(&["scenario", file.to_str().unwrap(), "--lock", "postgres-for-update", "--seeds", "2"])
            .stdout,
    );
    assert!(text.contains("Injected: pause of the holder at work"), "{text}");
    assert!(text.contains("postgres-for-update, according to the file: withstands"), "{text}");
}

#[test]
fn a_lease_that_expires_without_a_contender_does_not_read_as_clean() {
    let daily = "--workload tick --set work=8h --set lease=4h --set tick_every=24h";
    let text = one_line(&run(&format!("scenario calm --library shedlock-jdbc --seeds 1 {daily}")).stdout);
    assert!(text.contains("A live holder lost the lock") && !text.contains("no anomaly"), "{text}");
}

#[test]
fn a_failed_outage_limit_leads_to_a_replay_that_shows_the_outage() {
    let row = "rolling-restart --library client-go --fence off --seed 2";
    let gate = one_line(&run(&format!("scenario {row} --require outage_max_ms<10000")).stdout);
    assert!(gate.contains(" in seed 2") && !gate.contains("first in seed"), "{gate}");
    assert!(one_line(&run(&format!("replay {row}")).stdout).contains("no client could get the lock for"));
}

#[test]
fn a_deadline_check_is_not_advised_for_a_job_that_outlasts_its_lease() {
    let text = one_line(&run("replay calm --library redis-py --set lease=5s --set work=3s..8s").stdout);
    assert!(text.contains("--set renew=on") && !text.contains("deadline_check"), "{text}");
}

#[test]
fn requirements_that_hold_name_what_they_miss() {
    for (flags, expected) in [("gc-pause --workload invoice", [true, false]), ("calm", [false, true])] {
        let line =
            format!("scenario {flags} --library redsync --fence off --seeds 5 --require lost_debits=0");
        let ran = fencepost(&line.split(' ').collect::<Vec<_>>());
        let notes = ["The data was still wrong", "No two holders met"].map(|note| ran.stdout.contains(note));
        assert_eq!((ran.code, notes), (0, expected), "{}", ran.stdout);
    }
}
