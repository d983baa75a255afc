//! Expiry of etcd leases that are no longer renewed.

use std::time::Duration;

use fencepost_checker::history::{EndCause, Entry, Event};
use fencepost_models::harness::run::run;
use fencepost_sim::fault::{Fault, FaultKind};

use crate::support::faults::{MS, after_first_grant, permanent, role};
use crate::support::runs::unfenced_ledger;

/// The leader checks for expiry every 500 ms, and revocation requires a write.
const TURN_AND_WRITE: Duration = Duration::from_millis(510);

fn kill(target: &str, after_ms: i64) -> Fault {
    permanent(FaultKind::Kill, role(target), after_first_grant(after_ms * MS))
}

fn first(entries: &[Entry], is_it: impl Fn(&Event) -> bool) -> Duration {
    Duration::from_nanos(entries.iter().find(|entry| is_it(&entry.event)).unwrap().time_ns)
}

/// Returns when the lease of a holder that crashes immediately expires, relative to the grant and to the
/// leader change, if any.
fn life_of_a_lease(seed: u64, lease: Duration, faults: &[Fault]) -> (Duration, Duration) {
    let mut config = unfenced_ledger(seed, "etcd");
    (config.lease, config.clients, config.jobs) = (lease, 2, 1);
    config.faults = [&[kill("holder", 1)], faults].concat();
    let entries = run(&config).entries;
    let granted = first(&entries, |event| matches!(event, Event::Grant(_)));
    let ended = first(&entries, |event| matches!(event, Event::End(end) if end.cause == EndCause::Expired));
    let others = entries.iter().filter(|entry| matches!(entry.event, Event::Authority(_)));
    let leads = others.map(|entry| Duration::from_nanos(entry.time_ns)).next().unwrap_or(granted);
    (ended - granted, ended - leads)
}

#[test]
fn a_lease_expires_within_half_a_second_after_its_ttl() {
    for (lease_s, ttl_s) in [(10, 10), (3, 3), (2, 2), (1, 2)] {
        let (lease, ttl) = (Duration::from_secs(lease_s), Duration::from_secs(ttl_s));
        for seed in 0..20 {
            // The lease started shortly before the lock was granted.
            let (life, _) = life_of_a_lease(seed, lease, &[]);
            assert!(
                life + Duration::from_millis(10) >= ttl && life <= ttl + TURN_AND_WRITE,
                "{lease_s} s: {life:?}"
            );
        }
    }
}

#[test]
fn a_new_leader_restarts_the_lease_with_an_extra_second() {
    let ttl = Duration::from_secs(10);
    for seed in 0..20 {
        let (life, under_new_leader) = life_of_a_lease(seed, ttl, &[kill("leader", 5_000)]);
        let refreshed = ttl + Duration::from_secs(1);
        assert!(
            under_new_leader >= refreshed && under_new_leader <= refreshed + TURN_AND_WRITE,
            "{under_new_leader:?}"
        );
        assert!(life >= Duration::from_secs(5) + refreshed);
    }
}
