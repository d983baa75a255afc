//! The throw-away servers of a job, and the proxies in front of them.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::thread;
use std::time::Duration;

use fencepost_logs::internal::Secrets;
use fencepost_scenarios::internal::job::Job;
use fencepost_scenarios::storage::Storage;

use super::endpoint::{self, Effects, Listening};
use super::exchange::Server;
use super::gate::{CLIENTS, Gate};
use super::guard::Guard;
use super::keys::Keys;
use super::mask::{Mask, now};
use super::schema::Schema;
use super::state::{Place, Row, State};
use super::tables::mysql::Mysql;
use super::tables::postgres::Postgres;
use super::tables::{Answer, Dialect, Refusal, Tables, Wait};
use crate::process::{Context, Error, Result, lock, poll};
use crate::proxy::{Listener, Network, Peer, Route, Source};
use crate::server::{Cluster, Config, Kind, secret};

/// A server, or a port that stands in for one that is not installed. Only a job that connects to it needs it.
enum Backend {
    Running(Box<Cluster>, Kind),
    Missing(Listening<bool>, Option<Error>),
}

impl Backend {
    fn start(kind: Kind) -> Result<Backend> {
        match kind.version().and_then(|_| Cluster::start(&Config::new(kind, 0))) {
            Ok(cluster) => Ok(Backend::Running(Box::new(cluster), kind)),
            Err(error @ Error::Missing { .. }) => {
                let port = Listening::start(|_, is_needed| *lock(is_needed) = true).context("open a port")?;
                Ok(Backend::Missing(port, Some(error)))
            }
            Err(error) => Err(error),
        }
    }

    fn cluster(&self) -> Option<&Cluster> {
        if let Backend::Running(cluster, _) = self { Some(cluster) } else { None }
    }

    fn port(&self) -> u16 {
        match self {
            Backend::Running(cluster, _) => cluster.port(0),
            Backend::Missing(listening, _) => listening.port,
        }
    }
}

/// The time that passes while an instance is paused.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Gap {
    pub(super) length: Duration,
    /// The tables, and the patterns of the keys, in which a stored time says when a lease ends.
    pub(super) places: BTreeSet<Place>,
}

pub(super) struct Servers {
    pub(super) gate: Arc<Gate>,
    network: Network,
    /// The ports of each client's proxies: Redis, the database, and each endpoint.
    pub(super) ports: Vec<Vec<u16>>,
    database: Server,
    keys: Option<Keys>,
    tables: Option<Tables>,
    endpoints: Vec<(String, Listening<Effects>)>,
    /// Redis and the database.
    backends: [Backend; 2],
}

impl Servers {
    pub(super) fn start(job: &Job) -> Result<Servers> {
        let (database, kind) = match job.database {
            Storage::Mysql => (Server::Mysql, Kind::Mysql),
            _ => (Server::Postgres, Kind::Postgres),
        };
        if !job.schemas.is_empty() {
            kind.version()?;
        }
        let (redis, sql) = thread::scope(|scope| {
            let redis = scope.spawn(|| Backend::start(Kind::Redis));
            let sql = Backend::start(kind);
            (redis.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)), sql)
        });
        let backends = [redis?, sql?];
        let dialect = |cluster: &Cluster| -> Result<Box<dyn Dialect>> {
            Ok(match database {
                Server::Mysql => Box::new(Mysql::new(cluster.port(0), secret()?)?),
                _ => Box::new(Postgres::new(cluster.port(0), secret()?)?),
            })
        };
        let endpoint =
            |name: &String| Ok((name.clone(), Listening::start(endpoint::serve).context("open a port")?));
        let kinds = [Server::Redis, database].into_iter().chain(job.endpoints.iter().map(|_| Server::Http));
        let mut servers = Servers {
            gate: Arc::new(Gate::new(kinds.collect(), backends[0].port())),
            network: Network::default(),
            ports: Vec::new(),
            database,
            keys: backends[0].cluster().map(|it| Keys::new(it.port(0))),
            tables: backends[1].cluster().map(dialect).transpose()?.map(|it| Tables::new(it, database)),
            endpoints: job.endpoints.iter().map(endpoint).collect::<Result<_>>()?,
            backends,
        };
        (0..CLIENTS).try_for_each(|client| servers.add_client(client)).context("start a proxy")?;
        Ok(servers)
    }

    fn add_client(&mut self, client: usize) -> std::io::Result<()> {
        let (peer, mut ports) = (Peer::Client(client), Vec::new());
        self.network.tap(peer, self.gate.clone());
        let targets =
            self.backends.iter().map(Backend::port).chain(self.endpoints.iter().map(|it| it.1.port));
        for (node, port) in targets.enumerate() {
            let listener = Listener::bind()?;
            ports.push(listener.port);
            self.network
                .serve(listener, Route { source: Source::Known(peer), node, port, rewrites: Vec::new() })?;
            self.network.attach(node);
        }
        self.ports.push(ports);
        Ok(())
    }

    /// Returns an error if a server or a proxy has failed, or if the job needs a server that is not installed.
    pub(super) fn verify(&mut self) -> Result<()> {
        self.network.verify().context("forward a connection")?;
        self.backends.iter_mut().try_for_each(|backend| match backend {
            Backend::Running(cluster, _) => cluster.verify(),
            Backend::Missing(port, error) => error.take_if(|_| *lock(&port.state)).map_or(Ok(()), Err),
        })
    }

    /// Names the servers among `used`, with their versions.
    pub(super) fn versions(&self, used: &BTreeSet<Server>) -> Vec<String> {
        let is_used = [Server::Redis, self.database].map(|it| used.contains(&it));
        let version = |(backend, is_used): (&Backend, bool)| match backend {
            Backend::Running(_, kind) if is_used => kind.version().ok(),
            _ => None,
        };
        self.backends.iter().zip(is_used).filter_map(version).collect()
    }

    /// Empties the servers, and loads the SQL files.
    pub(super) fn load(&mut self, schemas: &[Schema], guard: &Guard) -> Result<()> {
        self.keys.iter().try_for_each(Keys::clear)?;
        let (Some(tables), Some(cluster)) = (&mut self.tables, self.backends[1].cluster()) else {
            return Ok(());
        };
        tables.dialect.recreate()?;
        for schema in schemas {
            tables.dialect.load(cluster, guard, &schema.path, &schema.text)?;
        }
        Ok(())
    }

    /// Makes the current data that to which each run returns.
    pub(super) fn save(&mut self) -> Result<()> {
        self.keys.iter_mut().try_for_each(Keys::save)?;
        if let Some(tables) = &mut self.tables {
            tables.save()?;
            self.gate.timers.scan(&tables.dialect.defaults()?);
        }
        self.forget_calls();
        Ok(())
    }

    /// Learns the secrets in the current data, which the job may read and send on.
    pub(super) fn learn_secrets(&mut self, secrets: &mut Secrets) -> Result<()> {
        if let Some(keys) = &self.keys {
            keys.read_all()?.rows.learn_secrets(secrets);
        }
        Ok(self.tables.iter_mut().try_for_each(|tables| tables.learn_secrets(secrets))?)
    }

    fn forget_calls(&self) {
        self.endpoints.iter().for_each(|it| *lock(&it.1.state) = Effects::default());
    }

    /// Returns to the saved data. Returns `false` if it has to be prepared again.
    pub(super) fn restore(&mut self) -> Result<bool> {
        self.keys.iter().try_for_each(Keys::restore)?;
        self.forget_calls();
        Ok(self.tables.as_mut().is_none_or(|it| matches!(it.restore(), Ok(true))))
    }

    pub(super) fn has_tables(&self) -> bool {
        self.tables.as_ref().is_some_and(|it| it.count() > 0)
    }

    /// Reads everything. That fails with [`Refusal::Locked`] while the job alters or locks a whole table.
    pub(super) fn read(&mut self) -> Result<Answer<State>> {
        let mut state = self.keys.as_ref().map(Keys::read).transpose()?.unwrap_or_default();
        if let Some(tables) = &mut self.tables {
            match tables.read() {
                Ok(rows) => state.rows.0.extend(rows.0),
                Err(Refusal::Locked) => return Ok(Err(Refusal::Locked)),
                Err(other) => return Err(other.into()),
            }
        }
        (state.time, state.session_locks) = (now(), self.session_locks()?);
        for (variable, endpoint) in &self.endpoints {
            let effects = lock(&endpoint.state);
            state.undelivered.extend_from_slice(&effects.undelivered);
            for (target, body) in &effects.calls {
                let name =
                    if self.endpoints.len() > 1 { format!("{target} at {variable}") } else { target.clone() };
                let (place, key) =
                    (Place { server: Server::Http, name }, vec![("body".to_owned(), body.clone())]);
                state.rows.add(Row { place, key, cells: Vec::new() }, 1);
            }
        }
        Ok(Ok(state))
    }

    pub(super) fn session_locks(&mut self) -> Result<Vec<(String, u16)>> {
        let rows = self.tables.as_mut().map(|it| it.dialect.session_locks()).transpose()?.unwrap_or_default();
        Ok(rows.iter().filter_map(|row| Some((row.first()?.clone(), row.get(1)?.parse().ok()?))).collect())
    }

    /// Makes it look as if time had passed. No clock moves, so this works whichever clock the job reads.
    pub(super) fn age(&mut self, gap: &Gap, mask: &Mask) -> Result<()> {
        self.keys.iter().try_for_each(|it| it.age(gap.length, &gap.places, mask))?;
        Ok(self.tables.iter_mut().try_for_each(|it| it.age(gap.length, &gap.places, mask))?)
    }

    pub(super) fn wait_of(&mut self, session: u16) -> Result<Option<Wait>> {
        Ok(self.tables.as_mut().map(|it| it.dialect.wait_of(session)).transpose()?.flatten())
    }

    /// Ends one session of the database, or all, and waits until their locks are free.
    pub(super) fn end_sessions(&mut self, session: Option<u16>) {
        if let Some(tables) = &mut self.tables {
            poll(Duration::from_secs(10), || tables.dialect.end_sessions(session).unwrap_or(true));
        }
    }

    /// Closes a client's connections, and discards the requests that are held.
    pub(super) fn disconnect(&self, client: usize) {
        self.network.reset(Peer::Client(client));
    }
}
