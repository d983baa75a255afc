//! Costs of consensus-based locks: messages and fsyncs per acquire, and downtime after a crash.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::ops::Range;
use std::rc::Rc;
use std::time::Duration;

use fencepost_checker::history::{Event, F, OpId};
use fencepost_models::harness::config::RunConfig;
use fencepost_models::harness::run::{RunOutput, run, run_watched};
use fencepost_sim::fault::{FaultKind, Trigger};
use fencepost_sim::{DiskStep, HostId, PacketStep, Trace};

use crate::support::faults::{SECOND, after_event, at_time, permanent, role};
use crate::support::runs::unfenced_ledger;

fn config(lock: &str) -> RunConfig {
    unfenced_ledger(7, lock)
}

/// Returns the number of requests and leader fsyncs for each uncontended acquire.
fn costs(lock: &str) -> Vec<(u64, u64)> {
    let config = RunConfig { clients: 1, jobs: 3, ..config(lock) };
    let requests = Rc::new(RefCell::new(Vec::<(OpId, u64)>::new()));
    let syncs = Rc::new(RefCell::new(Vec::<u64>::new()));
    let (sent, synced) = (requests.clone(), syncs.clone());
    let output = run_watched(
        &config,
        Rc::new(move |probe, step| match step {
            Trace::Packet { from, step: PacketStep::Sent, operation: Some(op), .. }
                if probe.name(*from) == "client-1" =>
            {
                sent.borrow_mut().push((OpId(*op), probe.now_ns()));
            }
            // The first server of a new group leads it.
            Trace::Disk { host: HostId(0), file, step: DiskStep::Syncing } if file == "raft.wal" => {
                synced.borrow_mut().push(probe.now_ns());
            }
            _ => {}
        }),
    );
    let (requests, syncs) = (requests.borrow(), syncs.borrow());
    let of_acquire = |(op, time): (OpId, Range<u64>)| {
        let requests = requests.iter().filter(|(of, at)| *of == op && time.contains(at)).count();
        (requests as u64, syncs.iter().filter(|at| time.contains(at)).count() as u64)
    };
    acquires(&output).into_iter().map(of_acquire).collect()
}

/// Returns each successful acquire with its time.
fn acquires(output: &RunOutput) -> Vec<(OpId, Range<u64>)> {
    let mut invoked = BTreeMap::new();
    let mut done = Vec::new();
    for entry in &output.entries {
        match &entry.event {
            Event::Invoke(op) if op.f == F::Acquire => drop(invoked.insert(op.op, entry.time_ns)),
            Event::Ok(op) if op.f == F::Acquire => done.push((op.op, invoked[&op.op]..entry.time_ns)),
            _ => {}
        }
    }
    done
}

#[test]
fn acquire_costs_match_the_protocol() {
    // A lease and a key; then, with the session open, only the key.
    assert_eq!(costs("etcd"), [(2, 2), (1, 1), (1, 1)]);
    // Create a session and a znode, then list the children. Later acquires reuse the session.
    assert_eq!(costs("zookeeper"), [(3, 2), (2, 1), (2, 1)]);
    // Each acquire creates a session, then reads, acquires and rereads the key.
    assert_eq!(costs("consul"), [(4, 2); 3]);
    // One read of the object and one write.
    assert_eq!(costs("kubernetes"), [(2, 1); 3]);
}

/// Returns the longest wait, in seconds, for a briefly held lock in a run with a crash.
fn longest_wait_s(lock: &str, target: &str, what: FaultKind, when: Trigger) -> f64 {
    let mut config = RunConfig { clients: 2, jobs: 60, ..config(lock) };
    config.work = Duration::from_millis(100)..=Duration::from_millis(200);
    config.attempts = 1;
    config.faults = vec![permanent(what, role(target), when)];
    let waits = acquires(&run(&config)).into_iter().map(|(_, time)| time.end - time.start);
    waits.max().unwrap() as f64 / SECOND as f64
}

#[test]
fn downtime_after_a_holder_crash() {
    let died = |lock| longest_wait_s(lock, "holder", FaultKind::Kill, after_event("grant", 5, SECOND / 20));
    // The lease is 10 s, and up to a third of it has elapsed since the last renewal.
    for (lock, expected) in [
        ("etcd", 6.5..10.7),
        // Sessions end with the next tick.
        ("zookeeper", 6.5..12.2),
        // Two leases, the lock-delay of 15 s, and up to 5 s until the next try.
        ("consul", 34.5..41.5),
        ("kubernetes", 9.9..13.0),
    ] {
        let waited = died(lock);
        println!("{lock}: {waited:.2} s");
        assert!(expected.contains(&waited), "{lock}: {waited} s");
    }
}

#[test]
fn downtime_after_a_leader_crash() {
    let died = |lock| longest_wait_s(lock, "leader", FaultKind::PowerOff, at_time(3 * SECOND));
    for (lock, expected) in [
        // One election timeout, plus the timeouts of requests to the dead leader. If a release was among
        // them, the other clients wait for the lease to expire.
        ("etcd", 1.0..13.5),
        // Five ticks of 2 s.
        ("zookeeper", 10.0..18.0),
        // An election of 5 to 10 s. After a lost release: two leases, the lock-delay, and up to 5 s until the next try.
        ("consul", 5.0..50.0),
    ] {
        let waited = died(lock);
        println!("{lock}: {waited:.2} s");
        assert!(expected.contains(&waited), "{lock}: {waited} s");
    }
}

#[test]
fn persistent_peer_connections_detect_a_crash_immediately() {
    let died = |lock| longest_wait_s(lock, "leader", FaultKind::Kill, at_time(3 * SECOND));
    let waited = died("zookeeper");
    assert!(waited < 9.0, "{waited} s");
}
