//! A requirement does not pass because the lease has outgrown the fault.

use std::fs;

use serde_json::Value;

use crate::support::{Ran, fencepost, scratch};

fn gate(flags: &str) -> Ran {
    let line = format!("scenario {flags} --seeds 5 --require lost_debits=0,double_debits=0");
    fencepost(&Vec::from_iter(line.split_whitespace()))
}

fn one_line(ran: &Ran) -> String {
    Vec::from_iter(ran.stdout.split_whitespace()).join(" ")
}

/// Returns the exit code and the first row.
fn first_row(flags: &str) -> (i32, Value) {
    let ran = gate(&format!("{flags} --json -"));
    let mut document: Value = serde_json::from_str(&ran.stdout).expect(&ran.stderr);
    (ran.code, document["rows"][0].take())
}

#[test]
fn a_longer_lease_is_inconclusive_and_the_named_flags_expose_the_design() {
    for flags in [
        "gc-pause --library redisson-sentinel --set lease=30s",
        "gc-pause --lock consul --set lease=30s",
        "gc-pause --lock consul --set consul_lock_delay=60s",
        "database-pause --library redisson",
        "database-pause --lock postgres-advisory-elsewhere --set postgres_idle_timeout=1min",
        "gc-pause --lock mysql-get-lock-elsewhere --set mysql_wait_timeout=1min",
        "clock-step --lock redis-naive --set lease=1min",
        "delayed-packet --lock redis --set lease=30s",
        "slow-downstream --lock redis-naive --set lease=2min",
    ] {
        let flags = format!("{flags} --fence off");
        let (code, row) = first_row(&flags);
        assert_eq!((code, &row["verdicts"]["data"]), (5, &"unknown".into()), "{flags}");
        let (_, remedy) = row["inconclusive"].as_str().unwrap().split_once(" add ").unwrap();
        assert_eq!(gate(&format!("{flags} {}", remedy.trim_end_matches(')'))).code, 1, "{flags} {remedy}");
    }
}

#[test]
fn a_longer_lease_is_inconclusive_even_if_no_size_restores_the_experiment() {
    let flags = "etcd-jepsen-343 --lock etcd-jepsen-3.4.3 --fence off";
    let (code, row) = first_row(&format!("{flags} --set lease=30s"));
    assert_eq!(code, 5);
    assert!(row["inconclusive"].as_str().unwrap().ends_with("return to --set lease=2s)"), "{row}");
    assert_eq!(gate(&format!("{flags} --set lease=2s")).code, 1);
}

#[test]
fn a_fenced_design_passes_only_once_the_fault_is_resized() {
    for (scenario, size) in
        [("gc-pause", "pause=40s"), ("delayed-packet", "delay=40s"), ("fence-conditions", "pause=40s")]
    {
        let flags = format!("{scenario} --lock redis --workload ledger --fence token --set lease=30s");
        let ran = gate(&flags);
        assert!(ran.code == 5 && one_line(&ran).contains(&format!("add --set {size}")), "{}", ran.stdout);
        assert!(!ran.stdout.contains("All that was required holds"));
        let ran = gate(&format!("{flags} --set {size}"));
        assert!(ran.code == 0 && !one_line(&ran).contains("too small"), "{}", ran.stdout);
    }
}

#[test]
fn a_size_that_was_chosen_is_judged_with_a_note() {
    let file = scratch("own-fault").join("own.toml");
    fs::write(&file, fencepost(&["scenario", "gc-pause", "--set", "lease=30s", "--print"]).stdout).unwrap();
    for flags in [
        "gc-pause --lock redis --set pause=6.3s",
        "gc-pause --lock redis --set lease=30s --set pause=8s..20s",
        "gc-pause --lock consul",
        &format!("{} --lock redis", file.display()),
    ] {
        let flags = format!("{flags} --fence off --workload ledger");
        let (code, row) = first_row(&flags);
        assert_eq!((code, &row["inconclusive"]), (0, &Value::Null), "{flags}");
        let note = format!("NOTE: {}", row["fault_too_small"].as_str().unwrap());
        assert!(one_line(&gate(&format!("{flags} --quiet"))).contains(&note), "{flags}");
    }
}

#[test]
fn a_result_that_does_not_depend_on_the_size_stays() {
    for flags in [
        "gc-pause --lock postgres-for-update --fence off --set lease=30s",
        "gc-pause --lock redis --fence version --workload ledger --set lease=12s",
        "failover --lock etcd --fence off --set lease=5min",
        "clock-step --lock etcd --fence off --set lease=1min",
        "slow-downstream --lock redis --fence off --set lease=2min",
        "calm --lock redis --fence off --set lease=1min",
    ] {
        let (code, row) = first_row(flags);
        assert_eq!((code, &row["fault_too_small"]), (0, &Value::Null), "{flags}");
    }
}

#[test]
fn a_fault_that_matters_only_just_beyond_the_lease_gets_that_size() {
    let (code, row) = first_row("redlock-pause-literal --lock redlock-node --fence off --set lease=12s");
    assert!(code == 5 && row["inconclusive"].as_str().unwrap().contains("add --set pause=12s..14s"), "{row}");
}

#[test]
fn a_literal_size_gets_an_edit_instead_of_a_flag() {
    let ran =
        gate("curator-ignores-suspended --lock zookeeper-ignores-suspended --fence off --set lease=1min");
    let remedy = "save the scenario with --print and raise the `duration` of its cut fault to 80s";
    assert!(ran.code == 5 && one_line(&ran).contains(remedy), "{}", ran.stdout);
}

#[test]
fn a_sweep_of_the_lease_is_inconclusive_and_a_sweep_of_the_fault_is_judged() {
    let row = "gc-pause --lock redis --fence version --workload ledger";
    let ran = gate(&format!("{row} --vary lease=10s,30s"));
    assert!(ran.code == 5 && ran.stdout.contains("INCONCLUSIVE at lease=30s"), "{}", ran.stdout);
    assert_eq!(gate(&format!("{row} --vary lease=10s,30s --set pause=40s")).code, 0);
    let ran = gate(&format!("{row} --vary pause=1s,20s"));
    assert!(ran.code == 0 && ran.stdout.contains("NOTE at pause=1s"), "{}", ran.stdout);
}
