//! A single-primary Redis server and its lock clients.
//!
//! - `redis/client.rs`: the lock from the Redis documentation. Its submodules model other clients.
//! - `redis/server.rs`: the event loop.
//! - `redis/command.rs`, `redis/keyspace.rs`: commands and their semantics.
//! - `redis/persistence.rs`: RDB snapshots and the append-only file (AOF).
//! - `redis/copies.rs`: `WAIT` and `WAITAOF`.
//! - `redis/memory.rs`, `redis/flush.rs`: eviction and `FLUSHALL`.
//! - `redis/ledger_store.rs`: the ledger, if it is on the same servers.
//! - `redis/records.rs`: records grants in the history.
//! - `redis/replicated.rs`, `redis/cluster.rs`, `redis/managed.rs`: deployments with replicas, on which every client runs.

mod client;
pub(crate) mod cluster;
mod command;
mod copies;
mod cron;
pub mod flush;
mod group;
mod keyspace;
mod ledger_store;
pub(crate) mod managed;
mod memory;
mod names;
mod persistence;
mod primary;
pub(crate) mod profile;
mod records;
pub mod redlock;
mod reentrance;
mod replica;
pub mod replicated;
pub(crate) mod replication;
mod sentinel;
mod server;

use std::rc::Rc;

use fencepost_checker::history::{self, LockId, TokenOrigin};
use fencepost_sim::{FaultEvent, Node, World};

pub use client::RedisLock;
pub use client::any::AnyRedisLock;
pub use command::{Command, Copies, RedisError, Reentrance, Reply, Script, Text};
pub use keyspace::{Change, Deletion, Keyspace};
pub use replicated::{LOCKS as SENTINEL_LOCKS, RedisSentinel};

use crate::base::fault_targets::{AFTER_ACQUIRE, FaultTargets, NodeCount, NodeInfo, PRIMARY, Point, SERVERS};
use crate::base::setting::{Setting, settings};
use crate::client::lock::{Family, LockInfo, Service, lease_declaration};
use crate::harness::advice::Advice;
use crate::harness::config::RunConfig;
use crate::harness::requests;
use crate::harness::run::run_with;
use crate::recording::availability::Availability;
use crate::recording::recorder::Recorder;
use crate::recording::tenures::Tenures;
use crate::resources::access::AnyAccess;
use client::variants;
use ledger_store::LedgerStore;
use names::lock_key;
use primary::PrimaryLocator;
use records::Records;
use server::Server;

/// The service name that clients connect to.
const SERVICE: &str = "redis";

const FAMILY: Family = Family {
    name: "redis",
    fault_targets: &FAULT_TARGETS,
    settings: SETTINGS,
    profile: profile::single,
    run: run_with::<Redis>,
};

const SETTINGS: &[Setting] = settings![persistence::SETTINGS, memory::SETTINGS, requests::SETTINGS];

/// The advice on the settings of every deployment, in the order in which to propose them.
pub(crate) const ADVICE: &[&[Advice]] = &[
    memory::ADVICE,
    persistence::ADVICE,
    group::ADVICE,
    replication::ADVICE,
    cluster::migration::ADVICE,
    managed::ADVICE,
    redlock::servers::ADVICE,
];

/// The single-server Redis locks.
pub const LOCKS: &[LockInfo] = &variants::infos();

/// The fault targets of a single Redis server.
pub const FAULT_TARGETS: FaultTargets = FaultTargets {
    nodes: &[NodeInfo {
        name: "redis",
        count: NodeCount::One,
        description: "the lock server",
        has_disk: true,
    }],
    all: Some(SERVERS),
    roles: &[PRIMARY],
    points: &[
        COMMAND,
        Point {
            name: "before-acquire",
            description: "before the client sends an acquire request",
            role: "waiter",
        },
        AFTER_ACQUIRE,
        Point {
            name: "before-renew",
            description: "before the client sends a renewal request",
            role: "holder",
        },
    ],
    events: &[],
};
const COMMAND: Point =
    Point { name: "command", description: "in a lock server, before it executes a command", role: "server" };

/// A Redis server.
#[derive(Debug)]
pub struct Redis {
    records: Rc<Records>,
    access: Availability,
}

impl Service for Redis {
    type Client = AnyRedisLock;

    fn start(world: &mut World, recorder: &Rc<Recorder>, config: &RunConfig) -> Self {
        let records = Records::new(&Tenures::new(recorder), LedgerStore::new(recorder, config));
        let records = Server::add(world, "redis", records, config);
        let access = Availability::new(recorder, LockId(0), records.server());
        Redis { records, access }
    }

    fn client(&self, node: &Node, lock: LockId, config: &RunConfig) -> AnyRedisLock {
        self.access.add_client(node.id());
        AnyRedisLock::new(
            RedisLock::new(node, &PrimaryLocator::At(self.records.server()), lock, config),
            config,
        )
    }

    fn connect_to_data(&self, node: &Node, config: &RunConfig) -> Option<AnyAccess> {
        Some(PrimaryLocator::At(self.records.server()).connect_to_data(node, config))
    }

    fn declaration(&self, lock: LockId, config: &RunConfig) -> history::Lock {
        declaration(lock, config, variants::token_origin(config.lock))
    }

    fn on_fault(&self, notice: &FaultEvent) {
        self.records.on_fault(notice);
        self.access.on_fault(notice);
    }
}

/// Returns the guarantees that all Redis locks declare in the history.
fn declaration(lock: LockId, config: &RunConfig, tokens: TokenOrigin) -> history::Lock {
    // Deadlines are whole wall-clock milliseconds.
    history::Lock { granularity_ns: 1_000_000, tokens, ..lease_declaration(&lock_key(lock), config.lease) }
}
