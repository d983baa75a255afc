//! Redis Cluster. The expected times follow from `cluster_legacy.c`, with T for the node timeout.

use std::time::Duration;

use fencepost_checker::history::Event;
use fencepost_models::harness::config::RunConfig;
use fencepost_sim::fault::{Fault, FaultKind};

use crate::sentinel::{Told, config, fault};
use crate::support::faults::{SECOND, SIGSTOP, cut_to};

const T_MS: f64 = 5_000.0;
const COMPLETED: (&str, i64) = ("cluster_migration", 1);

fn cluster(seed: u64, work_s: u64, settings: &[(&str, i64)], faults: Vec<Fault>) -> RunConfig {
    let settings = [&[("cluster_node_timeout", 5 * SECOND)], settings].concat();
    let base = config("redis-cluster", seed, Duration::from_secs(work_s), &settings);
    RunConfig { clients: 2, jobs: 1, faults, ..base }
}

fn cut(from: &str, to: &str, at_ms: i64, lasts_ms: Option<i64>) -> Fault {
    fault(cut_to(to), from, at_ms, lasts_ms)
}

fn cut_from_cluster(node: &str, at_ms: i64, lasts_ms: Option<i64>) -> Vec<Fault> {
    let others = ["redis-2", "shard-1", "shard-2", "shard-replica-1", "shard-replica-2"];
    others.map(|other| cut(node, other, at_ms, lasts_ms)).to_vec()
}

/// Returns the names of the servers that granted the lock, in order.
fn grantors(run: &Told) -> Vec<&str> {
    run.grants().iter().map(|(.., grant)| run.output.header.nodes[grant.server.0 as usize].as_str()).collect()
}

#[test]
fn a_replica_takes_over_a_replicated_grant_after_the_node_timeout() {
    for (seed, kind) in (0..12).zip([SIGSTOP, FaultKind::Kill, FaultKind::PowerOff].iter().cycle()) {
        let run = Told::by(&cluster(seed, 20, &[], vec![fault(kind.clone(), "redis-1", 3_000, None)]));
        // T to 1.5 T to suspect it, up to 0.5 T of gossip, and 0.5 to 1 s for the election.
        let after_ms = run.promotions()[0] - 3_000.0;
        assert!((T_MS + 500.0..2.0 * T_MS + 1_500.0).contains(&after_ms), "seed {seed}: {after_ms}");
        assert_eq!(grantors(&run), ["redis-1", "redis-2"]);
        assert_eq!(run.analysis.counts.double_holders, 0);
    }
}

#[test]
fn a_partitioned_primary_grants_until_it_suspects_a_majority() {
    for seed in 0..6 {
        let config = cluster(seed, 1, &[], cut_from_cluster("redis-1", 2_500, None));
        let run = Told::by(&RunConfig { jobs: 6, lease: Duration::from_secs(5), ..config });
        let by_first_primary = run.grants().into_iter().filter(|(_, is_first, _)| *is_first);
        let last_ms = by_first_primary.map(|(at_ms, ..)| at_ms).fold(0.0, f64::max) - 2_500.0;
        assert!((T_MS - 1_200.0..1.5 * T_MS + 200.0).contains(&last_ms), "seed {seed}: {last_ms}");
        assert!(run.analysis.counts.token_faults > 0, "the successor lacks those increments");
    }
}

#[test]
fn a_primary_that_is_only_cut_from_its_replica_keeps_granting_unless_it_needs_one() {
    let faults = || vec![cut("redis-1", "redis-2", 500, Some(60_000))];
    let second_grant_ms = |settings| Told::by(&cluster(0, 15, settings, faults())).grants()[1].0;
    assert!(second_grant_ms(&[]) < 16_000.0);
    assert!(second_grant_ms(&[("redis_min_replicas", 1)]) > 60_000.0);
}

#[test]
fn a_failed_shard_stops_the_others_only_under_full_coverage() {
    let faults = || {
        ["shard-1", "shard-replica-1"].map(|node| fault(FaultKind::Kill, node, 1_000, Some(40_000))).to_vec()
    };
    let blocks = |coverage| {
        Told::by(&cluster(0, 30, &[("cluster_require_full_coverage", coverage)], faults())).blocks()
    };
    let [(down_ms, true), (up_ms, false)] = blocks(0)[..] else { panic!("{:?}", blocks(0)) };
    assert!(down_ms > 1_000.0 + T_MS && up_ms > 41_000.0);
    assert_eq!(blocks(1), []);
}

#[test]
fn no_replica_is_elected_without_a_majority_of_all_primaries() {
    let faults = ["redis-1", "shard-1"].map(|node| fault(FaultKind::Kill, node, 1_000, None)).to_vec();
    assert_eq!(grantors(&Told::by(&cluster(0, 5, &[], faults))), ["redis-1"]);
}

#[test]
fn the_more_current_replica_wins_unless_it_cannot_be_reached() {
    let successor = |more: &[Fault]| {
        let stalls = [cut("redis-1", "redis-2", 1, None), fault(FaultKind::PowerOff, "redis-1", 2_000, None)];
        let run = Told::by(&cluster(0, 30, &[("redis_replicas", 2)], [&stalls, more].concat()));
        (grantors(&run)[1].to_owned(), run.analysis.counts.double_holders)
    };
    assert_eq!(successor(&[]), ("redis-3".to_owned(), 0));
    assert_eq!(successor(&[fault(SIGSTOP, "redis-3", 2_000, None)]), ("redis-2".to_owned(), 1));
}

#[test]
fn a_replica_that_restarts_without_its_primary_does_not_stand() {
    let faults = vec![
        fault(FaultKind::Kill, "redis-1", 1_000, None),
        fault(FaultKind::Kill, "redis-2", 1_000, Some(500)),
    ];
    assert_eq!(grantors(&Told::by(&cluster(0, 5, &[], faults))), ["redis-1"]);
}

#[test]
fn a_primary_that_restarts_empty_waits_two_seconds_and_grants_again() {
    let run = Told::by(&cluster(0, 20, &[], vec![fault(FaultKind::Kill, "redis-1", 1_000, Some(500))]));
    assert_eq!((grantors(&run), run.analysis.counts.double_holders), (vec!["redis-1"; 2], 1));
    assert!((3_500.0..3_650.0).contains(&run.blocks()[1].0), "{:?}", run.blocks());
}

#[test]
fn a_returning_primary_becomes_a_replica() {
    let faults =
        vec![fault(SIGSTOP, "redis-1", 1_000, Some(15_000)), fault(FaultKind::Kill, "redis-2", 35_000, None)];
    let run = Told::by(&RunConfig { clients: 3, ..cluster(0, 25, &[], faults) });
    assert_eq!(grantors(&run), ["redis-1", "redis-2", "redis-1"]);
    assert_eq!(run.analysis.counts.double_holders, 0);
}

#[test]
fn a_completed_migration_keeps_the_grant_and_the_counter() {
    for seed in 0..6 {
        let run = Told::by(&cluster(seed, 3, &[COMPLETED], Vec::new()));
        assert_eq!(grantors(&run), ["redis-1", "shard-1"]);
        assert_eq!(run.grants()[1].2.token, Some(2));
        assert_eq!(run.analysis.findings, []);
    }
}

#[test]
fn a_moved_lock_is_renewed_and_released_at_the_target_but_not_acquired_until_its_counter_follows() {
    let config = cluster(0, 4, &[COMPLETED, ("cluster_migration_pause", 10 * SECOND)], Vec::new());
    let run = Told::by(&RunConfig { lease: Duration::from_secs(3), renewals: 2, ..config });
    let is_at_target = |server: u32| run.output.header.nodes[server as usize] == "shard-1";
    let renewals = run.all(|at_ms, event| {
        matches!(event, Event::Renew(renewal) if is_at_target(renewal.server.0)).then_some(at_ms)
    });
    assert!(renewals[0] < 2_000.0);
    // A script with a missing key gets TRYAGAIN for as long as the slot is open.
    assert!(run.grants()[1].0 > 21_000.0);
    assert_eq!(run.analysis.findings, []);
}
