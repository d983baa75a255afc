//! The interface between a cluster and a server program.

use std::io;
use std::path::Path;
use std::process::Command;
use std::sync::OnceLock;

use super::etcd::Etcd;
use super::mysql::Mysql;
use super::postgres::Postgres;
use super::redis::Redis;
use super::zookeeper::ZooKeeper;
use super::{Cluster, Kind, Node};
use crate::process::{Context, Result, run};
use crate::wire::Wire;

/// An installed server program: how to configure it, start it and query it.
pub trait System: Send + Sync {
    /// Returns the product and its version, such as `Redis 7.0.15`.
    fn version(&self) -> Result<String>;

    /// Returns the URL for a client that connects to `port`.
    fn url(&self, port: u16) -> String;

    /// Returns text that only this node sends when it connects to another node, which identifies that link.
    fn handshake(&self, node: &Node) -> String;

    /// Creates a node's files before its first start. The nodes with lower indices are running.
    fn initialise(&self, _: &Cluster, _: &Node) -> Result<()> {
        Ok(())
    }

    /// Returns the command that starts or restarts a node.
    fn command(&self, cluster: &Cluster, node: &Node) -> Command;

    /// Returns text that the node logs once it owns its ports. Nothing connects to them earlier.
    fn listening_message(&self, node: &Node) -> &'static str;

    /// Runs after each start of a node, before the proxies forward to it.
    fn after_start(&self, _: &Node) {}

    /// Returns `true` once a node of a new cluster replicates and can take part in a failover.
    fn has_joined(&self, cluster: &Cluster, node: &Node) -> bool;

    /// Returns the primary or leader as the servers report it, which may be a node that is down.
    fn leader(&self, cluster: &Cluster) -> Option<usize>;

    /// Returns a decoder of the protocol and a reader of the state. With a `lock`, it skips the records of other
    /// locks.
    fn wire(&self, _: &Cluster, _lock: Option<&str>) -> Option<Box<dyn Wire>> {
        None
    }

    /// Queries a node's wall clock, in seconds since the Unix epoch.
    fn time(&self, _: &Node) -> Option<f64> {
        None
    }
}

/// Locates the programs that a kind of cluster needs.
pub(super) fn find(kind: Kind) -> Result<Box<dyn System>> {
    Ok(match kind {
        Kind::Redis | Kind::Sentinel | Kind::RedisCluster | Kind::RedisShards | Kind::Redlock => {
            Box::new(Redis::find("redis")?)
        }
        Kind::Valkey => Box::new(Redis::find("valkey")?),
        Kind::Mysql => Box::new(Mysql::find()?),
        Kind::ZooKeeper => Box::new(ZooKeeper::find()?),
        Kind::Etcd => Box::new(Etcd::find()?),
        Kind::Postgres | Kind::PostgresStandby => Box::new(Postgres::find()?),
    })
}

/// Returns a random word that keeps other local users out of a database, whose superuser can write files. All clusters
/// of this process share it, because their data directories are copies of one `template`, which contains it.
pub fn secret() -> Result<&'static str> {
    static SECRET: OnceLock<String> = OnceLock::new();
    let random = getrandom::u64().map_err(|error| io::Error::other(error.to_string()));
    let secret = format!("{:016x}", random.context("generate a password")?);
    Ok(SECRET.get_or_init(|| secret))
}

/// Returns the output of `--version`.
pub(super) fn banner(program: &Path) -> Result<String> {
    let mut command = isolated(program);
    command.arg("--version");
    run(command)
}

/// Returns `product`, followed by the first version number in `banner`.
pub(super) fn with_version(product: &str, banner: &str) -> String {
    let number = banner.split([' ', '=', '\n']).find(|word| word.starts_with(|c: char| c.is_ascii_digit()));
    format!("{product} {}", number.unwrap_or("(unknown version)"))
}

/// Returns a command without variables such as `PGHOST` and `ETCD_DISCOVERY`, which could name the user's own servers.
pub fn isolated(program: &Path) -> Command {
    // Older versions of etcd need the last one to start on Arm.
    let kept = ["PATH", "HOME", "LD_LIBRARY_PATH", "ETCD_UNSUPPORTED_ARCH"];
    let mut command = Command::new(program);
    command.env_clear().env("LC_ALL", "C");
    command.envs(kept.into_iter().filter_map(|name| Some((name, std::env::var_os(name)?))));
    command
}
