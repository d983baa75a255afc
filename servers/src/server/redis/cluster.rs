//! Configures Redis Cluster. Each node starts with a finished table of nodes, so none has to meet or migrate.

use std::ops::Range;
use std::{fs, io};

use super::{node_id, query};
use crate::server::config::SHARDS;
use crate::server::{Cluster, Kind, Node};

const SLOTS: u16 = 16_384;

/// Returns the hash slots of each shard, or none for other kinds.
///
/// A fault must hit the lock's shard, whatever key a library derives from the lock's name. The first shard of a cluster
/// that can fail over therefore has all slots but one for each other shard, which gives that shard its vote.
pub(super) fn slots(kind: Kind) -> Vec<Range<u16>> {
    let bounds = match kind {
        Kind::RedisCluster => [0, SLOTS - 2, SLOTS - 1, SLOTS],
        Kind::RedisShards => [0, SLOTS / 3, SLOTS / 3 * 2, SLOTS],
        _ => return Vec::new(),
    };
    bounds.windows(2).map(|pair| pair[0]..pair[1]).collect()
}

/// Writes a node's table, and returns the lines of its configuration.
pub(super) fn configure(cluster: &Cluster, node: &Node) -> io::Result<Vec<String>> {
    let config = &cluster.config;
    let table =
        String::from_iter(cluster.nodes.iter().map(|peer| entry(cluster, peer, peer.index == node.index)));
    fs::write(node.path("nodes.conf"), format!("{table}vars currentEpoch {SHARDS} lastVoteEpoch 0\n"))?;
    Ok(vec![
        "cluster-enabled yes".to_owned(),
        format!("cluster-port {}", node.peer_port()),
        "cluster-announce-ip 127.0.0.1".to_owned(),
        format!("cluster-announce-port {}", node.advertised_port),
        format!("cluster-announce-bus-port {}", bus_port(node)),
        format!("cluster-node-timeout {}", config.node_timeout.as_millis().max(1)),
        format!("cluster-require-full-coverage {}", if config.requires_full_coverage { "yes" } else { "no" }),
    ])
}

/// Returns the line for `node` in a `nodes.conf`. `is_own` says that the file is that node's.
fn entry(cluster: &Cluster, node: &Node, is_own: bool) -> String {
    let shard = node.index % SHARDS;
    let Range { start, end } = slots(cluster.config.kind)[shard];
    let (role, slots) = if node.index < SHARDS {
        ("master -".to_owned(), format!(" {start}-{}", end - 1))
    } else {
        (format!("slave {}", node_id(&cluster.nodes[shard])), String::new())
    };
    let address = format!("{}@{}", node.advertised_port, bus_port(node));
    let myself = if is_own { "myself," } else { "" };
    let epoch = shard + 1;
    format!("{} 127.0.0.1:{address} {myself}{role} 0 0 {epoch} connected{slots}\n", node_id(node))
}

fn bus_port(node: &Node) -> u16 {
    node.advertised_bus_port.expect("a cluster has a bus")
}

/// Returns `true` if a node sees a healthy cluster and, where shards have replicas, its replication is running.
pub(super) fn has_joined(kind: Kind, node: &Node) -> bool {
    let reports = |command: &str, text: &str| query(node, command).iter().any(|line| line.contains(text));
    let link = if node.index < SHARDS { "state=online" } else { "master_link_status:up" };
    reports("CLUSTER INFO", "cluster_state:ok")
        && !reports("CLUSTER NODES", "fail")
        && (kind == Kind::RedisShards || reports("INFO replication", link))
}

/// Returns the primary of the first shard. A replaced one may not know of its successor, which has a higher epoch.
pub(super) fn leader(cluster: &Cluster) -> Option<usize> {
    let claim = |index: usize| {
        let lines = query(&cluster.nodes[index], "CLUSTER NODES");
        let own = lines.into_iter().find(|line| line.contains("myself,master"))?;
        let epoch: u64 = own.split(' ').nth(6)?.parse().ok()?;
        Some((epoch, index))
    };
    cluster.config.kind.lock_servers().into_iter().filter_map(claim).max().map(|(_, index)| index)
}

/// Returns the replacements in a node's responses that direct a client to its own proxies, at `ports`.
pub(crate) fn redirections(nodes: &[Node], ports: &[u16]) -> Vec<(String, String)> {
    // The forms of `CLUSTER SLOTS`, of `CLUSTER SHARDS`, and of `MOVED` and `CLUSTER NODES`. Without the text before
    // it, a port could be a counter's value.
    let forms = |port: u16| {
        [format!("127.0.0.1\r\n:{port}\r\n"), format!("\r\nport\r\n:{port}\r\n"), format!("127.0.0.1:{port}")]
    };
    let pairs = nodes
        .iter()
        .zip(ports)
        .flat_map(|(node, &port)| forms(node.advertised_port).into_iter().zip(forms(port)));
    pairs.collect()
}
