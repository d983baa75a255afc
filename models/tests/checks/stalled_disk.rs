//! The behaviour of each consensus service while a disk stalls.
//!
//! | Service | Stalled leader | If it is also partitioned |
//! |---|---|---|
//! | etcd, Kubernetes, Chubby | It is replaced. | It does not notice. |
//! | ZooKeeper | It commits through its followers. | It steps down after `syncLimit`. |
//! | Consul | It renews sessions, but commits nothing. | It keeps renewing sessions that a new leader can end. |
//!
//! The last two rows were measured on three servers of ZooKeeper 3.8.0 and Consul 1.7.3. `strace` delayed each fsync by
//! 45 s, and `SIGSTOP` silenced the followers. The default hunt misses Consul's case, which needs both faults for about a
//! minute and a job that outlasts them.

use std::ops::Range;

use fencepost_checker::history::{Entry, Event, F};
use fencepost_models::harness::config::RunConfig;
use fencepost_models::harness::run::run;
use fencepost_sim::fault::{Fault, FaultKind, Target};

use crate::support::faults::{SECOND, at_time, every, node, permanent, role, temporary};
use crate::support::runs::{exactly_s, unfenced_ledger};

const SEEDS: Range<u64> = 0..12;
const STALL: FaultKind = FaultKind::SlowDisk { by_ns: 120 * SECOND };

fn fault(what: FaultKind, target: Target, at_s: i64) -> Fault {
    temporary(what, target, at_time(at_s * SECOND), 120 * SECOND)
}

fn history(lock: &str, seed: u64, (jobs, work_s): (u32, u64), faults: Vec<Fault>) -> Vec<Entry> {
    let output =
        run(&RunConfig { clients: 2, jobs, work: exactly_s(work_s), faults, ..unfenced_ledger(seed, lock) });
    assert!(output.faults_fired.iter().all(|struck| *struck));
    output.entries
}

fn within(entries: &[Entry], seconds: Range<u64>) -> impl Iterator<Item = &Event> {
    let is_within = move |entry: &&Entry| seconds.contains(&(entry.time_ns / SECOND as u64));
    entries.iter().filter(is_within).map(|entry| &entry.event)
}

/// Returns whether the leader changes during a stall of its disk, and whether the service grants the lock meanwhile.
fn during_a_stall(lock: &str, seed: u64) -> (bool, bool) {
    let entries = history(lock, seed, (30, 1), vec![fault(STALL, role("leader"), 5)]);
    let is_replaced = within(&entries, 5..100).any(|event| matches!(event, Event::Authority(_)));
    (is_replaced, within(&entries, 8..100).any(|event| matches!(event, Event::Grant(_))))
}

#[test]
fn a_stalled_etcd_leader_is_replaced() {
    for seed in SEEDS {
        assert!(during_a_stall("etcd", seed).0, "seed {seed}");
    }
}

#[test]
fn a_stalled_zookeeper_leader_stays_and_commits_through_its_followers() {
    for seed in SEEDS {
        assert_eq!(during_a_stall("zookeeper", seed), (false, true), "seed {seed}");
    }
}

#[test]
fn a_stalled_consul_leader_stays_and_commits_nothing() {
    for seed in SEEDS {
        assert_eq!(during_a_stall("consul", seed), (false, false), "seed {seed}");
    }
}

/// Returns the number of renewals that succeed long after the faults. The waiter's session expires, and so causes a write.
fn late_renewals(lock: &str, seed: u64, mut faults: Vec<Fault>) -> usize {
    faults.push(permanent(FaultKind::Kill, role("waiter"), at_time(5 * SECOND)));
    let entries = history(lock, seed, (1, 150), faults);
    within(&entries, 100..120).filter(|event| matches!(event, Event::Ok(op) if op.f == F::Renew)).count()
}

#[test]
fn stalled_consul_followers_answer_heartbeats() {
    for seed in SEEDS {
        // The first server is the first leader.
        let faults = ["consul-2", "consul-3"].map(|name| fault(STALL, node(name), 4));
        assert!(late_renewals("consul", seed, faults.to_vec()) > 0, "seed {seed}");
    }
}

#[test]
fn a_stalled_leader_without_a_quorum_steps_down_in_zookeeper_but_not_in_consul() {
    let faults = || {
        let cut = FaultKind::Cut { to: every("server"), both_ways: true };
        vec![fault(STALL, role("leader"), 4), fault(cut, every("server"), 50)]
    };
    assert!(SEEDS.into_iter().all(|seed| late_renewals("zookeeper", seed, faults()) == 0));
    assert!(SEEDS.into_iter().any(|seed| late_renewals("consul", seed, faults()) > 0));
}
