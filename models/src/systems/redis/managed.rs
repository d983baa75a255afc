//! Managed Redis behind one DNS name: `redis-managed`, after ElastiCache with cluster mode off, and `redis-durable`, after
//! MemoryDB.
//!
//! Sources: the ElastiCache user guide (`AutoFailover`, `ParameterGroups.Redis`) and the MemoryDB developer guide
//! (`consistency`, `faulttolerance`). Neither service was measured, and the settings mark what the guides leave open.
//!
//! The servers are those of `replication.rs`. A control plane replaces a failed primary (`managed/control.rs`). The nodes of
//! `redis-managed` persist nothing, so a primary that restarts before it is replaced comes back empty, and its replicas copy
//! that. Those of `redis-durable` share a transaction log (`persistence/log.rs`).
//!
//! A replaced primary is assumed to go offline. Expiry in `redis-durable` follows the primary's wall clock, so a lock
//! that has already expired on the clock of a new primary is reported as lost in the failover.
//!
//! Not modelled: drivers that watch DNS or reconnect after `READONLY`, reader endpoints, Redisson's replicated mode,
//! serverless caches, asynchronous durability and MemoryDB's cluster protocol.

pub(super) mod control;

use std::cell::Cell;
use std::rc::{Rc, Weak};
use std::time::Duration;

use fencepost_checker::history::LockId;
use fencepost_sim::{FaultEvent, Node, NodeId, World};

use super::client::RedisLock;
use super::command::{Command, RedisError, Reply};
use super::group::{self, Group, POINTS, REPLICAS, Recorders, Topology};
use super::memory::{Memory, POLICY};
use super::persistence::Persistence;
use super::persistence::log::{LATENCY, Log};
use super::primary::PrimaryLocator;
use super::profile::LEASE;
use super::records::Records;
use super::replication::{self, MIN_REPLICAS, Member, NEEDS_A_REPLICA, REPLICA, Standing};
use super::server::{Gate, Server};
use crate::base::fault_targets::{FaultTargets, NodeCount, NodeInfo, PRIMARY, SERVERS};
use crate::base::setting::{Setting, Settings, settings};
use crate::base::signal::Signal;
use crate::client::lock::{Family, LockInfo};
use crate::client::profile::{Deployment, Profile};
use crate::harness::advice::{ANY, Advice};
use crate::harness::config::RunConfig;
use crate::harness::requests;
use crate::harness::run::run_with;
use crate::recording::authority::Authority;
use control::{DETECTION, DNS_DELAY, PROMOTION, REPLACEMENT};

const OLD_PRIMARY: Setting = Setting::choice(
    "managed_old_primary",
    &["offline", "writable"],
    "state of a replaced managed Redis primary until the service can reach it",
)
.with_detail("Assumption: the vendor says that a failed primary is taken offline, but not whether a partitioned one is.");

pub(super) const CLOSE_ON_REPLICA_WRITE: Setting = Setting::choice(
    "managed_close_on_replica_write",
    &["yes", "no"],
    "whether a managed Redis replica closes a connection that writes to it (close-on-replica-write)",
)
.with_detail(
    "With `no`, the client keeps the connection. That is the worst case: go-redis would drop it, and Redisson watches \
     the DNS name.",
);

pub(super) const ADVICE: &[Advice] = &[
    Advice::on(&DNS_DELAY).apply(&[(ANY, "have the clients cache DNS records for at most {}")]),
    Advice::on(&REPLACEMENT).needs(&MIN_REPLICAS, NEEDS_A_REPLICA),
    Advice::on(&CLOSE_ON_REPLICA_WRITE).apply(&[(
        "yes",
        "turn on close-on-replica-write, unless your driver leaves a demoted primary by itself, which the model omits",
    )]),
];

const MANAGED: Family = Family {
    name: "redis-managed",
    fault_targets: &FAULT_TARGETS,
    settings: settings![
        &[DETECTION, PROMOTION, DNS_DELAY, REPLACEMENT, OLD_PRIMARY, CLOSE_ON_REPLICA_WRITE, REPLICAS],
        super::replication::SETTINGS,
        super::memory::SETTINGS,
        requests::SETTINGS
    ],
    profile,
    run: run_with::<Group<Managed>>,
};

const DURABLE: Family = Family {
    name: "redis-durable",
    settings: settings![
        &[DETECTION, PROMOTION, DNS_DELAY, LATENCY],
        super::memory::SETTINGS,
        requests::SETTINGS
    ],
    ..MANAGED
};

pub(crate) const LOCKS: &[LockInfo] = &[
    LockInfo::new(
        &MANAGED,
        MANAGED.name,
        "SET NX PX with renewal on managed Redis with one endpoint, like ElastiCache",
    ),
    LockInfo::new(
        &DURABLE,
        DURABLE.name,
        "SET NX PX with renewal on managed Redis with a durable log, like MemoryDB",
    ),
];

const MANAGED_DEPLOYMENT: Deployment = Deployment {
    clients_of: Some("redis"),
    equivalents: &[("redis", MANAGED.name)],
    durable: Some(DURABLE_DEPLOYMENT.name),
    ..Deployment::new("managed", "managed Redis")
};

const DURABLE_DEPLOYMENT: Deployment = Deployment {
    clients_of: Some("redis"),
    equivalents: &[("redis", DURABLE.name)],
    ..Deployment::new("durable", "durable managed Redis")
};

pub(crate) fn profile(lock: &LockInfo) -> Profile {
    let is_durable = *lock.family == DURABLE;
    Profile {
        has_async_replicas: !is_durable,
        decisive_settings: &[DETECTION.name, DNS_DELAY.name, OLD_PRIMARY.name, POLICY.name],
        omits: Some(match is_durable {
            true => "the vendor's internals: nothing was measured, and failover times are assumed",
            false => {
                "the vendor's internals: nothing was measured, and failover times are assumed. If memory fills, \
                 the default policy can evict a lock (see redis_maxmemory)"
            }
        }),
        deployment: Some(if is_durable { &DURABLE_DEPLOYMENT } else { &MANAGED_DEPLOYMENT }),
        // The customer cannot shorten it.
        failover_setting: Some((DETECTION.name, Duration::MAX)),
        failover_remedies: &[
            (CLOSE_ON_REPLICA_WRITE.name, "yes"),
            (DNS_DELAY.name, "5s"),
            (REPLICAS.name, "2"),
        ],
        startup_setting: None,
        ..LEASE
    }
}

const FAULT_TARGETS: FaultTargets = FaultTargets {
    nodes: &[
        NodeInfo {
            name: "redis",
            count: NodeCount::Fixed(3),
            description: "a managed lock server; redis-1 is the initial primary",
            has_disk: false,
        },
        NodeInfo {
            name: "controller",
            count: NodeCount::One,
            description: "the control plane of the managed service, which replaces a failed primary",
            has_disk: false,
        },
    ],
    all: Some(SERVERS),
    roles: &[PRIMARY, REPLICA],
    points: POINTS,
    events: &[],
};

/// The state of the service, which no fault can destroy and no partition can hide.
#[derive(Debug)]
struct Platform {
    authority: Rc<Authority>,
    /// The node that is, or is about to be, the primary.
    primary: Cell<NodeId>,
    /// The address that clients get for the endpoint.
    dns: Rc<Cell<NodeId>>,
    /// Whether every node but `primary` is kept from accepting writes.
    fences: bool,
    /// Whether the primary is in a reboot that the customer requested, which causes no failover if it ends in time.
    is_rebooting: Cell<bool>,
    log: Option<Rc<Log>>,
    /// Whether the node that replaces a failed one has been launched.
    has_replacement: Cell<bool>,
    launch: Signal,
}

impl Platform {
    fn is_offline(&self, node: NodeId) -> bool {
        self.fences && self.primary.get() != node
    }

    /// Chooses the next primary, and takes the current one offline.
    fn designate(&self, next: NodeId) {
        let old = self.primary.replace(next);
        self.is_rebooting.set(false);
        self.authority.set_announced(next, self.dns.get() == next);
        self.log.iter().for_each(|log| log.revoke(old));
        if self.fences {
            self.authority.on_writes_rejected(old);
        }
    }

    /// Points the endpoint at a node, for all clients at once.
    fn publish(&self, node: NodeId) {
        self.dns.set(node);
        self.authority.set_announced(node, true);
    }

    fn on_standing(&self, server: &Server, standing: Standing) {
        let id = server.node.id();
        let standing = if standing == Standing::Primary && self.is_offline(id) {
            Standing::RefusesWrites
        } else {
            standing
        };
        match &self.log {
            Some(log) if standing == Standing::Primary => server.take_over(log.appoint(id)),
            Some(log) => log.revoke(id),
            None => {}
        }
        standing.record(&self.authority, id);
    }
}

/// The check that keeps an offline node from serving commands.
struct Fence(Rc<Platform>, NodeId);

impl Gate for Fence {
    fn reject(&self, _: &Command, _: bool) -> Option<Reply> {
        self.0.is_offline(self.1).then_some(Reply::Error(RedisError::ReadOnly))
    }
}

#[derive(Debug)]
struct Managed(Rc<Platform>);

impl Topology for Managed {
    fn start(
        world: &mut World,
        recorders: &Recorders,
        authority: &Rc<Authority>,
        config: &RunConfig,
    ) -> Self {
        let settings = &config.settings;
        let platform = Rc::new(Platform {
            authority: authority.clone(),
            primary: Cell::new(NodeId(0)),
            dns: Rc::new(Cell::new(NodeId(0))),
            fences: settings.choice(&OLD_PRIMARY) == "offline",
            is_rebooting: Cell::new(false),
            log: (*config.lock.family == DURABLE).then(|| Rc::new(Log::new(settings))),
            has_replacement: Cell::new(false),
            launch: Signal::default(),
        });
        let mut servers = Vec::new();
        for number in 1..=1 + settings.count(&REPLICAS) {
            let (platform, settings, is_first) = (platform.clone(), settings.clone(), Cell::new(true));
            let start = move |node, records| {
                serve(node, records, platform.clone(), settings.clone(), is_first.replace(false))
            };
            let server =
                group::add_server(world, &format!("redis-{number}"), recorders, authority, config, start);
            servers.push(server);
            replication::configure(world, server, servers[0]);
        }
        let replacement = (settings.count(&MIN_REPLICAS) > 0).then(|| settings.duration(&REPLACEMENT));
        if replacement.is_some() {
            let (platform, settings) = (platform.clone(), settings.clone());
            let start =
                move |node, records| serve_once_launched(node, records, platform.clone(), settings.clone());
            let server = group::add_server(world, "replacement", recorders, authority, config, start);
            servers.push(server);
            replication::configure(world, server, servers[0]);
        }
        platform.primary.set(servers[0]);
        platform.dns.set(servers[0]);
        control::add(world, &platform, servers, replacement, settings);
        Managed(platform)
    }

    fn locator(&self, _: &Node, config: &RunConfig) -> PrimaryLocator {
        let closes = config.settings.choice(&CLOSE_ON_REPLICA_WRITE) == "yes";
        PrimaryLocator::Endpoint { dns: self.0.dns.clone(), closes }
    }

    fn client(&self, node: &Node, lock: LockId, config: &RunConfig) -> RedisLock {
        RedisLock::new(node, &self.locator(node, config), lock, config)
    }

    fn on_fault(&self, notice: &FaultEvent) {
        match *notice {
            FaultEvent::Exit { node } if node == self.0.primary.get() => self.0.is_rebooting.set(true),
            FaultEvent::Restart { node } if node == self.0.primary.get() => self.0.is_rebooting.set(false),
            _ => {}
        }
    }
}

/// Runs the node that replaces a failed one. It has an address of its own, so it resets no connection to that one.
async fn serve_once_launched(node: Node, records: Rc<Records>, platform: Rc<Platform>, settings: Settings) {
    if !platform.has_replacement.get() {
        platform.launch.next().await;
    }
    serve(node, records, platform, settings, false).await;
}

async fn serve(node: Node, records: Rc<Records>, platform: Rc<Platform>, settings: Settings, is_first: bool) {
    let (storage, default_policy) = match &platform.log {
        Some(log) => (Persistence::Log(log.writer(&node)), "noeviction"),
        None => (Persistence::None, "volatile-lru"),
    };
    let keys = storage.load(node.wall_ms());
    let memory = Memory::new(&settings, default_policy, &keys, &node);
    let server = Server::with(&node, &records, &settings, (storage, keys, memory));
    let fence = Rc::new(Fence(platform.clone(), node.id()));
    let gate: Weak<Fence> = Rc::downgrade(&fence);
    server.set_gate(gate);
    let observed = server.clone();
    let observer = move |standing| platform.on_standing(&observed, standing);
    Member::serve(server, observer, replication::Config::of(&settings), is_first).await;
}
