//! A fault that never fires makes a row inconclusive, and one that cannot fire is rejected.

use fencepost_checker::history::Event;
use fencepost_input::shell::Program;
use fencepost_models::harness::run::run;
use fencepost_reports::exit::Exit;
use fencepost_reports::verdict::Verdict;
use fencepost_scenarios::definition::fault::strike::can_fire;
use fencepost_scenarios::definition::selection::{RowFilter, Selection, SelectionError};
use fencepost_scenarios::file::builtin;
use fencepost_scenarios::output::json;
use fencepost_scenarios::verdict::judge;
use fencepost_scenarios::verdict::requirement::Requirement;
use fencepost_scenarios::{Scenario, Strikes};

use crate::support::run_all;

const HEAD: &str = "format = 1\ntitle = \"t\"\ndescription = \"s\"\nlocks = [\"redis\"]\n";

/// Builds a scenario that pauses the holder for 15 s at the given trigger.
fn pause_at(at: &str) -> Scenario {
    let fault = "[[faults]]\nkind = \"pause\"\ntarget = \"holder\"\nduration = \"15s\"\n";
    let workload = "workloads = [\"ledger\"]\nseeds = 10\n";
    Scenario::parse("x", "x.toml", &format!("{HEAD}{workload}{fault}at = {at}\n")).unwrap()
}

#[test]
fn a_row_whose_fault_never_fired_is_inconclusive() {
    let mut cut_short = pause_at("\"2s\"");
    cut_short.set("limit=1s").unwrap();
    let never = [pause_at("{ point = \"before-write\", occurrence = 99 }"), pause_at("\"9h\""), cut_short];
    let required =
        [Requirement::parse("lost_debits=0").unwrap(), Requirement::parse("double_holders=0").unwrap()];
    for scenario in never {
        let results = run_all(&scenario);
        for row in &results.rows {
            assert_eq!(row.faults, [Strikes { applies: true, runs: 0 }]);
            assert_eq!((row.exclusion(), row.data()), (Verdict::Unknown, Verdict::Unknown));
            assert_ne!(row.liveness(), Verdict::Pass);
        }
        let failures = judge::requirements(&required, &results);
        assert!(failures.is_empty(), "it is not broken, but it is not shown either: {failures:?}");
        assert_eq!(judge::exit(&results, &failures), Exit::Inconclusive);
    }
}

/// The holder is still paused at the time limit, so it never sends its stale write.
#[test]
fn a_fault_without_time_to_take_effect_is_inconclusive() {
    let mut cut_short = pause_at("{ point = \"before-write\", occurrence = 2 }");
    for (limit, is_short) in [("limit=8s", true), ("limit=10min", false)] {
        cut_short.set(limit).unwrap();
        let results = run_all(&cut_short);
        let row = &results.rows[0];
        assert!(row.faults[0].runs > 0 && row.writes_applied > 0, "{limit}: {row:?}");
        assert_eq!(row.is_cut_short(), is_short, "{limit}");
        assert_eq!(row.exclusion() == Verdict::Unknown, is_short, "{limit}");
        let exit = if is_short { Exit::Inconclusive } else { Exit::AsExpected };
        assert_eq!(judge::exit(&results, &[]), exit, "{limit}");
    }
}

#[test]
fn a_row_whose_fault_fired_is_judged() {
    let results = run_all(&pause_at("{ point = \"before-write\", occurrence = 1 }"));
    for row in &results.rows {
        assert_eq!(row.faults, [Strikes { applies: true, runs: 10 }]);
        assert_eq!(row.exclusion(), Verdict::Fail);
    }
    assert_eq!(judge::exit(&results, &[]), Exit::AsExpected);
}

#[test]
fn json_counts_the_runs_in_which_each_fault_fired() {
    let scenario = pause_at("\"9h\"");
    let results = run_all(&scenario);
    let text =
        json::document(&scenario, &results, false, &[], Exit::Inconclusive, &Program::named("fencepost"))
            .text();
    let document: serde_json::Value = serde_json::from_str(&text).unwrap();
    let faults = &document["rows"][0]["faults"];
    let expected =
        serde_json::json!([{ "fault": "pause of the holder at 9h", "applies": true, "runs_struck": 0 }]);
    assert_eq!(*faults, expected);
}

#[test]
fn a_workload_in_which_the_fault_cannot_fire_is_rejected() {
    let scenario = builtin::find("slow-downstream").unwrap().scenario().unwrap();
    let wanted = RowFilter { workloads: vec!["ledger".to_owned()], ..RowFilter::default() };
    let error = Selection::of(&scenario, &wanted).unwrap_err();
    assert!(matches!(error, SelectionError::NoFault { workload: "ledger", .. }), "{error}");
    assert!(error.to_string().contains("the workload `ledger` never calls `downstream`"), "{error}");
}

#[test]
fn a_file_with_rows_in_which_no_fault_can_fire_is_rejected() {
    let parse = |workloads: &str, locks: &str, fault: &str| {
        let text = format!(
            "{}workloads = {workloads}\n[[faults]]\n{fault}at = \"2s\"\n",
            HEAD.replace("[\"redis\"]", locks)
        );
        Scenario::parse("x", "x.toml", &text)
    };
    let error = |workloads, locks, fault| parse(workloads, locks, fault).unwrap_err().to_string();
    let downstream = "kind = \"pause\"\ntarget = \"downstream\"\nduration = \"9s\"\n";
    let both = "[\"ledger\", \"invoice\"]";
    assert!(error(both, "[\"redis\"]", downstream).contains("never calls `downstream`"));
    assert!(parse("[\"invoice\"]", "[\"redis\"]", downstream).is_ok());
    let redis = "kind = \"kill\"\ntarget = \"redis\"\n";
    let with_baseline = parse(both, "[\"redis\", \"none\"]", redis).unwrap();
    let applies = |row| can_fire(&with_baseline.faults[0], row).is_ok();
    for row in with_baseline.rows() {
        assert_eq!(applies(row), row.lock.name == "redis", "without a lock there is no server");
    }
    let second = format!("{downstream}at = \"1s\"\n[[faults]]\n{redis}");
    assert!(parse(both, "[\"redis\"]", &second).is_ok(), "one of the two fires in each row");
}

#[test]
fn a_link_that_carries_nothing_cannot_be_cut() {
    for (from, to, why) in [
        ("redis", "ledger", "nothing is ever sent between `redis` and `ledger`"),
        ("holder", "waiter", "clients send nothing to each other"),
        ("client-1", "client-2", "clients send nothing to each other"),
    ] {
        let fault = format!("[[faults]]\nkind = \"cut\"\ntarget = \"{from}\"\nto = \"{to}\"\nat = \"2s\"\n");
        let error = Scenario::parse("x", "x.toml", &format!("{HEAD}{fault}")).unwrap_err().to_string();
        assert!(error.contains(why), "{error}");
    }
}

#[test]
fn fired_faults_appear_in_the_history() {
    for at in ["\"2s\"", "\"9h\"", "{ event = \"grant\", occurrence = 30 }", "\"25s\""] {
        let scenario = pause_at(at);
        for seed in 0..10 {
            let output = run(&scenario.run_config(scenario.rows()[0], seed));
            let is_recorded = output.entries.iter().any(|entry| matches!(entry.event, Event::Nemesis(_)));
            assert_eq!(output.faults_fired, [is_recorded], "{at}, seed {seed}");
        }
    }
}

#[test]
fn a_fault_after_all_work_is_inconclusive_unless_it_repeats_one_or_tests_durability() {
    let kill = |target, at| {
        format!("[[faults]]\nkind = 'kill'\ntarget = '{target}'\nat = '{at}'\nduration = '1s'\n")
    };
    for (faults, exit) in [
        (kill("redis", "9min"), Exit::Inconclusive),
        (kill("redis", "first-grant + 9min"), Exit::Inconclusive),
        (kill("waiter", "2s") + &kill("redis", "9min"), Exit::Inconclusive),
        (kill("redis", "2s") + &kill("redis", "9min"), Exit::AsExpected),
        (kill("ledger", "9min"), Exit::AsExpected),
    ] {
        let text = format!("{HEAD}workloads = 'ledger'\nfences = 'version'\nseeds = 3\n{faults}");
        assert_eq!(
            judge::exit(&run_all(&Scenario::parse("x", "x.toml", &text).unwrap()), &[]),
            exit,
            "{faults}"
        );
    }
}

#[test]
fn a_fault_of_the_idle_ledger_node_tests_nothing() {
    let text = "format = 1\ntitle = 't'\nstory = 's'\nlocks = ['postgres-for-update', 'postgres-lease']\n\
                workloads = 'ledger'\nfences = 'off'\nseeds = 3\n\
                faults = [{ kind = 'power-off', target = 'ledger', at = '1s', duration = '1s' }]";
    let scenario = Scenario::parse("x", "x.toml", text).unwrap();
    let rows = run_all(&scenario).rows;
    assert_eq!(rows[0].faults, [Strikes { applies: false, runs: 0 }]);
    assert!(rows[0].inconclusive_reason(&scenario).unwrap().contains("keeps the data in its own servers"));
    assert_eq!(rows[1].faults, [Strikes { applies: true, runs: 3 }]);
}
