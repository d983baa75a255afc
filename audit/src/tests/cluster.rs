//! The timings of a real Redis Cluster, compared with the model's.

use std::thread;
use std::time::{Duration, Instant};

use fencepost_checker::history::{Event, NodeId};
use fencepost_models::harness::run::run;
use fencepost_servers::process::{eventually, poll};
use fencepost_servers::proxy::connect;
use fencepost_servers::server::redis::query;
use fencepost_servers::server::{Cluster, Config, Kind, Peer};

use super::{assert_acquires, assert_excluded, scenario, start};
use crate::adapter::RequestOutcome;

const PRIMARY: usize = 0;
const REPLICA: usize = 3;
const NODE_TIMEOUT: Duration = Duration::from_secs(2);
/// The real runs of each measurement. They run at once.
const RUNS: u32 = 9;

#[test]
#[ignore = "needs Redis: .ci/full runs it"]
fn real_cluster_loses_a_grant_only_if_replication_is_cut() {
    for is_cut in [true, false] {
        let (cluster, [first, second]) =
            start(Kind::RedisCluster, |config| config.node_timeout = NODE_TIMEOUT);
        assert_eq!(cluster.leader(), Some(PRIMARY));
        if is_cut {
            cluster.cut(Peer::Node(PRIMARY), Peer::Node(REPLICA));
        }
        assert_acquires(&first);
        assert_excluded(&second);
        cluster.kill(PRIMARY);
        eventually("a promotion", || cluster.leader() == Some(REPLICA));
        let mut outcome = RequestOutcome::Info(String::new());
        eventually("a response", || {
            outcome = second.acquire(Duration::from_secs(1)).unwrap();
            !matches!(outcome, RequestOutcome::Info(_))
        });
        assert_eq!(matches!(outcome, RequestOutcome::Ok(_)), is_cut);
    }
}

#[test]
#[ignore = "needs Redis: .ci/full runs it"]
fn real_cluster_names_only_the_proxies_of_the_client_that_asks() {
    use std::io::Write;
    let cluster = Cluster::start(&Config::new(Kind::RedisShards, 1)).unwrap();
    let ports =
        Vec::from_iter(cluster.endpoints(0).iter().map(|url| url.rsplit(':').next().unwrap().to_owned()));
    for protocol in [2, 3] {
        // `foo` is on the third shard.
        for command in ["CLUSTER SLOTS", "CLUSTER SHARDS", "CLUSTER NODES", "GET foo"] {
            let mut stream = connect(ports[0].parse().unwrap()).unwrap();
            write!(stream, "HELLO {protocol}\r\n{command}\r\nQUIT\r\n").unwrap();
            let response = std::io::read_to_string(stream).unwrap();
            assert!(response.contains(&ports[2]), "{response}");
            assert!(
                cluster.nodes.iter().all(|node| !response.contains(&format!(":{}", node.advertised_port))),
                "{response}"
            );
        }
    }
}

/// Returns the sorted times from `fault` until `node` starts or stops to accept writes.
fn measure(fault: fn(&Cluster), node: usize, accepts: bool) -> Vec<Duration> {
    let config = Config { node_timeout: NODE_TIMEOUT, ..Config::new(Kind::RedisCluster, 0) };
    let clusters = Vec::from_iter((0..RUNS).map(|_| Cluster::start(&config).unwrap()));
    let once = |cluster: &Cluster, run: u32| {
        // The phase of the pings matters.
        thread::sleep(NODE_TIMEOUT + NODE_TIMEOUT * run / RUNS);
        let is_reached = || (query(&cluster.nodes[node], "SET job owner") == ["+OK"]) == accepts;
        assert!(!is_reached());
        let started = Instant::now();
        fault(cluster);
        assert!(poll(NODE_TIMEOUT * 30, is_reached));
        started.elapsed()
    };
    sorted(thread::scope(|scope| {
        let runs = Vec::from_iter(
            clusters.iter().zip(0..).map(|(cluster, run)| scope.spawn(move || once(cluster, run))),
        );
        runs.into_iter().map(|run| run.join().unwrap()).collect()
    }))
}

/// Returns the sorted times of 100 seeds from the faults until the promotion, or else until the old primary's last grant.
fn predict(kinds: &[&str], is_promotion: bool) -> Vec<Duration> {
    let parameters = format!(
        "clients = 1, jobs = 250, work = '40ms', retry = '10ms', cluster_node_timeout = '{NODE_TIMEOUT:?}', \
         moment = '4s..6s'"
    );
    let fault = |kind| format!("{{ {kind}, target = 'redis-1', at = '$moment', duration = '20s' }},");
    let scenario = scenario("redis-cluster", &parameters, &String::from_iter(kinds.iter().map(fault)));
    let once = |seed| {
        let output = run(&scenario.run_config(scenario.rows()[0], seed));
        let mut entries = output.entries.iter().skip_while(|entry| !matches!(entry.event, Event::Nemesis(_)));
        let fault_ns = entries.next().unwrap().time_ns;
        let is_old_primary = |server: NodeId| output.header.nodes[server.0 as usize] == "redis-1";
        let end = if is_promotion {
            entries.find(|entry| matches!(&entry.event, Event::Block(block) if !block.blocked))
        } else {
            entries
                .filter(|entry| matches!(&entry.event, Event::Grant(grant) if is_old_primary(grant.server)))
                .last()
        };
        Duration::from_nanos(end.unwrap().time_ns - fault_ns)
    };
    sorted((0..100).map(once).collect())
}

fn sorted(mut times: Vec<Duration>) -> Vec<Duration> {
    times.sort();
    times
}

/// Prints the times behind `docs/validation.md`, and requires the real median to be within the model's range.
#[track_caller]
fn assert_agrees(what: &str, real: &[Duration], model: &[Duration]) {
    let summary = |times: &[Duration]| {
        let [median, low, high] =
            [times.len() / 2, 0, times.len() - 1].map(|index| times[index].as_secs_f64());
        format!("{median:.2} s ({low:.2} to {high:.2})")
    };
    println!("| {what} | {} | {} |", summary(real), summary(model));
    assert!((model[0]..=model[model.len() - 1]).contains(&real[real.len() / 2]), "{real:?}");
}

#[test]
#[ignore = "needs Redis: .ci/full runs it"]
fn real_cluster_replaces_a_dead_primary_when_the_model_does() {
    let real = measure(|cluster| cluster.kill(PRIMARY), REPLICA, true);
    assert_agrees("SIGKILL", &real, &predict(&["kind = 'kill'"], true));
}

#[test]
#[ignore = "needs Redis: .ci/full runs it"]
fn real_cluster_replaces_a_frozen_primary_when_the_model_does() {
    let real = measure(|cluster| cluster.pause(PRIMARY), REPLICA, true);
    assert_agrees("SIGSTOP", &real, &predict(&["kind = 'pause'"], true));
}

#[test]
#[ignore = "needs Redis: .ci/full runs it"]
fn real_cluster_primary_grants_in_a_minority_for_as_long_as_the_model_does() {
    let partition = |cluster: &Cluster| {
        for other in (1..cluster.nodes.len()).map(Peer::Node) {
            cluster.cut(Peer::Node(PRIMARY), other);
            cluster.cut(other, Peer::Node(PRIMARY));
        }
    };
    let real = measure(partition, PRIMARY, false);
    assert_agrees(
        "Partition",
        &real,
        &predict(&["kind = 'cut', to = 'redis-2'", "kind = 'cut', to = 'all shards'"], false),
    );
}
