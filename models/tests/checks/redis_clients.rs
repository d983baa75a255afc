//! Effects of a Redis client's connections on its lock, as measured with real clients and servers.

use std::time::Duration;

use fencepost_checker::analyse;
use fencepost_checker::history::{Event, F, FenceMode};
use fencepost_models::catalogue;
use fencepost_models::harness::config::RunConfig;
use fencepost_models::harness::run::{RunOutput, run};
use fencepost_sim::fault::{Fault, FaultKind, PauseCause, Target, Trigger};

const SECOND: i64 = 1_000_000_000;
const LEASE: Duration = Duration::from_secs(30);

/// One client with one job, under a fault that is active from the start.
fn run_alone(lock: &str, seed: u64, what: FaultKind, target: &str, lasts_ns: i64) -> RunOutput {
    let workload = catalogue::workload("ledger").unwrap();
    let mut config = RunConfig::new(seed, catalogue::lock(lock).unwrap(), workload, FenceMode::Off);
    (config.clients, config.jobs, config.lease) = (1, 1, LEASE);
    let (target, when) = (Target::Node(target.to_owned()), Trigger::Time { ns: 0 });
    config.faults = vec![Fault { what, target, when, lasts_ns: Some(lasts_ns) }];
    run(&config)
}

/// Returns the time at which the acquire completed.
fn told_after(output: &RunOutput) -> Duration {
    let told = |event: &Event| matches!(event, Event::Ok(op) if op.f == F::Acquire);
    Duration::from_nanos(output.entries.iter().find(|entry| told(&entry.event)).unwrap().time_ns)
}

/// A resumed server finds an acquire and its compensating release on two sockets, and reads them in any
/// order.
#[test]
fn a_release_on_another_connection_sometimes_leaves_an_orphan() {
    let pause = FaultKind::Pause { cause: PauseCause::Sigstop };
    let waits = (0..40).map(|seed| told_after(&run_alone("redis", seed, pause.clone(), "redis", 3 * SECOND)));
    let orphans = waits.filter(|wait| *wait > LEASE).count();
    assert!((1..40).contains(&orphans), "{orphans} of 40");
}

/// The response to the acquire is lost. The library's retry is rejected, and the key remains.
#[test]
fn a_command_that_is_sent_again_finds_its_own_key() {
    let lose_reply = || FaultKind::HoldMessage { to: Target::Node("client-1".to_owned()) };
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
            let workload = catalogue::workload("ledger").unwrap();
            let mut config = RunConfig::new(seed, catalogue::lock(lock).unwrap(), workload, FenceMode::Off);
            let fault = |what, when, lasts_ns| Fault {
                what,
                target: Target::Role("holder".to_owned()),
                when,
                lasts_ns,
            };
            let asleep = Trigger::Point { name: "before-check".to_owned(), passing: 1 };
            let set_back = Trigger::Event { name: "grant".to_owned(), occurrence: 1, after_ns: SECOND / 10 };
            config.faults = vec![
                fault(FaultKind::Pause { cause: PauseCause::Gc }, asleep, Some(15 * SECOND)),
                fault(FaultKind::ClockStep { by_ns: -60 * SECOND }, set_back, None),
            ];
            let output = run(&config);
            let analysis = analyse(&output.header, &output.entries).unwrap();
            assert!(!analysis.blame.client && !analysis.blame.service, "{lock}: no code is blamed");
            analysis.counts.lost_debits
        };
        (0..10).map(of_seed).sum()
    };
    assert_eq!(lost_debits("redis"), 0);
    assert!(lost_debits("redis-wall-clock") > 0);
}
