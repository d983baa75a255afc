//! Ledger durability: acknowledged changes survive crashes and power loss, and lost changes are recorded.

use std::collections::BTreeSet;
use std::time::Duration;

use fencepost_checker::history::{Event, FenceMode, Nemesis, Recover};
use fencepost_models::catalogue;
use fencepost_models::harness::config::RunConfig;
use fencepost_models::harness::run::{RunOutput, run};
use fencepost_sim::fault::{Fault, FaultKind};
use proptest::prelude::*;

use crate::support::faults::{MS, after_first_grant, node, temporary};
use crate::support::runs::{exactly_s, run_config, times_ns};
use crate::support::{Witness, cases};

fn ms(ms: u64) -> Duration {
    Duration::from_millis(ms)
}

/// One client that works for a second and writes at once; each fsync takes a second.
fn slow_disk() -> RunConfig {
    let mut config = run_config(1, "redis", "ledger", FenceMode::Write);
    (config.clients, config.jobs) = (1, 2);
    config.work = exactly_s(1);
    config.fsync = exactly_s(1);
    config.timeout = ms(3_000);
    config
}

/// Creates a ledger fault at an offset from the first grant. The first write is applied at offset 1 s.
fn fault(what: FaultKind, after_ms: i64, lasts_ms: i64) -> Fault {
    temporary(what, node("ledger"), after_first_grant(after_ms * MS), lasts_ms * MS)
}

/// Returns the time, in milliseconds, and the state of each recovery.
fn recoveries(output: &RunOutput) -> Vec<(u64, &Recover)> {
    let mut found = Vec::new();
    for entry in &output.entries {
        if let Event::Recover(recover) = &entry.event {
            found.push((entry.time_ns / MS as u64, recover));
        }
    }
    found
}

#[test]
fn recovery_records_whether_a_write_survived_power_loss_during_fsync() {
    let left = (0..20).map(|seed| {
        let mut config = RunConfig { seed, ..slow_disk() };
        config.faults = vec![fault(FaultKind::PowerOff, 1_500, 2_000)];
        let output = run(&config);
        Witness::default().follow(&output);
        let Recover { bar, record, .. } = recoveries(&output)[0].1;
        (*bar, record.version, record.balance)
    });
    let balance = slow_disk().balance;
    assert_eq!(left.collect::<BTreeSet<_>>(), [(None, 0, balance), (Some(1), 1, balance - 120)].into());
}

#[test]
fn recovery_syncs_the_page_cache_before_serving_reads() {
    let mut config = slow_disk();
    // Kill the ledger during the fsync, then cut the power once the new process has served a read.
    config.faults = vec![fault(FaultKind::Kill, 1_100, 100), fault(FaultKind::PowerOff, 9_000, 500)];
    let output = run(&config);
    let found = recoveries(&output);
    assert_eq!(found[0].1.record.version, 1, "the page cache survives a kill");
    let restarted_ns = times_ns(&output, |event| matches!(event, Event::Nemesis(Nemesis::Restart { .. })))[0];
    assert_eq!(found[0].0 - restarted_ns / MS as u64, 2_000, "the new log and its name are durable first");
    assert!(found[1].1.record.version >= 1, "and is on the disk from then on");
    Witness::default().follow(&output);
}

#[test]
fn power_loss_after_a_kill_affects_only_unobserved_writes() {
    let mut config = slow_disk();
    config.faults = vec![fault(FaultKind::Kill, 1_100, 100), fault(FaultKind::PowerOff, 1_500, 500)];
    let output = run(&config);
    let found = recoveries(&output);
    assert_eq!(found.len(), 1, "the one that the power-off interrupted never came back: {found:?}");
    assert!(found[0].1.record.version <= 1);
    Witness::default().follow(&output);
}

#[test]
fn a_kill_during_the_fsync_at_the_start_changes_nothing() {
    let mut config = slow_disk();
    config.faults = vec![fault(FaultKind::Kill, 1_100, 100), fault(FaultKind::Kill, 1_500, 100)];
    let output = run(&config);
    let found = recoveries(&output);
    assert_eq!((found.len(), found[0].1.record.version), (1, 1));
    Witness::default().follow(&output);
}

proptest! {
    #![proptest_config(cases(128))]

    #[test]
    fn acknowledged_changes_are_never_lost(
        seed in 0u64..1_000_000,
        workload in prop::sample::select(vec!["ledger", "invoice"]),
        fence in prop::sample::select(vec![FenceMode::Off, FenceMode::Token, FenceMode::Version]),
        fsync_ms in 0u64..1_500,
        crashes in proptest::collection::vec((any::<bool>(), 0i64..20_000, 1i64..1_500), 1..6),
    ) {
        let mut config = slow_disk();
        config.workload = catalogue::workload(workload).unwrap();
        (config.seed, config.fence) = (seed, fence);
        (config.clients, config.jobs) = (2, 4);
        config.fsync = ms(0)..=ms(fsync_ms);
        let crash = |&(kill, after_ms, lasts_ms): &(bool, i64, i64)| {
            fault(if kill { FaultKind::Kill } else { FaultKind::PowerOff }, after_ms, lasts_ms)
        };
        config.faults = crashes.iter().map(crash).collect();
        let mut witness = Witness::default();
        witness.follow(&run(&config));
        prop_assert!(witness.recoveries <= witness.restarts && witness.recoveries > 0);
    }
}
