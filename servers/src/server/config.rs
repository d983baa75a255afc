//! The kinds of cluster and their settings.

use std::time::Duration;

use fencepost_input::server::AuditServer;

use super::{clock, system};
use crate::process::{Error, Result};

/// The number of shards of a Redis Cluster. Their primaries come first, and then their replicas in the same order.
pub(super) const SHARDS: usize = 3;

/// A server program and topology.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// One Redis server.
    Redis,
    /// One Valkey server.
    Valkey,
    /// A Redis primary, two replicas and three sentinels.
    Sentinel,
    /// A Redis Cluster of three shards, each with a replica. The first shard has the locks.
    RedisCluster,
    /// A Redis Cluster of three equal shards without replicas, on which an audit runs.
    RedisShards,
    /// Five independent Redis servers.
    Redlock,
    /// Three etcd members.
    Etcd,
    /// One PostgreSQL server.
    Postgres,
    /// A PostgreSQL primary and an asynchronous standby.
    PostgresStandby,
    /// One MySQL server.
    Mysql,
    /// One ZooKeeper server, on which only an audit runs.
    ZooKeeper,
}

/// A fault that only some kinds of cluster support.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fault {
    /// A step of a server's wall clock.
    ClockStep,
    /// The promotion of a standby.
    Promote,
}

impl Kind {
    /// Every kind that can run a scenario.
    pub const ALL: [Self; 9] = [
        Self::Redis,
        Self::Valkey,
        Self::Sentinel,
        Self::RedisCluster,
        Self::Redlock,
        Self::Etcd,
        Self::Postgres,
        Self::PostgresStandby,
        Self::Mysql,
    ];

    /// Returns the name used on the command line and in the adapter protocol.
    pub fn name(self) -> &'static str {
        match self {
            Self::Redis => AuditServer::Redis.name(),
            Self::Valkey => AuditServer::Valkey.name(),
            Self::Sentinel => "sentinel",
            Self::RedisCluster | Self::RedisShards => AuditServer::RedisCluster.name(),
            Self::Mysql => AuditServer::Mysql.name(),
            Self::ZooKeeper => AuditServer::ZooKeeper.name(),
            Self::Redlock => AuditServer::Redlock.name(),
            Self::Etcd => AuditServer::Etcd.name(),
            Self::Postgres => AuditServer::Postgres.name(),
            Self::PostgresStandby => "postgres-standby",
        }
    }

    /// Returns the number of nodes that store locks. They have the lowest indices, starting with any primary.
    pub fn servers(self) -> usize {
        match self {
            Self::Redis | Self::Valkey | Self::Postgres | Self::Mysql | Self::ZooKeeper => 1,
            Self::PostgresStandby => 2,
            Self::Sentinel | Self::RedisShards | Self::Etcd => 3,
            Self::Redlock => 5,
            Self::RedisCluster => 6,
        }
    }

    /// Returns the number of nodes, including sentinels.
    pub fn nodes(self) -> usize {
        self.servers() + if self == Self::Sentinel { 3 } else { 0 }
    }

    /// Returns `true` if the servers speak Redis's protocol.
    pub fn is_redis(self) -> bool {
        matches!(self, Self::Redis | Self::Valkey | Self::Sentinel | Self::Redlock) || self.is_sharded()
    }

    /// Returns `true` if the servers form a Redis Cluster.
    pub(crate) fn is_sharded(self) -> bool {
        matches!(self, Self::RedisCluster | Self::RedisShards)
    }

    /// Returns the nodes that store the lock, or a copy of it.
    pub fn lock_servers(self) -> Vec<usize> {
        if self == Self::RedisCluster { vec![0, SHARDS] } else { (0..self.servers()).collect() }
    }

    /// Returns `true` if waiters queue on the server, so that a new attempt loses its place.
    pub fn has_queue(self) -> bool {
        matches!(self, Self::Etcd | Self::Postgres | Self::PostgresStandby | Self::Mysql | Self::ZooKeeper)
    }

    /// Returns the installed product and its version, such as `Redis 7.0.15`.
    pub fn version(self) -> Result<String> {
        system::find(self)?.version()
    }

    /// Returns an error with the reason if the fault cannot be injected on any machine.
    pub fn check(self, fault: Fault) -> Result<()> {
        let reason = match (fault, self) {
            (Fault::ClockStep, Self::Etcd) => {
                "libfaketime cannot step etcd's clock, which Go reads without libc"
            }
            (Fault::ClockStep, _) | (Fault::Promote, Self::PostgresStandby) => return Ok(()),
            (Fault::Promote, _) => "only postgres-standby has a standby to promote",
        };
        Err(Error::Unsupported(reason.to_owned()))
    }
}

/// The persistence of Redis and Valkey.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Persistence {
    /// A restarted server is empty.
    None,
    /// An append-only file with `appendfsync everysec`.
    EverySec,
    /// An append-only file with `appendfsync always`.
    Always,
}

/// The settings of a cluster.
#[derive(Clone, Debug)]
pub struct Config {
    /// The program and topology.
    pub kind: Kind,
    /// The number of clients, each of which gets its own proxies.
    pub clients: usize,
    /// The persistence of Redis and Valkey. Default: none.
    pub persistence: Persistence,
    /// Whether the servers run with libfaketime. Default: `false`.
    pub clock_steps: bool,
    /// Sentinel's `down-after-milliseconds`. Default: 1 s.
    pub down_after: Duration,
    /// Redis Cluster's `cluster-node-timeout`. Default: 15 s.
    pub node_timeout: Duration,
    /// Redis Cluster's `cluster-require-full-coverage`. Default: `true`.
    pub requires_full_coverage: bool,
    /// PostgreSQL's `synchronous_commit`. Default: `true`.
    pub synchronous_commit: bool,
}

impl Config {
    /// Returns an error if a library that the servers need is not installed.
    pub fn find_libraries(&self) -> Result<()> {
        if self.clock_steps { clock::library().map(drop) } else { Ok(()) }
    }

    /// Returns the default settings.
    pub fn new(kind: Kind, clients: usize) -> Self {
        Self {
            kind,
            clients,
            persistence: Persistence::None,
            clock_steps: false,
            down_after: Duration::from_secs(1),
            node_timeout: Duration::from_secs(15),
            requires_full_coverage: true,
            synchronous_commit: true,
        }
    }
}
