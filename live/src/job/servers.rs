//! The throw-away servers of a job, and the proxies in front of them.

pub(crate) mod endpoint;
pub(crate) mod gate;
pub(crate) mod handshake;
pub(crate) mod keys;
pub(crate) mod messages;
pub(crate) mod relay;
pub(crate) mod schema;
pub(crate) mod tables;
pub(crate) mod timers;
pub(crate) mod variables;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::thread;
use std::time::{Duration, Instant};

use fencepost_logs::internal::Secrets;
use fencepost_scenarios::internal::job::Job;
use fencepost_scenarios::storage::Storage;

use self::endpoint::{Effects, Listening, serve};
use self::gate::{CLIENTS, Gate};
use self::keys::Keys;
use self::messages::Publications;
use self::schema::Schema;
use self::tables::mysql::Mysql;
use self::tables::postgres::{DATABASE, Postgres};
use self::tables::{Dialect, QueryError, QueryResult, Tables};
use super::guard::Guard;
use super::record::exchange::Server;
use super::record::mask::Mask;
use super::record::serial::ClockAdvance;
use super::record::state::{SessionLock, State};
use super::record::{Wait, now};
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

pub(crate) struct Servers {
    pub(crate) gate: Arc<Gate>,
    network: Network,
    /// The ports of each client's proxies: Redis, the database, and each endpoint.
    pub(crate) ports: Vec<Vec<u16>>,
    pub(crate) database: Server,
    keys: Option<Keys>,
    publications: Option<Publications>,
    pub(crate) tables: Option<Tables>,
    /// The start of the current run.
    started: Instant,
    endpoints: Vec<(String, Listening<Effects>)>,
    /// Redis and the database.
    backends: [Backend; 2],
}

fn unmonitored() -> Error {
    Error::Unsupported("cannot read the messages of the job's Redis: MONITOR has failed".to_owned())
}

impl Servers {
    pub(crate) fn start(job: &Job) -> Result<Servers> {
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
        let endpoint = |name: &String| Ok((name.clone(), Listening::start(serve).context("open a port")?));
        let kinds = [Server::Redis, database].into_iter().chain(job.endpoints.iter().map(|_| Server::Http));
        let mut servers = Servers {
            gate: Arc::new(Gate::new(kinds.collect(), backends[0].port())),
            network: Network::default(),
            ports: Vec::new(),
            database,
            publications: None,
            started: Instant::now(),
            keys: backends[0].cluster().map(|it| Keys::new(it.port(0))),
            tables: backends[1].cluster().map(dialect).transpose()?.map(|it| Tables::new(it, database)),
            endpoints: job.endpoints.iter().map(endpoint).collect::<Result<_>>()?,
            backends,
        };
        servers
            .endpoints
            .iter()
            .for_each(|(_, endpoint)| lock(&endpoint.state).canned.clone_from(&job.responses));
        (0..CLIENTS).try_for_each(|client| servers.add_client(client)).context("start a proxy")?;
        Ok(servers)
    }

    /// Returns the ports behind the proxies, in the same order.
    pub(crate) fn direct_ports(&self) -> Vec<u16> {
        self.backends
            .iter()
            .map(Backend::port)
            .chain(self.endpoints.iter().map(|(_, endpoint)| endpoint.port))
            .collect()
    }

    fn add_client(&mut self, client: usize) -> std::io::Result<()> {
        let (peer, mut ports) = (Peer::Client(client), Vec::new());
        self.network.tap(peer, self.gate.clone());
        for (node, port) in self.direct_ports().into_iter().enumerate() {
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
    pub(crate) fn verify(&mut self) -> Result<()> {
        self.network.verify().context("forward a connection")?;
        self.backends.iter_mut().try_for_each(|backend| match backend {
            Backend::Running(cluster, _) => cluster.verify(),
            Backend::Missing(port, error) => error.take_if(|_| *lock(&port.state)).map_or(Ok(()), Err),
        })
    }

    /// Names the servers among `used`, with their versions.
    pub(crate) fn versions(&self, used: &BTreeSet<Server>) -> Vec<String> {
        let is_used = [Server::Redis, self.database].map(|it| used.contains(&it));
        let version = |(backend, is_used): (&Backend, bool)| match backend {
            Backend::Running(_, kind) if is_used => kind.version().ok(),
            _ => None,
        };
        self.backends.iter().zip(is_used).filter_map(version).collect()
    }

    /// Empties the servers, and loads the SQL files.
    pub(crate) fn load(&mut self, schemas: &[Schema], guard: &Guard) -> Result<()> {
        self.keys.iter().try_for_each(Keys::clear)?;
        let (Some(tables), Some(cluster)) = (&mut self.tables, self.backends[1].cluster()) else {
            return Ok(());
        };
        tables.recreate()?;
        for (index, schema) in schemas.iter().enumerate() {
            if !tables.dialect.load(cluster, guard, schema)? {
                return self.load(schemas, guard);
            }
            if index == 0 {
                tables.dialect.adopt_database()?;
            }
        }
        Ok(())
    }

    pub(crate) fn database_name(&self) -> &str {
        self.tables.as_ref().map_or(DATABASE, |tables| tables.dialect.database())
    }

    /// Makes the current data that to which each run returns.
    pub(crate) fn save(&mut self) -> Result<()> {
        self.keys.iter_mut().try_for_each(Keys::save)?;
        if let Some(tables) = &mut self.tables {
            tables.save()?;
            self.gate.timers.scan(&tables.dialect.defaults()?);
        }
        Ok(())
    }

    /// Learns the secrets in the current data, which the job may read and send on.
    pub(crate) fn learn_secrets(&mut self, secrets: &mut Secrets) -> Result<()> {
        if let Some(keys) = &self.keys {
            keys.read_all()?.rows.learn_secrets(secrets);
        }
        Ok(self.tables.iter_mut().try_for_each(|tables| tables.learn_secrets(secrets))?)
    }

    /// Resets the sequences, and forgets the calls and messages so far.
    pub(crate) fn begin_run(&mut self, skips_ids: bool) -> Result<()> {
        self.endpoints.iter().for_each(|(_, endpoint)| lock(&endpoint.state).forget_calls());
        let monitor = |redis: &Cluster| Publications::start(redis.port(0)).ok_or_else(unmonitored);
        (self.publications, self.started) =
            (self.backends[0].cluster().map(monitor).transpose()?, Instant::now());
        Ok(self.tables.iter_mut().try_for_each(|tables| tables.reset_sequences(skips_ids))?)
    }

    /// Returns to the saved data. Returns `false` if it has to be prepared again.
    pub(crate) fn restore(&mut self) -> Result<bool> {
        self.keys.iter().try_for_each(Keys::restore)?;
        Ok(self.tables.as_mut().is_none_or(|it| matches!(it.restore(), Ok(true))))
    }

    /// Makes the endpoints act as if each call had an idempotency key that is derived from its body, or ends that.
    pub(crate) fn derive_keys(&self, is_on: bool) {
        self.endpoints.iter().for_each(|(_, endpoint)| lock(&endpoint.state).derives_keys = is_on);
    }

    pub(crate) fn has_tables(&self) -> bool {
        self.tables.as_ref().is_some_and(|it| it.count() > 0)
    }

    /// Reads everything. That fails with [`QueryError::Locked`] while the job alters or locks a whole table.
    pub(crate) fn read(&mut self) -> Result<QueryResult<State>> {
        let mut state = self.keys.as_ref().map(Keys::read).transpose()?.unwrap_or_default();
        if let Some(tables) = &mut self.tables {
            match tables.read(&mut state) {
                Ok(()) => {}
                Err(QueryError::Locked) => return Ok(Err(QueryError::Locked)),
                Err(other) => return Err(other.into()),
            }
        }
        (state.time, state.age) = (now().as_secs_f64(), self.started.elapsed());
        state.session_locks = self.session_locks()?;
        if let Some(publications) = &mut self.publications {
            for (channel, payload) in publications.read().ok_or_else(unmonitored)? {
                state.add_sent(Server::RedisChannels, format!("PUBLISH {channel}"), &payload);
            }
        }
        for (variable, endpoint) in &self.endpoints {
            let effects = lock(&endpoint.state);
            state.undelivered.extend_from_slice(&effects.undelivered);
            for (target, body) in &effects.calls {
                let name =
                    if self.endpoints.len() > 1 { format!("{target} at {variable}") } else { target.clone() };
                state.add_sent(Server::Http, name, body);
            }
        }
        Ok(Ok(state))
    }

    pub(crate) fn session_locks(&mut self) -> Result<Vec<SessionLock>> {
        let rows = self.tables.as_mut().map(|it| it.dialect.session_locks()).transpose()?.unwrap_or_default();
        Ok(rows
            .iter()
            .filter_map(|row| {
                Some(SessionLock { name: row.first()?.clone(), session: row.get(1)?.parse().ok()? })
            })
            .collect())
    }

    /// Makes it look as if time had passed. No clock moves, so this works whichever clock the job reads.
    pub(crate) fn age(&mut self, clock_advance: &ClockAdvance, mask: &Mask) -> Result<()> {
        self.keys.iter().try_for_each(|it| it.age(clock_advance.length, &clock_advance.places, mask))?;
        match self
            .tables
            .iter_mut()
            .try_for_each(|tables| tables.age(clock_advance.length, &clock_advance.places, mask))
        {
            Ok(()) | Err(QueryError::Locked) => Ok(()),
            Err(other) => Err(other.into()),
        }
    }

    pub(crate) fn wait_of(&mut self, session: u16) -> Result<Option<Wait>> {
        Ok(self.tables.as_mut().map(|it| it.dialect.wait_of(session)).transpose()?.flatten())
    }

    /// Ends one session of the database, or all, and waits until their locks are free.
    pub(crate) fn end_sessions(&mut self, session: Option<u16>) {
        if let Some(tables) = &mut self.tables {
            poll(Duration::from_secs(10), || tables.dialect.end_sessions(session).unwrap_or(true));
        }
    }

    /// Closes a client's connections, and discards the requests that are held.
    pub(crate) fn disconnect(&self, client: usize) {
        self.network.reset(Peer::Client(client));
    }
}
