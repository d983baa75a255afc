//! Benefits and costs of per-item locks in a batch.

use std::time::Duration;

use fencepost_checker::Analysis;
use fencepost_checker::history::{Event, FenceMode};
use fencepost_models::harness::config::RunConfig;
use fencepost_models::harness::run::run;
use fencepost_sim::RunEnd;
use fencepost_sim::fault::FaultKind;

use crate::support::faults::{SECOND, at_point, role, temporary};
use crate::support::runs::{analysed, events, run_config};

/// Configures five workers and 100 accounts of about 1 s each, with a 0.3 ms round trip.
fn config(lock: &str) -> RunConfig {
    let (one_way, second) = (Duration::from_micros(150), Duration::from_secs(1));
    RunConfig {
        clients: 5,
        jobs: 100,
        work: second..=2 * second,
        latency: one_way..=one_way,
        ..run_config(1, lock, "batch", FenceMode::Idempotency)
    }
}

fn finished(config: &RunConfig) -> Analysis {
    let (output, analysis) = analysed(config);
    assert_eq!(output.end, RunEnd::Quiescent);
    assert_eq!((analysis.counts.jobs_finished, analysis.counts.double_debits), (100, 0));
    analysis
}

#[test]
fn each_account_is_done_once_under_a_lock_of_its_own() {
    let output = run(&config("redis"));
    assert_eq!(output.header.locks.len(), 100);
    let mut locks: Vec<u32> = events(&output)
        .filter_map(|event| if let Event::Grant(tenure) = event { Some(tenure.lock.0) } else { None })
        .collect();
    locks.sort_unstable();
    locks.dedup();
    assert_eq!(locks.len(), 100);
    let counts = finished(&config("redis")).counts;
    assert_eq!((counts.duplicate_runs, counts.double_holders), (0, 0));
}

#[test]
fn without_a_lock_idle_workers_duplicate_running_jobs() {
    let counts = finished(&config("none")).counts;
    assert!(counts.duplicate_runs > 0);
    assert!(counts.writes_refused > 0, "and the key discards it");
}

#[test]
fn an_acquire_costs_one_round_trip() {
    let times = finished(&config("redis")).times;
    // Allow a few extra attempts for accounts that were already locked.
    assert!((30_000_000..60_000_000).contains(&times.acquiring_ns), "{}", times.acquiring_ns);
    assert!((30_000_000..60_000_000).contains(&times.releasing_ns), "{}", times.releasing_ns);
}

#[test]
fn another_worker_finishes_a_dead_workers_job() {
    let faults = vec![temporary(FaultKind::Kill, role("holder"), at_point("work", 50), SECOND)];
    let counts = finished(&RunConfig { faults, ..config("redis") }).counts;
    assert_eq!(counts.duplicate_runs, 1, "begun by the dead one, and by another one");
}

#[test]
fn a_database_has_a_row_for_each_account() {
    for lock in ["postgres-for-update", "postgres-advisory"] {
        let counts = finished(&config(lock)).counts;
        assert_eq!((counts.duplicate_runs, counts.double_holders), (0, 0), "{lock}");
    }
}
