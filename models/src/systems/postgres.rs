//! PostgreSQL, as far as locks need it: rows with versions, the locks on them, advisory locks, and sessions that live as long
//! as their connection.
//!
//! Clients speak SQL. A server has a process for each session (`postgres/backend.rs`), and they share the database: its tables
//! (`postgres/table.rs`), its locks (`postgres/locks.rs`) and its log (`postgres/wal.rs`).
//!
//! Sources: the documentation of PostgreSQL 15, chapters 13, 20 and 30, and where these say nothing, a server of version 15.18.

mod alarms;
mod backend;
mod client;
mod database;
mod error;
mod ledger_store;
mod link;
mod locks;
mod member;
mod patroni;
mod pooler;
mod prepared;
mod records;
mod replicated;
mod replication;
mod settings;
mod sql;
mod table;
mod value;
mod wal;
mod witness;

use std::cell::{Cell, OnceCell};
use std::rc::Rc;
use std::time::Duration;

use fencepost_checker::history::{self, LockId};
use fencepost_sim::{Message, Node, NodeId, Notice, World};

pub use client::{KeptLock, LeaseLock, PostgresLock, PostgresWay};
pub use error::SqlError;
pub use value::Value;

use crate::base::aims::{Aims, NodeCount, NodeInfo, Point, SERVERS};
use crate::base::rpc::Traced;
use crate::base::setting::Setting;
use crate::client::lock::{Data, Family, LockInfo, Service};
use crate::harness::config::RunConfig;
use crate::harness::run::{locks, run_with};
use crate::recording::authority::Authority;
use crate::recording::availability::Availability;
use crate::recording::recorder::Recorder;
use crate::recording::tenures::Tenures;
use crate::resources::ledger;
use backend::Backend;
use database::Database;
use ledger_store::DurableLedger;
use locks::BackendId;
use member::{Member, Order};
use records::Records;
use settings::{Settings, SynchronousCommit};
use wal::Wal;
use witness::Witness;

/// The name under which clients find the server.
pub const SERVICE: &str = "postgresql";

/// After how long a server is started again that has ended itself.
const RESTART: Duration = Duration::from_secs(1);

/// For how long a kernel goes on sending what nobody acknowledges, at least (`tcp_retries2`). While nothing is said, it takes
/// longer.
const SILENCE: Duration = Duration::from_secs(900);

const IDLE: Setting = Setting::duration(
    "postgres_idle_timeout",
    Duration::ZERO,
    "after how long PostgreSQL ends a session that says nothing; never if that is 0",
)
.with_detail("`idle_in_transaction_session_timeout` and `idle_session_timeout`.");
const KEEPALIVE: Setting = Setting::duration(
    "postgres_keepalives_idle",
    Duration::from_secs(7_200),
    "after how much silence PostgreSQL's kernel asks whether a client is still there",
)
.with_detail("`tcp_keepalives_idle`. It gives up after 9 questions, one every 75 s.");
const USER_TIMEOUT: Setting = Setting::duration(
    "postgres_user_timeout",
    Duration::ZERO,
    "after how long without an acknowledgement that kernel gives a client up; after 15 min or so if that is 0",
)
.with_detail("`tcp_user_timeout`");
const FSYNC: Setting = Setting::duration(
    "postgres_fsync",
    Duration::from_millis(1),
    "how long the disk of PostgreSQL takes to make something durable",
)
.varying_up_to(Duration::from_millis(7));

const COMMIT: Setting = Setting::choice(
    "postgres_synchronous_commit",
    &SynchronousCommit::WORDS,
    "how safe a commit of PostgreSQL is before its client is told (`synchronous_commit`)",
)
.with_detail("`off`: not even on the disk. The last three want a standby that commits wait for.");

const POOL_MODE: Setting = Setting::choice(
    "pgbouncer_pool_mode",
    &["transaction", "session"],
    "for how long a client of PgBouncer has a session for itself",
);

const FAMILY: Family = Family {
    name: "postgres",
    aims: &AIMS,
    settings: &[IDLE, KEEPALIVE, USER_TIMEOUT, FSYNC, COMMIT, POOL_MODE],
    run: run_with::<Postgres>,
};

/// Its locks.
pub const LOCKS: &[LockInfo] = &client::infos();

/// What a fault can aim at.
const AIMS: Aims = Aims {
    all: Some(SERVERS),
    points: &[ROW_LOCKED],
    ..Aims::server(&[
        NodeInfo { name: "postgres", count: NodeCount::One, meaning: "the database server", has_disk: true },
        NodeInfo {
            name: "pgbouncer",
            count: NodeCount::One,
            meaning: "the pooler before it, if the clients of a lock have one",
            has_disk: false,
        },
    ])
};

/// Where a client of a lease can be stopped while all others wait.
const ROW_LOCKED: Point = Point {
    name: "row-locked",
    meaning: "in a client that wants a lease, once it has locked the row in which it is about to write",
    by: "waiter",
};

/// Each table has a row for each thing that somebody could want to lock.
const SCHEMA: &[&str] = &[
    "CREATE TABLE account (id bigint PRIMARY KEY)",
    "CREATE TABLE lease (id bigint PRIMARY KEY, owner bigint, expires timestamptz, token bigint)",
];

/// What a client asks for.
#[derive(Clone, Debug)]
pub enum Command {
    /// What one would type into `psql`.
    Sql {
        /// Its text.
        sql: &'static str,
        /// The values for `$1` and so on.
        parameters: Vec<Value>,
    },
    /// A function of the ledger, if that is in the database.
    Ledger(ledger::Request),
}

/// What came of a command.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Rows {
    /// The rows that it has returned.
    pub rows: Vec<Vec<Value>>,
    /// How many rows it has returned or changed; of a `COMMIT`, whether anything counts.
    pub count: u64,
}

/// The answer to a command.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Reply {
    /// It was carried out.
    Rows(Rows),
    /// The ledger's answer.
    Ledger(ledger::Response),
    /// It was not.
    Error(SqlError),
}

impl Message for Reply {}

/// What a server is given each time that it starts.
struct Site {
    schema: &'static [&'static str],
    /// How many rows each table has beside those of the schema: numbers, from 1.
    numbers: u32,
    witness: OnceCell<Rc<dyn Witness>>,
    durable_ledger: Option<Rc<DurableLedger>>,
    settings: Settings,
}

impl Site {
    /// With the tables of locks.
    fn new(config: &RunConfig, durable_ledger: Option<Rc<DurableLedger>>) -> Self {
        let idle = config.settings.duration(&IDLE);
        let settings = Settings {
            idle_session_timeout: idle,
            idle_in_transaction_session_timeout: idle,
            keepalives_idle: config.settings.duration(&KEEPALIVE),
            user_timeout: config.settings.duration(&USER_TIMEOUT),
            synchronous_commit: SynchronousCommit::named(config.settings.choice(&COMMIT))
                .expect("one of its words"),
            ..Settings::default()
        };
        Site { schema: SCHEMA, numbers: locks(config), witness: OnceCell::new(), durable_ledger, settings }
    }

    fn is_watched_by(&self, witness: Rc<dyn Witness>) {
        assert!(self.witness.set(witness).is_ok(), "it was empty");
    }
}

/// Adds a primary with these tables, sequences and rows, whose commits wait for a standby, and that standby. `pg_promote()` makes a
/// primary of it.
pub fn add_pair(world: &mut World, schema: &'static [&'static str]) -> [NodeId; 2] {
    let recorder = Recorder::new(world.probe());
    let authority = Rc::new(Authority::new(&recorder, &Tenures::new(&recorder)));
    let mut add = |name, first| {
        let site = Site {
            schema,
            numbers: 0,
            witness: OnceCell::new(),
            durable_ledger: None,
            settings: Settings::default(),
        };
        let (site, of_service, first) = (Rc::new(site), authority.clone(), Cell::new(Some(first)));
        site.is_watched_by(Rc::new(()));
        let node = world
            .add_node(name, move |node| Member::serve(node, site.clone(), of_service.clone(), first.take()));
        Wal::set_up(world, node);
        authority.add_server(node, &Rc::new(()));
        node
    };
    let primary = add("primary", Order::Lead { waits_for_standby: true });
    [primary, add("standby", Order::Follow(Some(primary)))]
}

/// Adds a server with these tables, sequences and rows to a world.
pub fn add_server(world: &mut World, name: &str, schema: &'static [&'static str]) -> NodeId {
    let witness: Rc<dyn Witness> = Rc::new(());
    let settings = Settings::default();
    found(
        world,
        name,
        &Rc::new(Site { schema, numbers: 0, witness: witness.into(), durable_ledger: None, settings }),
    )
}

fn found(world: &mut World, name: &str, site: &Rc<Site>) -> NodeId {
    let site = site.clone();
    let node = world.add_node(name, move |node| serve(node, site.clone()));
    Wal::set_up(world, node);
    node
}

/// The first process of a server (`postmaster`).
async fn serve(node: Node, site: Rc<Site>) {
    AIMS.join(&node);
    let database = Database::start(&node, &site, false);
    accept_clients(node, database, site.settings).await;
}

/// Gives each client a process of its own.
async fn accept_clients(node: Node, database: Rc<Database>, settings: Settings) {
    let listener = node.listen::<Traced<Command>, Reply>(SERVICE);
    let sessions = Cell::new(0);
    loop {
        let connection = listener.accept().await;
        sessions.set(sessions.get() + 1);
        let id = BackendId(sessions.get());
        node.spawn(Backend::new(&node, &database, id, connection, settings).run());
    }
}

/// For how long a session lasts at least of which the server hears nothing.
fn session_lasts(config: &RunConfig) -> Duration {
    let limits = [&IDLE, &USER_TIMEOUT].map(|setting| config.settings.duration(setting));
    limits.into_iter().filter(|limit| !limit.is_zero()).fold(SILENCE, Duration::min)
}

/// A PostgreSQL server.
#[derive(Debug)]
pub struct Postgres {
    /// What clients connect to.
    entrance: NodeId,
    records: Rc<Records>,
    access: Availability,
}

impl Service for Postgres {
    type Client = PostgresLock;

    fn start(world: &mut World, recorder: &Rc<Recorder>, config: &RunConfig) -> Self {
        let durable_ledger =
            (config.lock.data != Data::Elsewhere).then(|| Rc::new(DurableLedger::new(recorder, config)));
        let site = Rc::new(Site::new(config, durable_ledger));
        let server = found(world, "postgres", &site);
        world.set_fsync(server, config.settings.durations(&FSYNC));
        let records =
            Rc::new(Records::new(Tenures::new(recorder), server, session_lasts(config).as_nanos() as u64));
        site.is_watched_by(records.clone());
        let entrance = if client::has_pooler(config.lock) {
            let by_session = config.settings.choice(&POOL_MODE) == "session";
            world.add_node("pgbouncer", move |node| pooler::serve(node, server, by_session))
        } else {
            server
        };
        Postgres { entrance, records, access: Availability::new(recorder, LockId(0), server) }
    }

    fn client(&self, node: &Node, lock: LockId, config: &RunConfig) -> PostgresLock {
        self.access.add_client(node.id());
        PostgresLock::new(node, &[self.entrance], lock, config)
    }

    fn declaration(&self, lock: LockId, config: &RunConfig) -> history::Lock {
        client::declaration(lock, config)
    }

    fn on_fault(&self, notice: &Notice) {
        self.records.on_fault(notice);
        self.access.on_fault(notice);
    }
}
