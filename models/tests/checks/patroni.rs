//! Patroni's safeguards against a second primary. The expected behaviour comes from its `ha.py`.

use std::time::Duration;

use fencepost_checker::history::{Event, Nemesis};
use fencepost_models::harness::run::{RunOutput, run};
use fencepost_sim::fault::{Fault, FaultKind};

use crate::support::faults::{GC_PAUSE, MS, at_time, cut_to, node, temporary};
use crate::support::runs::{analysis_of, choose, events, unfenced_ledger};

fn fault(what: FaultKind, target: &str, at_ms: i64, lasts_ms: i64) -> Fault {
    temporary(what, node(target), at_time(at_ms * MS), lasts_ms * MS)
}

/// Runs clients that write in the transaction that holds their row lock, with one setting turned on.
fn run_with(setting: &str, seed: u64, faults: &[Fault]) -> RunOutput {
    let mut config = unfenced_ledger(seed, "postgres-patroni-for-update");
    choose(&mut config, setting, "on");
    (config.jobs, config.work) = (40, Duration::from_secs(1)..=Duration::from_secs(2));
    (config.timeout, config.limit) = (Duration::from_secs(100), Duration::from_secs(600));
    config.faults = faults.to_vec();
    run(&config)
}

#[test]
fn a_deposed_patroni_does_not_turn_synchronous_commit_off() {
    // The pause begins while the renewal of the leader key is in flight, and outlasts the failover.
    for (seed, at_ms) in (0..).zip((24_850..25_050).step_by(20)) {
        let slow = fault(FaultKind::SlowLink { by_ns: 300 * MS }, "store", 0, 600_000);
        let output =
            run_with("patroni_synchronous_mode", seed, &[slow, fault(GC_PAUSE, "patroni-1", at_ms, 60_000)]);
        let promoted = |event: &Event| matches!(event, Event::Grant(grant) if output.header.nodes[grant.server.0 as usize] == "postgres-2");
        assert!(events(&output).any(promoted), "no failover at {at_ms} ms");
        assert_eq!(analysis_of(&output).counts.lost_debits, 0, "at {at_ms} ms");
    }
}

#[test]
fn the_watchdog_stays_armed_until_the_primary_has_stopped() {
    let is_reset = |faults: &[Fault]| {
        let output = run_with("patroni_watchdog", 0, faults);
        events(&output).any(|event| matches!(event, Event::Nemesis(Nemesis::PowerOff { .. })))
    };
    let to_store = cut_to("store");
    let faults =
        [fault(to_store, "patroni-1", 12_000, 90_000), fault(GC_PAUSE, "postgres-1", 12_000, 60_000)];
    assert!(is_reset(&faults), "the primary hangs");
    assert!(!is_reset(&faults[..1]), "the primary is demoted in time");
}

#[test]
fn the_first_primary_has_its_watchdog_from_the_start() {
    let output = run_with("patroni_watchdog", 0, &[fault(GC_PAUSE, "patroni-1", 0, 60_000)]);
    let resets = events(&output).filter(|event| {
        matches!(event, Event::Nemesis(Nemesis::PowerOff { node }) if output.header.nodes[node.0 as usize] == "postgres-1")
    });
    assert_eq!((resets.count(), analysis_of(&output).counts.double_grants), (1, 0));
}

#[test]
fn the_first_primary_commits_synchronously_from_the_start() {
    let faults = [fault(GC_PAUSE, "patroni-1", 0, 60_000)];
    assert_eq!(analysis_of(&run_with("patroni_synchronous_mode", 0, &faults)).counts.lost_debits, 0);
}
