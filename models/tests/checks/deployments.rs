//! Clients on deployments other than their own.

use fencepost_checker::history::FenceMode;
use fencepost_models::catalogue::{self, Library, base_lock, deployments, place};
use fencepost_models::client::lock::LockInfo;
use fencepost_models::harness::config::RunConfig;
use fencepost_models::harness::run::run;

use crate::support::runs::analysis_of;

fn placed(client: &str, deployment: &str) -> Option<&'static str> {
    place(catalogue::lock(client).unwrap(), deployment).map(|lock| lock.name)
}

/// Returns each client with each other deployment on which it runs.
fn pairs() -> Vec<(&'static LockInfo, &'static str, &'static LockInfo)> {
    let clients = catalogue::LOCKS.iter().chain(catalogue::libraries().iter().map(|library| &library.lock));
    let on_each = |client| {
        deployments()
            .into_iter()
            .filter_map(move |deployment| Some((client, deployment.name, place(client, deployment.name)?)))
    };
    clients.flat_map(on_each).filter(|(client, _, placed)| client != placed).collect()
}

#[test]
fn a_pair_has_one_name_whichever_way_it_is_reached() {
    assert_eq!(placed("redisson-fenced", "sentinel"), Some("redisson-fenced@sentinel"));
    assert_eq!(placed("redisson", "sentinel"), Some("redisson-sentinel"));
    assert_eq!(placed("redisson-sentinel", "cluster"), Some("redisson@cluster"));
    assert_eq!(placed("redisson@cluster", "single"), Some("redisson"));
    assert_eq!(placed("redis-managed", "durable"), Some("redis-durable"));
    assert_eq!(catalogue::lock("redis@cluster").unwrap().name, "redis-cluster");
    assert_eq!(catalogue::lock("redis-py@single").unwrap().name, "redis-py");
}

#[test]
fn a_client_is_not_placed_on_servers_that_it_cannot_use() {
    for (client, deployment) in [("etcd", "cluster"), ("redsync", "sentinel"), ("shedlock-jdbc", "managed")] {
        assert_eq!(placed(client, deployment), None);
        assert_eq!(catalogue::lock(&format!("{client}@{deployment}")), None);
    }
}

#[test]
fn a_placed_client_keeps_its_behaviour_and_its_correction() {
    for (client, deployment, lock) in pairs() {
        let (own, profile) = (client.profile(), lock.profile());
        assert_eq!(catalogue::lock(lock.name), Some(lock));
        assert_eq!(profile.deployment.unwrap().name, deployment);
        assert_eq!(base_lock(lock).family, lock.family);
        assert_eq!(Library::of(client).is_some(), Library::of(lock).is_some());
        assert_eq!(
            (client.check, client.renews, client.tokens),
            (lock.check, lock.renews, lock.tokens),
            "{}",
            lock.name
        );
        assert_eq!(own.lifetime, profile.lifetime);
        let corrected = profile.corrected.map(|name| catalogue::lock(name).expect(name));
        assert!(corrected.is_none_or(|corrected| corrected.family == lock.family), "{}", lock.name);
    }
}

#[test]
fn a_placed_client_finishes_the_jobs_that_it_finishes_at_home() {
    let finished = |lock| {
        let config = RunConfig::new(0, lock, catalogue::workload("ledger").unwrap(), FenceMode::Off);
        let output = run(&RunConfig { clients: 2, jobs: 1, ..config });
        analysis_of(&output).counts.jobs_finished
    };
    for (client, _, lock) in pairs() {
        assert_eq!(finished(client), finished(lock), "{}", lock.name);
    }
}

#[test]
fn redisson_waits_for_a_replica_only_if_it_is_configured_for_them() {
    let waits = |name| catalogue::lock(name).unwrap().profile().waits_for_replica;
    let names = ["redisson-fenced@sentinel", "redisson@cluster", "redisson@managed", "redis-py@sentinel"];
    assert_eq!(names.map(waits), [true, true, false, false]);
}
