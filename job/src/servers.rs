//! The temporary servers that hold a job's data, and the proxies that hold its requests.
//!
//! This is the first stage of a job's audit. `execution` uses [`Servers`] to prepare the data, to let
//! requests through one at a time, to read what a run has changed, and to restore the data for the next run.
//!
//! - `variables` points the job at the proxies, and `schema` reads its SQL files.
//! - `gate` holds and records each request. It watches for TLS with `handshake`, and for session timeouts
//!   with `timers`. While a fix is tested, `relay` edits the requests before they get there.
//! - `keys` and `tables` save, read, restore and age the data of Redis and of the database.
//! - `endpoint` and `messages` record the HTTP calls and the messages that the job sends.
//!
//! # Example
//!
//! ```text
//! load, save   accounts has the row (id 1, balance 100), and the audit keeps a copy.
//! begin_run    Sequences are reset, and earlier calls and messages are forgotten.
//! the job      sends UPDATE accounts SET balance = 90 to the proxy in its DATABASE_URL.
//! the gate     holds that request until `execution` grants it, and records the response.
//! read         returns the difference from the copy: -1 of (1, 100), and +1 of (1, 90).
//! restore      puts (1, 100) back for the next run.
//! ```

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

use fencepost_input::secrets::Secrets;
use fencepost_reports::storage::Storage;
use fencepost_servers::process::{Context, Error, Result, lock, poll};
use fencepost_servers::proxy::{Listener, Network, Peer, Route, Source};
use fencepost_servers::server::{Cluster, Config, Kind, Template, secret};

use self::endpoint::{Call, Effects, Listening, serve};
use self::gate::{CLIENTS, Gate};
use self::keys::{Keys, SavedKeys};
use self::messages::Publications;
use self::schema::Schema;
use self::tables::mysql::Mysql;
use self::tables::postgres::{DATABASE, Postgres};
use self::tables::{Dialect, QueryError, QueryResult, SavedState, Tables};
use super::guard::Guard;
use super::record::exchange::Server;
use super::record::mask::Mask;
use super::record::serial::ClockAdvance;
use super::record::state::{SessionLock, State};
use super::record::{Wait, now};
use crate::settings::Job;

/// The index of Redis among the nodes of the network, and so in each list of ports.
const REDIS_NODE: usize = 0;
/// The index of the database. The HTTP endpoints follow it.
const DATABASE_NODE: usize = 1;
/// The longest wait for ended sessions to disappear. That ordinarily takes a moment, and the limit only keeps
/// the audit from hanging.
const END_SESSIONS_TIMEOUT: Duration = Duration::from_secs(10);

/// A server, or a port that stands in for one that is not installed.
///
/// The audit cannot know beforehand which servers a job uses, so a missing one is an error only once the job
/// connects to it.
enum Backend {
    Running(Box<Cluster>, Kind),
    /// A port whose state becomes `true` at the first connection, and the error to report then.
    Missing(Listening<bool>, Option<Error>),
}

impl Backend {
    fn start(kind: Kind, files: Option<&Template>, guard: &Guard) -> Result<Backend> {
        // A server acts for the job, as when a foreign table makes it connect to another.
        match kind
            .version()
            .and_then(|_| Cluster::start_with(&Config::new(kind, 0), files, guard.interceptor()))
        {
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

/// Redis, the database and the HTTP endpoints of one audit, with a proxy to each for every client.
pub(crate) struct Servers {
    pub(crate) gate: Arc<Gate>,
    network: Network,
    /// The ports of each client's proxies: Redis, the database, and each endpoint.
    pub(crate) ports: Vec<Vec<u16>>,
    /// The kind of SQL server.
    pub(crate) database: Server,
    /// The data of Redis, or `None` if it is not installed.
    keys: Option<Keys>,
    /// The messages that Redis has published in the current run.
    publications: Option<Publications>,
    /// The data of the database, or `None` if it is not installed.
    pub(crate) tables: Option<Tables>,
    /// The start of the current run.
    started: Instant,
    /// Each variable of `--http`, with the server that stands in for its API.
    endpoints: Vec<(String, Listening<Effects>)>,
    /// Redis and the database.
    backends: [Backend; 2],
}

/// The prepared data of one set of servers.
pub(crate) struct Snapshot {
    keys: Option<SavedKeys>,
    database: Option<(SavedState, Template)>,
}

/// Returns the error for a failed `MONITOR` connection, without which messages would go unnoticed.
fn unmonitored() -> Error {
    Error::Unsupported("cannot read the messages of the job's Redis: MONITOR has failed".to_owned())
}

impl Servers {
    /// Starts the servers, the endpoints and the proxies. The servers are still empty.
    pub(crate) fn start(job: &Job, guard: &Guard) -> Result<Servers> {
        Servers::start_with(job, None, guard)
    }

    /// Returns the prepared data in a form from which other servers can start. No run may have changed it.
    pub(crate) fn snapshot(&mut self) -> Result<Snapshot> {
        let database = match self.tables.as_mut().zip(self.backends[DATABASE_NODE].cluster()) {
            Some((tables, cluster)) => Some((tables.saved_state()?, cluster.snapshot()?)),
            None => None,
        };
        Ok(Snapshot { keys: self.keys.as_ref().map(Keys::saved), database })
    }

    /// Starts servers whose prepared data is that of others.
    pub(crate) fn start_copy(
        job: &Job,
        Snapshot { keys, database }: &Snapshot,
        guard: &Guard,
    ) -> Result<Servers> {
        let mut servers = Servers::start_with(job, database.as_ref().map(|(_, files)| files), guard)?;
        if let Some((own, saved)) = servers.keys.as_mut().zip(keys.as_ref()) {
            own.adopt(saved)?;
        }
        if let Some((tables, (saved, _))) = servers.tables.as_mut().zip(database.as_ref()) {
            tables.adopt(saved)?;
        }
        Ok(servers)
    }

    fn start_with(job: &Job, files: Option<&Template>, guard: &Guard) -> Result<Servers> {
        let (database, kind) = match job.database {
            Storage::Mysql => (Server::Mysql, Kind::Mysql),
            _ => (Server::Postgres, Kind::Postgres),
        };
        // A job with a schema certainly needs the database, so a missing one is reported at once.
        if !job.schemas.is_empty() {
            kind.version()?;
        }
        let (redis, sql) = thread::scope(|scope| {
            let redis = scope.spawn(|| Backend::start(Kind::Redis, None, guard));
            let sql = Backend::start(kind, files, guard);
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
            gate: Arc::new(Gate::new(kinds.collect(), backends[REDIS_NODE].port())),
            network: Network::default(),
            ports: Vec::new(),
            database,
            publications: None,
            started: Instant::now(),
            keys: backends[REDIS_NODE].cluster().map(|redis| Keys::new(redis.port(0))),
            tables: backends[DATABASE_NODE]
                .cluster()
                .map(dialect)
                .transpose()?
                .map(|dialect| Tables::new(dialect, database)),
            endpoints: job.endpoints.iter().map(endpoint).collect::<Result<_>>()?,
            backends,
        };
        for (_, endpoint) in &servers.endpoints {
            lock(&endpoint.state).canned.clone_from(&job.responses);
        }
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

    /// Starts a client's proxy to each server. The port on which a request arrives then shows who has sent
    /// it.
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

    /// Returns an error if a server or a proxy has failed, or if the job needs a server that is not
    /// installed.
    pub(crate) fn verify(&mut self) -> Result<()> {
        self.network.verify().context("forward a connection")?;
        self.backends.iter_mut().try_for_each(|backend| match backend {
            Backend::Running(cluster, _) => cluster.verify(),
            Backend::Missing(port, error) => error.take_if(|_| *lock(&port.state)).map_or(Ok(()), Err),
        })
    }

    /// Names the servers among `used`, with their versions.
    pub(crate) fn versions(&self, used: &BTreeSet<Server>) -> Vec<String> {
        let is_used = [Server::Redis, self.database].map(|server| used.contains(&server));
        let version = |(backend, is_used): (&Backend, bool)| match backend {
            Backend::Running(_, kind) if is_used => kind.version().ok(),
            _ => None,
        };
        self.backends.iter().zip(is_used).filter_map(version).collect()
    }

    /// Empties the servers, and loads the SQL files.
    pub(crate) fn load(&mut self, schemas: &[Schema], guard: &Guard) -> Result<()> {
        self.keys.iter().try_for_each(Keys::clear)?;
        let (Some(tables), Some(cluster)) = (&mut self.tables, self.backends[DATABASE_NODE].cluster()) else {
            return Ok(());
        };
        tables.recreate()?;
        for (index, schema) in schemas.iter().enumerate() {
            if !tables.dialect.load(cluster, guard, schema)? {
                // The file stopped halfway for lack of a role, which exists from here on.
                return self.load(schemas, guard);
            }
            // If the first file has created a database of its own, later files and the job use that one.
            if index == 0 {
                tables.dialect.adopt_database()?;
            }
        }
        Ok(())
    }

    /// Returns the name of the database that the job's variables select.
    pub(crate) fn database_name(&self) -> &str {
        self.tables.as_ref().map_or(DATABASE, |tables| tables.dialect.database())
    }

    /// Saves the current data as the prepared data, from which each run starts.
    pub(crate) fn save(&mut self) -> Result<()> {
        self.keys.iter_mut().try_for_each(Keys::save)?;
        if let Some(tables) = &mut self.tables {
            tables.save()?;
            // A timeout that is stored for a role or a database appears in none of the job's requests.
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

    /// Resets the sequences, and forgets the calls and messages so far. With `skips_ids`, each sequence skips
    /// some values, which shows where the job copies its IDs to.
    pub(crate) fn begin_run(&mut self, skips_ids: bool) -> Result<()> {
        self.endpoints.iter().for_each(|(_, endpoint)| lock(&endpoint.state).forget_calls());
        let monitor = |redis: &Cluster| Publications::start(redis.port(0)).ok_or_else(unmonitored);
        self.publications = self.backends[REDIS_NODE].cluster().map(monitor).transpose()?;
        self.started = Instant::now();
        Ok(self.tables.iter_mut().try_for_each(|tables| tables.reset_sequences(skips_ids))?)
    }

    /// Puts the prepared data back. Returns `false` if it has to be prepared again, as after a change to the
    /// schema.
    pub(crate) fn restore(&mut self) -> Result<bool> {
        self.keys.iter().try_for_each(Keys::restore)?;
        self.watch_written_tables();
        Ok(self.tables.as_mut().is_none_or(|tables| matches!(tables.restore(), Ok(true))))
    }

    /// Sets whether the endpoints act as if each call had an idempotency key that is derived from its body.
    pub(crate) fn derive_keys(&self, is_on: bool) {
        self.endpoints.iter().for_each(|(_, endpoint)| lock(&endpoint.state).derives_keys = is_on);
    }

    pub(crate) fn derives_keys(&self) -> bool {
        self.endpoints.iter().any(|(_, endpoint)| lock(&endpoint.state).derives_keys)
    }

    /// Returns `true` if the prepared data has a table in the job's database.
    pub(crate) fn has_tables(&self) -> bool {
        self.tables.as_ref().is_some_and(|tables| tables.count() > 0)
    }

    /// Returns the changes to the prepared data, the session locks, and the messages and calls of the run so
    /// far.
    ///
    /// The inner result is [`QueryError::Locked`] while the job alters or locks a whole table. That is no
    /// failure of the audit, so it is kept apart from other errors.
    pub(crate) fn read(&mut self) -> Result<QueryResult<State>> {
        let mut state = self.keys.as_ref().map(Keys::read).transpose()?.unwrap_or_default();
        self.watch_written_tables();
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
            state.reused_keys.extend(effects.reused_keys.iter().cloned());
            for Call { target, body } in &effects.calls {
                let name =
                    if self.endpoints.len() > 1 { format!("{target} at {variable}") } else { target.clone() };
                state.add_sent(Server::Http, name, body);
            }
        }
        Ok(Ok(state))
    }

    fn watch_written_tables(&mut self) {
        let names = std::mem::take(&mut self.gate.log().names_in_writes);
        if let Some(tables) = &mut self.tables {
            tables.watch.add(names.into_iter());
        }
    }

    /// Returns `true` if a run may have changed a table that was not being read. All tables are read from
    /// then on.
    pub(crate) fn has_missed_changes(&mut self) -> bool {
        self.watch_written_tables();
        self.tables.as_mut().is_some_and(Tables::has_missed_changes)
    }

    /// Returns the advisory and named locks that are held in the database.
    pub(crate) fn session_locks(&mut self) -> Result<Vec<SessionLock>> {
        let rows = self
            .tables
            .as_mut()
            .map(|tables| tables.dialect.session_locks())
            .transpose()?
            .unwrap_or_default();
        Ok(rows
            .iter()
            .filter_map(|row| {
                Some(SessionLock { name: row.first()?.clone(), session: row.get(1)?.parse().ok()? })
            })
            .collect())
    }

    /// Simulates the passing of time: shortens lifetimes, and moves stored times back. No clock moves, so
    /// this works whichever clock the job reads.
    pub(crate) fn age(&mut self, clock_advance: &ClockAdvance, mask: &Mask) -> Result<()> {
        let (length, places) = (clock_advance.length, &clock_advance.places);
        self.keys.iter().try_for_each(|keys| keys.age(clock_advance, mask))?;
        match self.tables.iter_mut().try_for_each(|tables| tables.age(length, places, mask)) {
            // The paused job may have locked a whole table, whose times then stay as they are.
            Ok(()) | Err(QueryError::Locked) => Ok(()),
            Err(other) => Err(other.into()),
        }
    }

    /// Returns the kind of lock for which a session of the database waits, or `None` if it is not blocked. A
    /// session is identified by the peer port that the server sees.
    pub(crate) fn wait_of(&mut self, session: u16) -> Result<Option<Wait>> {
        Ok(self.tables.as_mut().map(|tables| tables.dialect.wait_of(session)).transpose()?.flatten())
    }

    /// Returns the sessions of the database for whose locks a session waits.
    pub(crate) fn blockers_of(&mut self, session: u16) -> Result<Vec<u16>> {
        let rows = self.tables.as_mut().map(|tables| tables.dialect.blockers_of(session)).transpose()?;
        Ok(rows.unwrap_or_default().concat().iter().filter_map(|port| port.parse().ok()).collect())
    }

    /// Ends one session of the database, or with `None` all of the job's, and waits until their locks are
    /// free.
    pub(crate) fn end_sessions(&mut self, session: Option<u16>) {
        if let Some(tables) = &mut self.tables {
            poll(END_SESSIONS_TIMEOUT, || tables.dialect.end_sessions(session).unwrap_or(true));
        }
    }

    /// Closes a client's connections, and discards the requests that are held.
    pub(crate) fn disconnect(&self, client: usize) {
        self.network.reset(Peer::Client(client));
    }
}
