//! The kinds of real server on which an audit runs.

/// A value of `--server`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AuditServer {
    /// One Redis server.
    Redis,
    /// One Valkey server.
    Valkey,
    /// A Redis Cluster of three shards.
    RedisCluster,
    /// Five independent Redis servers.
    Redlock,
    /// An etcd cluster.
    Etcd,
    /// One PostgreSQL server.
    Postgres,
    /// One MySQL server.
    Mysql,
    /// One ZooKeeper server.
    ZooKeeper,
}

impl AuditServer {
    /// Returns its value of `--server`.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Redis => "redis",
            Self::Valkey => "valkey",
            Self::RedisCluster => "redis-cluster",
            Self::Redlock => "redlock",
            Self::Etcd => "etcd",
            Self::Postgres => "postgres",
            Self::Mysql => "mysql",
            Self::ZooKeeper => "zookeeper",
        }
    }

    /// Returns `true` if a job's audit starts this server too.
    pub const fn runs_jobs(self) -> bool {
        matches!(self, Self::Redis | Self::Valkey | Self::Postgres | Self::Mysql)
    }

    /// Reads a value of `--server`. Returns `None` for any other, such as that of an adapter with its own service.
    pub fn named(name: &str) -> Option<AuditServer> {
        let all = [
            Self::Redis,
            Self::Valkey,
            Self::RedisCluster,
            Self::Redlock,
            Self::Etcd,
            Self::Postgres,
            Self::Mysql,
            Self::ZooKeeper,
        ];
        all.into_iter().find(|server| server.name() == name)
    }
}
