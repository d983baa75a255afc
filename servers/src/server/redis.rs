//! Configures and starts Redis and Valkey: independent servers, replicas with Sentinel, or a cluster.

pub(crate) mod cluster;

use std::fs;
use std::path::PathBuf;
use std::process::Command;

use super::system::{System, banner, with_version};
use super::{Cluster, Kind, Node, Persistence};
use crate::process::{Context, Result, find, search_path};
use crate::wire::{self, Wire};

/// The name under which the sentinels monitor the primary.
const SERVICE: &str = "fencepost";
const CONFIG_FILE: &str = "redis.conf";

pub(super) struct Redis {
    program: PathBuf,
}

impl Redis {
    pub(super) fn find(product: &str) -> Result<Self> {
        let name = format!("{product}-server");
        let install = format!("apt install {name}   # or: brew install {product}");
        Ok(Self { program: find(&name, &search_path(), &install)? })
    }
}

impl System for Redis {
    fn version(&self) -> Result<String> {
        // Some distributions install Valkey as `redis-server`.
        let banner = banner(&self.program)?;
        Ok(with_version(if banner.starts_with("Redis") { "Redis" } else { "Valkey" }, &banner))
    }

    fn url(&self, port: u16) -> String {
        format!("redis://127.0.0.1:{port}")
    }

    /// A sentinel names its connections after the start of its ID, and a replica announces its port.
    fn handshake(&self, node: &Node) -> String {
        if node.is_sentinel {
            format!("sentinel-{:.8}-", node_id(node))
        } else {
            format!("listening-port\r\n{}", bulk_string(node.advertised_port))
        }
    }

    fn initialise(&self, cluster: &Cluster, node: &Node) -> Result<()> {
        let mut lines = vec!["bind 127.0.0.1".to_owned(), format!("port {}", node.port())];
        if node.is_sentinel {
            // A sentinel looks for replicas when it starts, and then only every 10 s.
            for server in cluster.nodes.iter().filter(|node| !node.is_sentinel) {
                server.wait_until("replicate", || self.has_joined(cluster, server))?;
            }
            lines.extend(sentinel_config(cluster, node));
        } else {
            lines.extend(server_config(cluster, node));
        }
        if cluster.config.kind.is_sharded() {
            lines.extend(cluster::configure(cluster, node).context("configure Redis Cluster")?);
        }
        fs::write(node.path(CONFIG_FILE), lines.join("\n") + "\n").context("configure Redis")
    }

    fn command(&self, _: &Cluster, node: &Node) -> Command {
        let mut command = node.command(&self.program);
        command.arg(node.path(CONFIG_FILE)).args(node.is_sentinel.then_some("--sentinel"));
        command
    }

    fn listening_message(&self, node: &Node) -> &'static str {
        if node.is_sentinel { "+monitor" } else { "Ready to accept connections" }
    }

    fn has_joined(&self, cluster: &Cluster, node: &Node) -> bool {
        let count = |command: &str, text| query(node, command).join(" ").matches(text).count();
        let replicas = cluster.config.kind.servers() - 1;
        match cluster.config.kind {
            Kind::Sentinel if node.is_sentinel => {
                count(&format!("SENTINEL REPLICAS {SERVICE}"), "master-link-status ok") == replicas
                    && count(&format!("SENTINEL SENTINELS {SERVICE}"), "flags sentinel ") == 2
            }
            Kind::Sentinel if node.index == 0 => count("INFO replication", "state=online") == replicas,
            Kind::Sentinel => count("INFO replication", "master_link_status:up") == 1,
            kind if kind.is_sharded() => cluster::has_joined(kind, node),
            _ => true,
        }
    }

    fn leader(&self, cluster: &Cluster) -> Option<usize> {
        match cluster.config.kind {
            Kind::Redlock | Kind::RedisShards => None,
            Kind::RedisCluster => cluster::leader(cluster),
            Kind::Sentinel => {
                // The sentinel with the highest configuration epoch knows of the latest failover.
                let sentinels = cluster.nodes.iter().filter(|node| node.is_sentinel);
                let (_, port) = sentinels.filter_map(monitored_primary).max()?;
                cluster.nodes.iter().position(|node| node.advertised_port == port)
            }
            _ => Some(0),
        }
    }

    fn wire(&self, cluster: &Cluster, lock: Option<&str>) -> Option<Box<dyn Wire>> {
        let wire = wire::Redis::new(cluster.nodes.iter().map(Node::port), lock);
        Some(Box::new(wire.sharded(cluster::slots(cluster.config.kind))))
    }

    fn time(&self, node: &Node) -> Option<f64> {
        // Sentinels have no TIME command.
        let info = query(node, "INFO server");
        let microseconds = info.iter().find_map(|line| line.strip_prefix("server_time_usec:"))?;
        Some(microseconds.parse::<f64>().ok()? / 1e6)
    }
}

fn server_config(cluster: &Cluster, node: &Node) -> Vec<String> {
    let persistence = match cluster.config.persistence {
        Persistence::None => "appendonly no\nrdb-del-sync-files yes",
        Persistence::EverySec => "appendonly yes\nappendfsync everysec",
        Persistence::Always => "appendonly yes\nappendfsync always",
    };
    // A diskless sync would add seconds to the start.
    let mut lines = Vec::from([persistence, "save \"\"", "repl-diskless-sync no"].map(String::from));
    lines.push(format!("replica-announce-port {}", node.advertised_port));
    if cluster.config.kind == Kind::Sentinel && node.index > 0 {
        lines.push(format!("replicaof 127.0.0.1 {}", cluster.nodes[0].advertised_port));
    }
    lines
}

fn sentinel_config(cluster: &Cluster, node: &Node) -> Vec<String> {
    let down_after_ms = cluster.config.down_after.as_millis().max(1);
    let mut lines = vec![
        format!("sentinel myid {}", node_id(node)),
        format!("sentinel announce-port {}", node.advertised_port),
        format!("sentinel monitor {SERVICE} 127.0.0.1 {} 2", cluster.nodes[0].advertised_port),
        format!("sentinel down-after-milliseconds {SERVICE} {down_after_ms}"),
        // A split vote is retried after twice this time, which is 3 min by default.
        format!("sentinel failover-timeout {SERVICE} 3000"),
    ];
    for peer in cluster.nodes.iter().filter(|peer| peer.is_sentinel && peer.index != node.index) {
        let (port, id) = (peer.advertised_port, node_id(peer));
        lines.push(format!("sentinel known-sentinel {SERVICE} 127.0.0.1 {port} {id}"));
    }
    lines
}

/// Returns the ID of a sentinel, or of a node in a cluster. Redis requires 40 characters.
pub(super) fn node_id(node: &Node) -> String {
    (node.index + 1).to_string().repeat(40)
}

/// Returns the configuration epoch and the primary's port, as known to one sentinel.
fn monitored_primary(sentinel: &Node) -> Option<(u64, u16)> {
    let fields = query(sentinel, &format!("SENTINEL MASTER {SERVICE}"));
    let epoch = fields.iter().skip_while(|field| *field != "config-epoch").nth(1)?;
    let address = query(sentinel, &format!("SENTINEL GET-MASTER-ADDR-BY-NAME {SERVICE}"));
    Some((epoch.parse().ok()?, address.get(1)?.parse().ok()?))
}

/// Returns the replacements in a sentinel's responses that direct a client to its own proxies, at `ports`.
pub(super) fn redirections(nodes: &[Node], ports: &[u16]) -> Vec<(String, String)> {
    let mut rewrites = Vec::new();
    for (node, &port) in nodes.iter().zip(ports) {
        rewrites.push((bulk_string(node.advertised_port), bulk_string(port)));
        // Events such as `+switch-master` have the address inside a string, whose length must not change.
        let [from, to] = [node.advertised_port, port].map(|port| format!("127.0.0.1 {port}"));
        rewrites.extend((from.len() == to.len()).then_some((from, to)));
    }
    rewrites
}

fn bulk_string(port: u16) -> String {
    format!("${}\r\n{port}\r\n", port.to_string().len())
}

/// Returns the lines of a command's response without RESP's length headers, or none if the node is unreachable.
pub fn query(node: &Node, command: &str) -> Vec<String> {
    // The response to `PING` marks the end, so that RESP need not be parsed.
    let lines = node.request(&format!("{command}\r\nPING\r\n")).into_iter().flatten();
    lines.take_while(|line| line != "+PONG").filter(|line| !line.starts_with(['*', '$'])).collect()
}
