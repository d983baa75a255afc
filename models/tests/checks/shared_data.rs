//! Data on the lock's own Redis, PostgreSQL or MySQL.

use fencepost_checker::finding::Party;
use fencepost_checker::history::FenceMode;
use fencepost_models::catalogue;
use fencepost_models::harness::behaviour::DATA;
use fencepost_models::harness::config::RunConfig;
use fencepost_models::systems::redis::flush::FLUSH;
use fencepost_sim::fault::{Fault, FaultKind};
use fencepost_sim::system_fault::SystemKind;

use crate::support::faults::{MS, SECOND, after_event, at_time, every, node, permanent, role, temporary};
use crate::support::runs::{analysed, choose, judged, run_config, set};

fn shared(seed: u64, lock: &str, settings: &str) -> RunConfig {
    let mut config = run_config(seed, lock, "ledger", FenceMode::Version);
    config.settings.choose(&DATA, "shared");
    for (name, option) in settings.split_whitespace().map(|setting| setting.split_once('=').unwrap()) {
        choose(&mut config, name, option);
    }
    config
}

/// Returns the most debits that any of a few runs loses, which must be the storage's fault.
fn lost(lock: &str, settings: &str, faults: &[Fault]) -> u64 {
    let run = |seed| {
        let (_, analysis) = judged(&RunConfig { faults: faults.to_vec(), ..shared(seed, lock, settings) });
        let is_blamed = analysis.blame.iter().any(|party| party == Party::Resource);
        assert_eq!(is_blamed, analysis.counts.lost_debits > 0, "{lock} {settings}");
        analysis.counts.lost_debits
    };
    (0..4).map(run).max().unwrap()
}

#[test]
fn every_family_that_can_hold_the_data_does_so_without_the_ledger_node() {
    let mut locks =
        Vec::from_iter(catalogue::LOCKS.iter().filter(|lock| shared(0, lock.name, "").data() != lock.data));
    locks.dedup_by_key(|lock| lock.family);
    assert!(locks.len() >= 10);
    for lock in locks {
        let faults = vec![permanent(FaultKind::Kill, node("ledger"), at_time(0))];
        let config = RunConfig { faults, ..shared(0, lock.name, "") };
        let (output, analysis) = analysed(&config);
        let found = (analysis.counts.writes_applied, analysis.findings_total, output.faults_fired);
        assert_eq!(found, (config.planned_jobs(), 0, vec![false]), "{}", lock.name);
    }
}

#[test]
fn a_power_loss_takes_the_writes_that_were_not_synced() {
    for (lock, server, settings, expected) in [
        ("redis", "redis", "", 3..=3),
        ("redis", "redis", "redis_persistence=everysec", 1..=2),
        ("redis", "redis", "redis_persistence=always", 0..=0),
        ("redlock", "redis-1", "", 3..=3),
        ("redlock", "redis-2", "", 0..=0),
        ("postgres-lease", "postgres", "postgres_synchronous_commit=off", 1..=1),
        ("postgres-lease", "postgres", "", 0..=0),
        ("mysql-lease", "mysql", "mysql_flush_at_commit=write", 1..=2),
        ("mysql-lease", "mysql", "", 0..=0),
    ] {
        let fault = temporary(FaultKind::PowerOff, node(server), after_event("release", 3, 0), 300 * MS);
        let lost = lost(lock, settings, &[fault]);
        assert!(expected.contains(&lost), "{lock} {settings}: {lost}");
    }
}

#[test]
fn a_failover_takes_only_the_write_that_was_not_replicated() {
    let cut = FaultKind::Cut { to: every("server"), both_ways: true };
    let cut = temporary(cut, role("primary"), after_event("write-request", 2, 0), 500 * MS);
    let death = permanent(FaultKind::PowerOff, role("primary"), after_event("release", 2, 0));
    for (lock, settings, expected) in [
        ("redis-sentinel", "", 1),
        ("redis-cluster", "", 1),
        ("redis-managed", "", 1),
        ("redis-durable", "", 0),
        ("postgres-patroni-lease", "", 1),
        ("postgres-patroni-lease", "patroni_synchronous_mode=on", 0),
        ("mysql-replicated-lease", "", 1),
    ] {
        assert_eq!(lost(lock, settings, &[cut.clone(), death.clone()]), expected, "{lock} {settings}");
    }
}

#[test]
fn a_flush_takes_everything_even_if_no_client_reads_again() {
    let jobs = shared(0, "redis", "").planned_jobs();
    let flush = FaultKind::System { name: FLUSH.kind };
    let flush = [permanent(flush, role("primary"), after_event("release", jobs as i64, 0))];
    for lock in ["redis", "redis-sentinel", "redis-durable"] {
        assert_eq!(lost(lock, "", &flush), jobs, "{lock}");
    }
}

#[test]
fn only_a_policy_for_all_keys_evicts_the_data() {
    for (policy, is_lost) in [("allkeys-lru", true), ("volatile-lru", false)] {
        let mut config = shared(0, "redis", &format!("redis_maxmemory={policy}"));
        set(&mut config, "redis_turnover", 20 * SECOND);
        config.faults =
            vec![temporary(FaultKind::Kill, every("client"), after_event("release", 1, 0), 30 * SECOND)];
        assert_eq!(judged(&config).1.counts.lost_debits > 0, is_lost, "{policy}");
    }
}

#[test]
fn the_data_moves_with_its_slot() {
    let migration = FaultKind::System { name: SystemKind::SlotMigration };
    assert_eq!(
        lost("redis-cluster", "", &[permanent(migration, role("primary"), after_event("release", 2, 0))]),
        0
    );
}
