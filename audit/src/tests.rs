//! Faults on real servers, observed through the shipped adapters.

mod cluster;
mod mysql;
#[cfg(test)]
#[cfg(target_os = "linux")]
mod process;
mod recipes;
mod standby;

use std::thread;
use std::time::Duration;

use fencepost_scenarios::Scenario;
use fencepost_servers::process::eventually;
use fencepost_servers::server::{Cluster, Config, Fault, Kind, Peer, Persistence};

use crate::adapter::tests::setup;
use crate::adapter::{Adapter, Launch, RequestOutcome, SHIPPED, Setup, Shipped};

/// Returns a scenario with one row, in which to look up a model's prediction.
fn scenario(lock: &str, parameters: &str, faults: &str) -> Scenario {
    let text = format!(
        "format = 1\ntitle = 'Own'\ndescription = 'Own'\nlocks = ['{lock}']\nworkloads = ['ledger']\nfences = ['off']\n\
         parameters = {{ {parameters} }}\nfaults = [{faults}]"
    );
    Scenario::parse("own", "own.toml", &text).unwrap()
}

fn connect(shipped: &'static Shipped, kind: Kind, cluster: &Cluster) -> [Adapter; 2] {
    [0, 1].map(|client| {
        let adapter = Adapter::spawn(&Launch::Shipped(shipped)).unwrap();
        let setup = Setup { server: Some(kind), endpoints: cluster.endpoints(client), client, ..setup() };
        assert!(adapter.setup(&setup).unwrap().library.is_some());
        adapter
    })
}

/// Starts a cluster and two clients, whose lease outlasts any test.
fn start(kind: Kind, configure: impl FnOnce(&mut Config)) -> (Cluster, [Adapter; 2]) {
    let mut config = Config::new(kind, 2);
    configure(&mut config);
    let cluster = Cluster::start(&config).unwrap();
    let clients =
        connect(SHIPPED.iter().find(|shipped| shipped.servers.contains(&kind)).unwrap(), kind, &cluster);
    (cluster, clients)
}

#[track_caller]
fn assert_acquires(client: &Adapter) {
    eventually("a grant", || {
        matches!(client.acquire(Duration::from_secs(5)).unwrap(), RequestOutcome::Ok(_))
    });
}

#[track_caller]
fn assert_excluded(client: &Adapter) {
    let outcome = client.acquire(Duration::from_secs(1)).unwrap();
    assert!(matches!(outcome, RequestOutcome::Fail(_)), "{outcome:?}");
}

/// Asserts that a release completes only after `unblock`.
fn assert_release_waits_for(holder: &Adapter, unblock: impl FnOnce()) {
    thread::scope(|scope| {
        let release = scope.spawn(|| holder.release().unwrap());
        thread::sleep(Duration::from_millis(200));
        assert!(!release.is_finished());
        unblock();
    });
}

#[test]
fn impossible_faults_are_refused_with_the_reason() {
    assert!(Kind::Etcd.check(Fault::ClockStep).unwrap_err().to_string().contains("without libc"));
    assert!(Kind::Postgres.check(Fault::Promote).unwrap_err().to_string().contains("postgres-standby"));
}

#[test]
#[ignore = "needs every server and library: .ci/full runs it"]
fn real_libraries_exclude_a_second_client_on_each_of_their_servers() {
    for shipped in SHIPPED {
        for &kind in shipped.servers {
            println!("{} on {} ({})", shipped.name, kind.name(), kind.version().unwrap());
            let cluster = Cluster::start(&Config::new(kind, 2)).unwrap();
            let [first, second] = connect(shipped, kind, &cluster);
            assert_acquires(&first);
            assert_excluded(&second);
            first.ping().unwrap();
            assert_eq!(first.release().unwrap(), RequestOutcome::Ok(()));
            assert_acquires(&second);
            let servers = || (0..kind.servers()).map(Peer::Node);
            servers().for_each(|server| cluster.cut(Peer::Client(1), server));
            assert_release_waits_for(&second, || {
                servers().for_each(|server| cluster.heal(Peer::Client(1), server))
            });
            cluster.verify().unwrap();
        }
    }
}

#[test]
#[ignore = "needs Redis, Valkey and libfaketime: .ci/full runs it"]
fn real_clock_steps_add_up_and_expire_a_key() {
    for kind in [Kind::Redis, Kind::Valkey, Kind::Sentinel] {
        let (cluster, [first, second]) = start(kind, |config| config.clock_steps = true);
        assert_acquires(&first);
        cluster.step_clock(0, -200_500).unwrap();
        cluster.step_clock(0, 200_750).unwrap();
        assert_excluded(&second);
        cluster.step_clock(0, 121_000).unwrap();
        assert_acquires(&second);
        cluster.step_clock(kind.nodes() - 1, 5_000).unwrap();
    }
}

#[test]
#[ignore = "needs Redis: .ci/full runs it"]
fn real_redis_keeps_a_synced_grant_and_any_grant_after_a_mere_kill() {
    for (persistence, loses_power) in [(Persistence::Always, true), (Persistence::EverySec, false)] {
        let (cluster, [first, second]) = start(Kind::Redis, |config| config.persistence = persistence);
        assert_acquires(&first);
        if loses_power {
            assert_eq!(cluster.power_off(0).unwrap(), 0);
        } else {
            cluster.kill(0);
        }
        assert!(!cluster.is_running(0));
        cluster.restart(0).unwrap();
        assert_excluded(&second);
    }
}

#[test]
#[ignore = "needs Redis: .ci/full runs it"]
fn real_redis_loses_an_unsynced_grant_with_the_power() {
    // A sync can happen to follow the grant.
    eventually("a lost grant", || {
        let (cluster, [first, second]) =
            start(Kind::Redis, |config| config.persistence = Persistence::EverySec);
        assert_acquires(&first);
        let lost = cluster.power_off(0).unwrap();
        cluster.restart(0).unwrap();
        lost > 0 && matches!(second.acquire(Duration::from_secs(1)).unwrap(), RequestOutcome::Ok(_))
    });
}

#[test]
#[ignore = "needs Redis: .ci/full runs it"]
fn real_sentinel_loses_a_grant_only_if_replication_is_cut() {
    for is_cut in [true, false] {
        let (cluster, [first, second]) = start(Kind::Sentinel, |_| {});
        assert_eq!(cluster.leader(), Some(0));
        if is_cut {
            (1..3).for_each(|replica| cluster.cut(Peer::Node(0), Peer::Node(replica)));
        }
        assert_acquires(&first);
        assert_excluded(&second);
        cluster.kill(0);
        let mut outcome = RequestOutcome::Info(String::new());
        eventually("a failover", || {
            outcome = second.acquire(Duration::from_secs(1)).unwrap();
            !matches!(outcome, RequestOutcome::Info(_))
        });
        assert_eq!(matches!(outcome, RequestOutcome::Ok(_)), is_cut);
        assert!(matches!(cluster.leader(), Some(1 | 2)));
    }
}

#[test]
#[ignore = "needs Redis and etcd: .ci/full runs it"]
fn real_clusters_replace_a_partitioned_leader() {
    for kind in [Kind::Sentinel, Kind::Etcd] {
        let cluster = Cluster::start(&Config::new(kind, 0)).unwrap();
        let old = cluster.leader().unwrap();
        for other in (0..kind.nodes()).map(Peer::Node) {
            cluster.cut(Peer::Node(old), other);
            cluster.cut(other, Peer::Node(old));
        }
        eventually(kind.name(), || cluster.leader().is_some_and(|new| new != old));
    }
}

#[test]
#[ignore = "needs etcd: .ci/full runs it"]
fn real_etcd_keeps_a_lock_through_a_leader_kill() {
    let (cluster, [first, second]) = start(Kind::Etcd, |_| {});
    assert_acquires(&first);
    let leader = cluster.leader().unwrap();
    cluster.kill(leader);
    eventually("an election", || cluster.leader().is_some());
    assert_excluded(&second);
    cluster.restart(leader).unwrap();
    assert_eq!(first.release().unwrap(), RequestOutcome::Ok(()));
    assert_acquires(&second);
}

#[test]
#[ignore = "needs PostgreSQL and libfaketime: .ci/full runs it"]
fn real_postgres_pauses_with_its_backends_and_loses_advisory_locks_with_the_primary() {
    let (cluster, [first, second]) = start(Kind::PostgresStandby, |config| config.clock_steps = true);
    assert_acquires(&first);
    cluster.step_clock(0, 5_000).unwrap();
    cluster.pause(0);
    assert_release_waits_for(&first, || cluster.resume(0));
    assert_acquires(&first);
    cluster.kill(0);
    cluster.restart(0).unwrap();
    assert_acquires(&second);
    assert!(matches!(first.release().unwrap(), RequestOutcome::Info(_)));
    cluster.kill(0);
    assert_eq!(cluster.leader(), None);
    cluster.promote(1).unwrap();
    assert_eq!(cluster.leader(), Some(1));
    assert_acquires(&first);
}
