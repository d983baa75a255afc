//! Managed Redis. The expectations follow from the vendor's guides and the assumed times.

use std::time::Duration;

use fencepost_checker::history::{EndCause, Event};
use fencepost_models::harness::config::RunConfig;
use fencepost_sim::fault::{Fault, FaultKind};

use crate::sentinel::{Told, config, fault};
use crate::support::faults::{SECOND, cut_to};

const MANAGED: &str = "redis-managed";
const DURABLE: &str = "redis-durable";

fn run(lock: &str, settings: &[(&str, i64)], faults: Vec<Fault>) -> Told {
    Told::by(&RunConfig { clients: 2, jobs: 1, faults, ..config(lock, 0, Duration::from_secs(40), settings) })
}

fn cut(to: &str, at_ms: i64) -> Fault {
    fault(cut_to(to), "redis-1", at_ms, None)
}

/// Double holders, and tokens that did not increase.
fn harm(run: &Told) -> (u64, u64) {
    (run.analysis.counts.double_holders, run.analysis.counts.token_faults)
}

#[test]
fn the_lock_returns_after_detection_promotion_and_dns() {
    let run = run(MANAGED, &[], vec![fault(FaultKind::PowerOff, "redis-1", 2_500, None)]);
    // Health checks make the times accurate to two seconds.
    let promoted_ms = run.promotions()[0];
    assert!((14_500.0..17_500.0).contains(&promoted_ms), "{promoted_ms}");
    let available_ms = run.blocks().last().unwrap().0;
    assert!((5_000.0..6_100.0).contains(&(available_ms - promoted_ms)), "{available_ms}");
    assert_eq!(harm(&run), (0, 0));
}

#[test]
fn only_the_durable_service_keeps_a_grant_that_its_replica_lacks() {
    let faults = || vec![cut("redis-2", 1), fault(FaultKind::PowerOff, "redis-1", 2_000, None)];
    assert_eq!(harm(&run(MANAGED, &[], faults())), (1, 1));
    let durable = run(DURABLE, &[], faults());
    assert_eq!((harm(&durable), durable.grants().len()), ((0, 0), 2));
}

#[test]
fn a_requested_reboot_causes_no_failover_and_returns_empty() {
    let faults = || vec![fault(FaultKind::Terminate, "redis-1", 2_000, Some(20_000))];
    let managed = run(MANAGED, &[], faults());
    assert!(managed.promotions().is_empty() && managed.grants().iter().all(|(_, is_first, _)| *is_first));
    assert_eq!(harm(&managed), (1, 1));
    assert_eq!(harm(&run(DURABLE, &[], faults())), (0, 0));
}

#[test]
fn a_partitioned_primary_grants_after_its_replacement_only_if_it_stays_writable() {
    let grantors = |policy| {
        let faults = vec![cut("redis-2", 1_000), cut("controller", 1_000)];
        Vec::from_iter(
            run(MANAGED, &[("managed_old_primary", policy)], faults)
                .grants()
                .iter()
                .map(|(_, is_first, _)| *is_first),
        )
    };
    assert_eq!(grantors(0), [true, false]);
    assert_eq!(grantors(1), [true, true]);
}

#[test]
fn full_memory_evicts_a_lock_but_not_its_counter_and_only_by_the_managed_default() {
    let evictions = |lock| {
        let full = [("redis_maxmemory", 4), ("redis_turnover", 5 * SECOND)];
        let run =
            Told::by(&RunConfig { clients: 1, jobs: 2, ..config(lock, 0, Duration::from_secs(8), &full) });
        assert_eq!(run.analysis.counts.token_faults, 0);
        run.all(|_, event| matches!(event, Event::End(end) if end.cause == EndCause::Evicted).then_some(()))
            .len()
    };
    assert_eq!([MANAGED, DURABLE, "redis"].map(evictions), [2, 0, 0]);
}

#[test]
fn a_lock_that_needs_every_replica_returns_once_a_dead_node_is_replaced() {
    for (replicas, victim) in [(1, "redis-1"), (1, "redis-2"), (2, "redis-1"), (2, "redis-3")] {
        let settings = [
            ("redis_replicas", replicas),
            ("redis_min_replicas", replicas),
            ("managed_replacement", 60 * SECOND),
        ];
        let faults = vec![fault(FaultKind::PowerOff, victim, 2_500, None)];
        let config = config(MANAGED, 0, Duration::from_secs(40), &settings);
        let give_up_after = Duration::from_secs(200);
        let run = Told::by(&RunConfig { clients: 2, jobs: 1, faults, give_up_after, ..config });
        // The new node is found within two health checks, and a full synchronization takes up to 8 s.
        let granted_ms = run.grants().last().unwrap().0;
        assert!((62_500.0..76_000.0).contains(&granted_ms), "{victim} of {replicas}: {granted_ms}");
        // A promotion alone does not end the outage.
        let available_ms = run.blocks().last().unwrap().0;
        assert!((62_500.0..=granted_ms).contains(&available_ms), "{victim} of {replicas}: {available_ms}");
    }
}
