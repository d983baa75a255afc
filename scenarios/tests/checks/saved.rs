//! Schedules of saved runs are held to the same rules as scenario files.

use std::path::Path;

use fencepost_checker::Digest;
use fencepost_input::quantity::DURATION_MAX;
use fencepost_scenarios::Scenario;
use fencepost_scenarios::definition::fault::telling::schedule_in_words;
use fencepost_scenarios::output::saved::{SavedError, SavedRun};
use fencepost_sim::fault::{Fault, FaultKind, Target, Trigger};

const HEAD: &str = "format = 1\ntitle = \"t\"\ndescription = \"s\"\nlocks = [\"redis\"]\nfences = [\"off\"]\n\
                    workloads = [\"ledger\"]\n[[faults]]\n";

/// Returns the first error for a fault in a scenario file.
fn in_file(fault: &str) -> Option<String> {
    let error = Scenario::parse("t", "t.toml", &format!("{HEAD}{fault}")).err()?;
    Some(error.problems()[0].message.clone())
}

/// Returns the error for a fault in a saved run.
fn in_run(fault: Fault) -> Option<String> {
    let plain = "kind = \"kill\"\ntarget = \"holder\"\nat = \"1s\"\n";
    let scenario = Scenario::parse("t", "t.toml", &format!("{HEAD}{plain}")).unwrap();
    let row = scenario.rows()[0];
    let config = scenario.run_config(row, 0);
    let mut saved = SavedRun::new(&scenario, row, &config, Digest::of(b""));
    saved.faults = vec![fault];
    match saved.restore(Path::new("run.json")).err()? {
        SavedError::Fault { message, .. } => Some(message),
        other => panic!("{other}"),
    }
}

fn kill(target: Target, trigger: Trigger) -> Fault {
    Fault { kind: FaultKind::Kill, target, trigger, duration_ns: None }
}

fn node(name: &str) -> Target {
    Target::Node(name.to_owned())
}

fn holder() -> Target {
    Target::Role("holder".to_owned())
}

#[track_caller]
fn agree(file: &str, run: Fault, is_valid: bool) {
    let (by_file, by_run) = (in_file(file), in_run(run));
    let starts = |run: &str| by_file.as_ref().is_some_and(|by_file| run.starts_with(by_file));
    assert!(by_run.as_deref().map_or(by_file.is_none(), starts), "{by_file:?}, {by_run:?}: {file}");
    assert_eq!(by_file.is_none(), is_valid, "{by_file:?}");
}

#[test]
fn numbers_have_the_same_bounds_as_in_a_file() {
    for (ppm, is_valid) in [(-1_000_000, false), (-999_999, true), (1_000_000, true), (1_000_001, false)] {
        for (wall_ppm, monotonic_ppm) in [(ppm, 0), (0, ppm)] {
            let file = format!(
                "kind = \"clock-rate\"\ntarget = \"redis\"\nat = \"1s\"\nwall_ppm = {wall_ppm}\nmonotonic_ppm = {monotonic_ppm}\n"
            );
            let kind = FaultKind::ClockRate { wall_ppm, monotonic_ppm };
            let run = Fault { kind, ..kill(node("redis"), Trigger::Time { ns: 0 }) };
            agree(&file, run, is_valid);
        }
    }
    for (number, is_valid) in [(0, false), (1, true)] {
        let file = |at: &str| format!("kind = \"kill\"\ntarget = \"holder\"\nat = {{ {at} = {number} }}\n");
        let passing = Trigger::Point { name: "work".to_owned(), passing: number };
        agree(&file("point = \"work\", occurrence"), kill(holder(), passing), is_valid);
        let occurrence = Trigger::Event { name: "grant".to_owned(), occurrence: number, after_ns: 0 };
        agree(&file("event = \"grant\", occurrence"), kill(holder(), occurrence), is_valid);
    }
}

#[test]
fn durations_have_the_same_maximum_as_in_a_file() {
    for (ns, is_valid) in [(0, true), (DURATION_MAX, true), (DURATION_MAX + 1, false), (i64::MAX, false)] {
        let now = Trigger::Time { ns: 0 };
        let after = Trigger::Event { name: "grant".to_owned(), occurrence: 1, after_ns: ns };
        for fault in [
            kill(holder(), Trigger::Time { ns }),
            kill(holder(), after),
            Fault { duration_ns: Some(ns), ..kill(holder(), now.clone()) },
        ] {
            assert_eq!(in_run(fault).is_none(), is_valid, "{ns}");
        }
        for by_ns in [ns, -ns] {
            let fault = Fault { kind: FaultKind::ClockStep { by_ns }, ..kill(holder(), now.clone()) };
            assert_eq!(in_run(fault).is_none(), is_valid, "{by_ns}");
        }
    }
}

#[test]
fn unreachable_points_and_self_links_are_rejected() {
    let point = |name: &str| Trigger::Point { name: name.to_owned(), passing: 1 };
    for (target, name, who) in [
        ("ledger", "work", "a client that believes it holds the lock"),
        ("redis", "before-write", "a client that believes it holds the lock"),
        ("client-1", "command", "`redis`"),
    ] {
        let file = format!("kind = \"kill\"\ntarget = \"{target}\"\nat = {{ point = \"{name}\" }}\n");
        let message = format!("`{target}` never passes the point `{name}`");
        assert_eq!(in_file(&file).unwrap(), message);
        assert_eq!(in_run(kill(node(target), point(name))).unwrap(), format!("{message}: only {who} does"));
    }
    let file = "kind = \"hold-message\"\ntarget = \"redis\"\nto = \"redis\"\nat = \"1s\"\n";
    let kind = FaultKind::HoldMessage { to: node("redis") };
    agree(file, Fault { kind, ..kill(node("redis"), Trigger::Time { ns: 0 }) }, false);
}

#[test]
fn a_schedule_is_summarized_in_a_few_lines() {
    let at = |seconds: i64| kill(holder(), Trigger::Time { ns: seconds * 1_000_000_000 });
    assert_eq!(
        schedule_in_words(&[at(1), at(2), at(1)]),
        ["kill of the holder at 1s, forever (2 times)", "kill of the holder at 2s, forever"]
    );
    let many: Vec<Fault> = (0..20).map(at).collect();
    let lines = schedule_in_words(&many);
    assert_eq!((lines.len(), lines[8].as_str()), (9, "… and 12 more"));
}
