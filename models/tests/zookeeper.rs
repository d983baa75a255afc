//! ZooKeeper session expiry and leader failover times.

use std::time::Duration;

use fencepost_checker::history::{End, EndCause, Event, FenceMode};
use fencepost_models::catalogue;
use fencepost_models::harness::config::RunConfig;
use fencepost_models::harness::run::run;
use fencepost_sim::RunEnd;
use fencepost_sim::fault::{Fault, FaultKind, PauseCause, Target, Trigger};

const SEEDS: std::ops::Range<u64> = 0..10;

/// Configures two workers. Without a fault, the first holds the lock for a minute.
fn config(seed: u64, faults: Vec<Fault>) -> RunConfig {
    let (lock, workload) = (catalogue::lock("zookeeper").unwrap(), catalogue::workload("ledger").unwrap());
    let work = Duration::from_secs(60);
    RunConfig {
        clients: 2,
        jobs: 1,
        work: work..=work,
        faults,
        ..RunConfig::new(seed, lock, workload, FenceMode::Off)
    }
}

fn fault(what: FaultKind, role: &str, at_s: i64) -> Fault {
    let when = Trigger::Time { ns: at_s * 1_000_000_000 };
    Fault { what, target: Target::Role(role.to_owned()), when, lasts_ns: None }
}

/// Returns the times of matching events, in seconds.
fn times(config: &RunConfig, is_one: impl Fn(&Event) -> bool) -> Vec<f64> {
    let entries = run(config).entries;
    entries.iter().filter(|entry| is_one(&entry.event)).map(|entry| entry.time_ns as f64 / 1e9).collect()
}

fn is_expiry(event: &Event) -> bool {
    matches!(event, Event::End(End { cause: EndCause::Expired, .. }))
}

fn is_renewal(event: &Event) -> bool {
    matches!(event, Event::Grant(_) | Event::Renew(_))
}

/// The last heartbeat reaches the leader within half a tick. The session expires at the first tick more than
/// one session timeout later.
#[test]
fn a_session_expires_within_a_tick_after_its_timeout() {
    for seed in SEEDS {
        let config = config(seed, vec![fault(FaultKind::Kill, "holder", 20)]);
        let last_s = times(&config, is_renewal).into_iter().rfind(|at_s| *at_s < 20.0).unwrap();
        let ended_s = times(&config, is_expiry)[0];
        assert!((10.0..13.2).contains(&(ended_s - last_s)), "seed {seed}: {last_s} {ended_s}");
        assert!(ended_s % 2.0 < 0.2, "seed {seed}: {ended_s} is no tick");
    }
}

fn without_leader_s(seed: u64, what: FaultKind) -> f64 {
    let follows = |event: &Event| matches!(event, Event::Authority(it) if it.acknowledges);
    times(&config(seed, vec![fault(what, "leader", 20)]), follows)[0] - 20.0
}

/// A broken connection is noticed at once, silence after `syncLimit`: 5 ticks.
#[test]
fn a_leader_that_dies_is_replaced_within_a_second_and_a_silent_one_after_ten() {
    for seed in SEEDS {
        let dead_s = without_leader_s(seed, FaultKind::Kill);
        assert!(dead_s < 1.0, "seed {seed}: {dead_s}");
        let silent_s = without_leader_s(seed, FaultKind::Pause { cause: PauseCause::Sigstop });
        assert!((9.0..12.5).contains(&silent_s), "seed {seed}: {silent_s}");
    }
}

/// After an election, a client leaves the queue and rejoins immediately, so the children change but their
/// count does not. A watch that compared only the count would leave some of these runs stuck forever.
#[test]
fn a_child_watch_detects_a_replaced_node() {
    for seed in 0..60 {
        let config = RunConfig {
            lock: catalogue::lock("zookeeper-herd").unwrap(),
            clients: 3,
            jobs: 4,
            lease: Duration::from_secs(2),
            work: Duration::from_millis(500)..=Duration::from_secs(4),
            ..config(seed, vec![fault(FaultKind::PowerOff, "leader", 21)])
        };
        assert_eq!(run(&config).end, RunEnd::Quiescent, "seed {seed}");
    }
}

/// The new leader cannot know when its predecessor last heard from each session.
#[test]
fn a_new_leader_restarts_all_session_timeouts() {
    for seed in SEEDS {
        let faults = vec![fault(FaultKind::Kill, "holder", 20), fault(FaultKind::Kill, "leader", 28)];
        let ended_s = times(&config(seed, faults), is_expiry)[0];
        assert!((38.0..41.5).contains(&ended_s), "seed {seed}: {ended_s}");
    }
}
