//! Effects of clock skew, minimum hold times and leases on scheduled tasks.

use std::time::Duration;

use fencepost_checker::Analysis;
use fencepost_checker::finding::{Blame, ClientBug, FindingKind};
use fencepost_checker::history::{Event, F, FenceMode};
use fencepost_models::harness::config::RunConfig;
use fencepost_sim::fault::FaultKind;

use crate::support::faults::{SECOND, at_point, role, temporary};
use crate::support::runs::{analysed, events, exactly_ms, run_config};

const SEEDS: u64 = 20;

/// Ten ticks of a task that takes 20 ms, every 10 s.
fn config(seed: u64, fence: FenceMode) -> RunConfig {
    let lease = Duration::from_secs(35);
    RunConfig { jobs: 10, work: exactly_ms(20), lease, ..run_config(seed, "redis", "tick", fence) }
}

/// Skews the clocks by up to 250 ms in either direction.
fn apart(seed: u64, fence: FenceMode) -> RunConfig {
    RunConfig { clock_offset_ns: -SECOND / 4..=SECOND / 4, ..config(seed, fence) }
}

fn all(config: impl Fn(u64) -> RunConfig) -> Vec<Analysis> {
    (0..SEEDS).map(|seed| analysed(&config(seed)).1).collect()
}

#[test]
fn synchronized_clocks_run_each_tick_once() {
    for run in all(|seed| config(seed, FenceMode::Off)) {
        let counts = run.counts;
        assert_eq!((counts.jobs, counts.duplicate_runs, counts.jobs_missed), (10, 0, 0));
        assert_eq!((counts.jobs_finished, run.findings_total), (10, 0));
    }
}

#[test]
fn a_lagging_clock_repeats_a_tick_without_a_double_holder() {
    let runs = all(|seed| apart(seed, FenceMode::Off));
    assert!(runs.iter().any(|run| run.counts.duplicate_runs > 0));
    for run in runs {
        assert_eq!((run.counts.double_holders, run.counts.jobs_missed), (0, 0));
        assert_eq!(run.counts.double_debits, run.counts.duplicate_runs, "each run charges");
        for finding in run.findings {
            assert_eq!(finding.kind, FindingKind::DoubleDebit);
            assert!(
                matches!(finding.blame, Blame::ClientBug { bug: ClientBug::DidNotRead, .. }),
                "{finding:?}"
            );
        }
    }
}

#[test]
fn a_minimum_hold_above_the_skew_prevents_duplicate_runs() {
    let held = Duration::from_millis(600);
    for run in all(|seed| RunConfig { lock_at_least: held, ..apart(seed, FenceMode::Off) }) {
        assert_eq!((run.counts.duplicate_runs, run.counts.double_debits, run.counts.jobs_missed), (0, 0, 0));
    }
}

#[test]
fn a_token_does_not_stop_a_second_run_and_a_key_for_each_tick_does() {
    let doubled =
        |fence| -> u64 { all(|seed| apart(seed, fence)).iter().map(|run| run.counts.double_debits).sum() };
    assert!(doubled(FenceMode::Write) > 0);
    assert_eq!(doubled(FenceMode::Idempotency), 0);
}

/// The holder of the third tick is killed in the middle of its task, and starts again after 5 s.
fn killed(seed: u64) -> RunConfig {
    let faults = vec![temporary(FaultKind::Kill, role("holder"), at_point("work", 3), 5 * SECOND)];
    RunConfig { faults, ..config(seed, FenceMode::Off) }
}

#[test]
fn ticks_are_missed_until_a_dead_holders_lease_expires() {
    for run in all(killed) {
        assert_eq!((run.counts.jobs, run.counts.jobs_missed), (7, 3), "35 s are three ticks and a half");
        assert_eq!((run.counts.jobs_finished, run.counts.duplicate_runs), (6, 0));
    }
    let short = Duration::from_secs(5);
    for run in all(|seed| RunConfig { lease: short, ..killed(seed) }) {
        assert_eq!(
            (run.counts.jobs, run.counts.jobs_missed),
            (10, 0),
            "the lease is over before the next tick"
        );
    }
}

#[test]
fn no_client_waits_for_the_lock() {
    let (output, analysis) = analysed(&config(0, FenceMode::Off));
    let acquires = events(&output).filter(|event| matches!(event, Event::Invoke(op) if op.f == F::Acquire));
    assert_eq!(acquires.count(), 30, "three nodes, ten ticks");
    let longest_ns = analysis.acquire_ns.iter().max().unwrap();
    assert!(*longest_ns < 1_000_000, "{longest_ns}");
}
