//! Effects of a Redis client's connections on its lock, as measured with real clients and servers.

use std::time::Duration;

use fencepost_checker::history::{Event, F};
use fencepost_models::harness::config::RunConfig;
use fencepost_models::harness::run::{RunOutput, run};
use fencepost_sim::fault::FaultKind;

use crate::support::faults::{
    SECOND, SIGSTOP, after_first_grant, at_time, node, pause_at, permanent, role, temporary,
};
use crate::support::runs::{analysed, times_ns, unfenced_ledger};

const LEASE: Duration = Duration::from_secs(30);

/// One client with one job, under a fault that is active from the start.
fn run_alone(lock: &str, seed: u64, what: FaultKind, target: &str, lasts_ns: i64) -> RunOutput {
    let faults = vec![temporary(what, node(target), at_time(0), lasts_ns)];
    run(&RunConfig { clients: 1, jobs: 1, lease: LEASE, faults, ..unfenced_ledger(seed, lock) })
}

/// Returns the time at which the acquire completed.
fn told_after(output: &RunOutput) -> Duration {
    let told = |event: &Event| matches!(event, Event::Ok(op) if op.f == F::Acquire);
    Duration::from_nanos(times_ns(output, told)[0])
}

/// A resumed server finds an acquire and its compensating release on two sockets, and reads them in any
/// order.
#[test]
fn a_release_on_another_connection_sometimes_leaves_an_orphan() {
    let waits = (0..40).map(|seed| told_after(&run_alone("redis", seed, SIGSTOP, "redis", 3 * SECOND)));
    let orphans = waits.filter(|wait| *wait > LEASE).count();
    assert!((1..40).contains(&orphans), "{orphans} of 40");
}

/// The response to the acquire is lost. The library's retry is rejected, and the key remains.
#[test]
fn a_command_that_is_sent_again_finds_its_own_key() {
    let lose_reply = || FaultKind::HoldMessage { to: node("client-1") };
    for seed in 0..10 {
        let waits = ["redis-command-retry", "redis"]
            .map(|lock| told_after(&run_alone(lock, seed, lose_reply(), "redis", 10 * SECOND)));
        let [retries, gives_back] = waits;
        assert!(retries > LEASE, "it waits for itself: {retries:?}");
        assert!(gives_back < Duration::from_secs(3), "{gives_back:?}");
    }
}

/// The holder is paused past its lease while its wall clock is set back.
#[test]
fn a_wall_clock_that_is_set_back_lets_a_late_write_through() {
    let lost_debits = |lock: &str| -> u64 {
        let of_seed = |seed| {
            let set_back = FaultKind::ClockStep { by_ns: -60 * SECOND };
            let faults = vec![
                pause_at("holder", "before-check", 15 * SECOND),
                permanent(set_back, role("holder"), after_first_grant(SECOND / 10)),
            ];
            let (_, analysis) = analysed(&RunConfig { faults, ..unfenced_ledger(seed, lock) });
            assert!(!analysis.blame.client && !analysis.blame.service, "{lock}: no code is blamed");
            analysis.counts.lost_debits
        };
        (0..10).map(of_seed).sum()
    };
    assert_eq!(lost_debits("redis"), 0);
    assert!(lost_debits("redis-wall-clock") > 0);
}
