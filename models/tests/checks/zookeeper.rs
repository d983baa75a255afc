//! ZooKeeper session expiry, leader failover and reconnection.

use std::time::Duration;

use fencepost_checker::finding::{Blame, ClientBug, ServiceFault};
use fencepost_checker::history::{End, EndCause, Entry, Event, F, WorkerId};
use fencepost_models::catalogue;
use fencepost_models::harness::config::RunConfig;
use fencepost_models::harness::run::run;
use fencepost_sim::RunEnd;
use fencepost_sim::fault::{Fault, FaultKind};

use crate::support::faults::{MS, SECOND, SIGSTOP, at_time, cut_to, every, node, permanent, role, temporary};
use crate::support::runs::{analysed, analysis_of, exactly_s, times_ns, unfenced_ledger};

const SEEDS: std::ops::Range<u64> = 0..10;

/// Configures two workers. Without a fault, the first holds the lock for a minute.
fn config(seed: u64, faults: Vec<Fault>) -> RunConfig {
    RunConfig { clients: 2, jobs: 1, work: exactly_s(60), faults, ..unfenced_ledger(seed, "zookeeper") }
}

fn fault(what: FaultKind, target: &str, at_s: i64) -> Fault {
    permanent(what, role(target), at_time(at_s * SECOND))
}

/// Returns the times of matching events, in seconds.
fn times(config: &RunConfig, is_one: impl Fn(&Event) -> bool) -> Vec<f64> {
    times_ns(&run(config), is_one).into_iter().map(|ns| ns as f64 / 1e9).collect()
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
    let follows = |event: &Event| matches!(event, Event::Authority(authority) if authority.acknowledges);
    times(&config(seed, vec![fault(what, "leader", 20)]), follows)[0] - 20.0
}

/// A broken connection is noticed at once, silence after `syncLimit`: 5 ticks.
#[test]
fn a_leader_that_dies_is_replaced_within_a_second_and_a_silent_one_after_ten() {
    for seed in SEEDS {
        let dead_s = without_leader_s(seed, FaultKind::Kill);
        assert!(dead_s < 1.0, "seed {seed}: {dead_s}");
        let silent_s = without_leader_s(seed, SIGSTOP);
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

/// Returns the time in seconds and the worker of each start or forced end of a holder's work.
fn terms(config: &RunConfig) -> Vec<(f64, WorkerId)> {
    let change = |entry: &Entry| match &entry.event {
        Event::Ok(op) if op.f == F::Acquire => Some((entry.time_ns as f64 / 1e9, op.worker)),
        Event::Cease(cease) => Some((entry.time_ns as f64 / 1e9, cease.worker)),
        _ => None,
    };
    run(config).entries.iter().filter_map(change).collect()
}

/// Both a restart and an election close every connection. The session survives.
#[test]
fn a_holder_stops_at_once_and_only_a_latch_resumes_after_reconnecting() {
    for (lock, resumes) in [("zookeeper", false), ("curator-leader-latch", true)] {
        for (role, back_s) in [("server", 23.0), ("leader", 20.0)] {
            for seed in SEEDS {
                let kill = temporary(FaultKind::Kill, every(role), at_time(20 * SECOND), 3 * SECOND);
                let config = RunConfig {
                    lock: catalogue::lock(lock).unwrap(),
                    workload: catalogue::workload("leader").unwrap(),
                    lease: Duration::from_secs(30),
                    ..config(seed, vec![kill])
                };
                let (terms, case) = (terms(&config), format!("{lock}, {role}, seed {seed}"));
                let [(_, leader), (stops_s, _), (leads_s, successor), ..] = terms[..] else {
                    panic!("{case}")
                };
                assert!((20.0..20.3).contains(&stops_s), "{case}: {terms:?}");
                assert!((back_s..back_s + 5.0).contains(&leads_s), "{case}: {terms:?}");
                assert_eq!(successor == leader, resumes, "{case}");
                assert!(times(&config, is_expiry).is_empty(), "{case}");
                let (_, analysis) = analysed(&config);
                assert!(analysis.findings.is_empty() && analysis.contract.broken().is_empty(), "{case}");
            }
        }
    }
}

#[test]
fn a_client_pings_by_the_negotiated_session_timeout() {
    for (requested_s, negotiated_s) in [(1, 4), (10, 10), (180, 40)] {
        for lock in ["zookeeper", "curator", "curator-leader-latch"] {
            let (lock, lease) = (catalogue::lock(lock).unwrap(), Duration::from_secs(requested_s));
            let config = RunConfig { lock, lease, clients: 1, ..config(0, Vec::new()) };
            let pings = times(&config, |event| matches!(event, Event::Ok(op) if op.f == F::Renew));
            let is_third = |pair: &[f64]| (pair[1] - pair[0] - f64::from(negotiated_s) / 3.0).abs() < 0.02;
            assert!(pings.len() >= 4 && pings.windows(2).all(is_third), "{}: {pings:?}", lock.name);
            assert_eq!(terms(&config).len(), 1, "{}", lock.name);
        }
    }
}

/// The leader is SUSPENDED during its last write, so it never campaigns again.
#[test]
fn a_latch_is_closed_when_its_worker_is_done() {
    let faults = vec![
        temporary(SIGSTOP, node("ledger"), at_time(60 * SECOND), 800 * MS),
        permanent(FaultKind::Kill, role("leader"), at_time(60_400 * MS)),
    ];
    let (lock, workload) =
        (catalogue::lock("zookeeper-latch").unwrap(), catalogue::workload("leader").unwrap());
    let config = RunConfig { lock, workload, ..config(0, faults) };
    let terms = terms(&config);
    assert!(matches!(terms[..], [(_, a), (_, b), (_, c)] if a == b && b != c), "{terms:?}");
    assert_eq!(run(&config).end, RunEnd::Quiescent);
}

#[test]
fn a_follower_that_acknowledges_heartbeats_of_an_expired_session_is_blamed_instead_of_the_client() {
    let cut = |peer| permanent(cut_to(peer), node("zookeeper-2"), at_time(5 * SECOND));
    let mut blames = Vec::new();
    for seed in SEEDS {
        let faults = vec![cut("zookeeper-1"), cut("zookeeper-3")];
        let output = run(&RunConfig { lease: Duration::from_secs(4), ..config(seed, faults) });
        for finding in analysis_of(&output).findings {
            blames.extend(finding.also.iter().map(|(_, blame)| *blame).chain([finding.blame]));
        }
    }
    assert!(blames.contains(&Blame::Service(ServiceFault::EarlyEnd(EndCause::Expired))), "{blames:?}");
    assert!(blames.contains(&Blame::Service(ServiceFault::FalseOk)), "{blames:?}");
    let accuses_the_library =
        |blame: &Blame| matches!(blame, Blame::ClientBug { bug: ClientBug::WrongConclusion, .. });
    assert!(!blames.iter().any(accuses_the_library), "{blames:?}");
}
