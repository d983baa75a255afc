//! The client and servers under test, and their counterparts in the simulation.

use fencepost_input::nearest::did_you_mean;
use fencepost_models::catalogue;
use fencepost_models::client::lock::LockInfo;
use fencepost_servers::server::Kind;

use crate::adapter::names::{adapter_for, adapters};
use crate::adapter::{Launch, Module, SHIPPED};
use crate::error::Error;

/// A lock client and the servers that it runs against.
#[derive(Clone, Debug)]
pub struct Subject {
    pub(crate) launch: Launch,
    /// The servers to start, or `None` if the adapter brings its own service.
    pub(crate) server: Option<Kind>,
}

impl Subject {
    /// Selects a shipped adapter, on the named server or else on its usual one.
    ///
    /// # Errors
    /// Fails if there is no such adapter, or if it does not support the server.
    pub fn library(name: &str, server: Option<&str>) -> Result<Subject, Error> {
        let script = SHIPPED
            .iter()
            .find(|shipped| shipped.name == name)
            .map(|shipped| (Launch::Shipped(shipped), shipped.servers));
        let module = Module::named(name).map(|module| (Launch::Module(module), module.servers));
        let Some((launch, servers)) = script.or(module) else {
            if let Some(other) = adapter_for(name) {
                return Err(Error::Refused(format!(
                    "{name} is only a model\nthe nearest configuration with an adapter is --library {other}"
                )));
            }
            let problem = unknown("adapter for", name, adapters().into_keys().collect());
            return Err(Error::Refused(format!(
                "{problem}\nto run another library, write an adapter (docs/adapters.md) and pass it with --client"
            )));
        };
        let server = server.map_or(Ok(servers.first().copied()), server_named)?;
        if !server.is_some_and(|kind| servers.contains(&kind)) {
            let names: Vec<_> = servers.iter().map(|kind| kind.name()).collect();
            return Err(Error::Refused(format!("{name} runs only with --server {}", names.join(" or "))));
        }
        Ok(Subject { launch, server })
    }

    /// Selects the adapter that a shell command starts.
    ///
    /// # Errors
    /// Fails if there is no such server.
    pub fn command(command: &str, server: &str) -> Result<Subject, Error> {
        Ok(Subject { launch: Launch::Shell(command.to_owned()), server: server_named(server)? })
    }

    /// Returns the name of the lock in tables and file names.
    pub(crate) fn name(&self) -> &'static str {
        match self.launch {
            Launch::Shipped(shipped) => shipped.name,
            Launch::Module(module) => module.name,
            Launch::Shell(_) => "your-client",
        }
    }

    /// Returns the parameters that give the library's model the driver settings of its adapter, or `None` if no
    /// model behaves like this client.
    pub(crate) fn driver(&self) -> Option<&'static [(&'static str, &'static str)]> {
        match self.launch {
            Launch::Shipped(shipped) => shipped.driver,
            Launch::Module(_) | Launch::Shell(_) => None,
        }
    }

    pub(crate) fn is_shipped(&self) -> bool {
        !matches!(self.launch, Launch::Shell(_))
    }

    /// Returns the simulated lock whose faults and parameters apply: the library's own model if that has these
    /// servers, or else a general one.
    pub(crate) fn model(&self) -> &'static LockInfo {
        let name = match self.server {
            None | Some(Kind::Redis | Kind::Valkey) => "redis",
            Some(Kind::Sentinel) => "redis-sentinel",
            Some(Kind::RedisCluster | Kind::RedisShards) => "redis-cluster",
            Some(Kind::Mysql) => "mysql-get-lock-elsewhere",
            Some(Kind::Redlock) => "redlock",
            Some(Kind::Etcd) => "etcd",
            Some(Kind::ZooKeeper) => "zookeeper",
            Some(Kind::Postgres) => "postgres-advisory-unchecked",
            Some(Kind::PostgresStandby) => "postgres-patroni-advisory",
        };
        // A custom lock may hide the name.
        let general = catalogue::LOCKS.iter().find(|lock| lock.name == name).expect("the lock is built in");
        let own = catalogue::library(self.name()).map(|library| &library.lock);
        // The library's model, moved to the deployment that is started, as in `redisson@cluster`.
        let placed = own
            .zip(general.profile().deployment)
            .and_then(|(own, deployment)| catalogue::place(own, deployment.name));
        placed.or(own).filter(|own| own.family == general.family).unwrap_or(general)
    }

    /// Returns the names that scenarios use for the nodes of the cluster, in its order.
    pub(crate) fn server_names(&self) -> Vec<String> {
        let Some(kind) = self.server else { return Vec::new() };
        if kind == Kind::RedisCluster {
            let names = ["redis-1", "shard-1", "shard-2", "redis-2", "shard-replica-1", "shard-replica-2"];
            return names.map(String::from).into();
        }
        let stem = self.model().family.fault_targets.nodes[0].name;
        let name = |node: usize| match node.checked_sub(kind.servers()) {
            Some(sentinel) => format!("sentinel-{}", sentinel + 1),
            None if kind.servers() == 1 => stem.to_owned(),
            None => format!("{stem}-{}", node + 1),
        };
        (0..kind.nodes()).map(name).collect()
    }

    pub(crate) fn uses_redis(&self) -> bool {
        self.server.is_some_and(Kind::is_redis)
    }

    /// Returns the parameter of the server's idle timeout. A session's lock has no lease, so adapters use that as one.
    pub(crate) fn idle_timeout(&self) -> Option<&'static str> {
        match self.server? {
            Kind::Postgres | Kind::PostgresStandby => Some("postgres_idle_timeout"),
            Kind::Mysql => Some("mysql_wait_timeout"),
            _ => None,
        }
    }

    pub(crate) fn uses_postgres(&self) -> bool {
        matches!(self.server, Some(Kind::Postgres | Kind::PostgresStandby))
    }
}

/// Parses a value of `--server`, where `none` is `None`.
fn server_named(name: &str) -> Result<Option<Kind>, Error> {
    let kinds = || Kind::ALL.into_iter().chain([Kind::ZooKeeper]);
    let kind = kinds().find(|kind| kind.name() == name);
    if kind.is_none() && name != "none" {
        let names = kinds().map(Kind::name).chain(["none"]).collect();
        return Err(Error::Refused(unknown("server", name, names)));
    }
    Ok(kind)
}

/// Returns the message for a name that is not among `all`.
fn unknown(what: &str, name: &str, all: Vec<&str>) -> String {
    let nearest = did_you_mean(name, all.iter().copied()).map(|hint| format!(": {hint}")).unwrap_or_default();
    format!("there is no {what} `{name}`{nearest}\navailable: {}", all.join(", "))
}
