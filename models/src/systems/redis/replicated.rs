//! The `redis-sentinel` lock family: a primary, two replicas, and three Sentinels that perform failover.
//!
//! `replication.rs` wraps the single server of `server.rs`, and `sentinel.rs` implements the Sentinels. The
//! client is the documented one, with primary discovery (`primary.rs`).

use std::cell::Cell;
use std::rc::Rc;
use std::time::Duration;

use fencepost_checker::history::{self, LockId};
use fencepost_sim::{FaultEvent, Node, NodeId, World};

use super::client::RedisLock;
use super::command::Copies;
use super::group::{self, Group, POINTS, Recorders, Topology};
use super::primary::{Directory, PrimaryLocator};
use super::replication::{self, Member, REPLICA, Standing};
use super::sentinel::{self, Deployment};
use super::server::Server;
use crate::base::fault_targets::{ALL_NODES, FaultTargets, NodeCount, NodeInfo, PRIMARY, Role, SERVERS};
use crate::base::setting::{Setting, settings};
use crate::client::lock::{Family, LockInfo, Service};
use crate::harness::config::RunConfig;
use crate::harness::requests;
use crate::harness::run::run_with;
use crate::recording::authority::Authority;
use crate::recording::recorder::Recorder;
use crate::resources::access::AnyAccess;

const WAIT: &str = "redis-sentinel-wait";
const WAIT_CONNECTED: &str = "redis-sentinel-wait-connected";
const WAITAOF: &str = "redis-sentinel-waitaof";
const STALE: &str = "redis-sentinel-stale";

const SERVER_COUNT: u32 = 3;
const SENTINEL_COUNT: u32 = 3;

/// The time after which Sentinel takes a primary for dead.
pub const DOWN_AFTER: Setting = Setting::duration(
    "sentinel_down_after",
    Duration::from_secs(30),
    "time without a response before Sentinel marks a server down (down-after-milliseconds)",
)
.with_detail(
    "A replica is promoted about 0.9 s later, and clients can discover it a second after that. With a value \
     below the lease, a client may still hold a lock that the new primary never received.",
);
const FAILOVER_TIMEOUT: Setting = Setting::duration(
    "sentinel_failover_timeout",
    Duration::from_secs(180),
    "timeout of each failover step; attempts are twice this far apart (failover-timeout)",
);

const FAMILY: Family = Family {
    name: "redis-sentinel",
    fault_targets: &FAULT_TARGETS,
    settings: settings![
        &[DOWN_AFTER, FAILOVER_TIMEOUT],
        super::replication::SETTINGS,
        super::persistence::SETTINGS,
        super::memory::SETTINGS,
        requests::SETTINGS
    ],
    profile: super::profile::sentinel,
    run: run_with::<Group<Monitored>>,
};

/// The Redis Sentinel locks.
pub const LOCKS: &[LockInfo] = &[
    lock(
        "redis-sentinel",
        "SET NX PX with renewal and Sentinel failover; checks its deadline before each write",
    ),
    lock(WAIT, "Sentinel lock that waits until a replica has the grant (WAIT 1)"),
    lock(WAITAOF, "Sentinel lock that waits for fsync on the primary and a replica (WAITAOF 1 1)"),
    lock(STALE, "Sentinel lock where client-1 hard-codes the initial primary's address"),
    lock(WAIT_CONNECTED, "Sentinel lock that waits for a replica only if one is connected, as Redisson does"),
];

const fn lock(name: &'static str, summary: &'static str) -> LockInfo {
    LockInfo::new(&FAMILY, name, summary)
}

/// The fault targets of a Sentinel deployment.
const FAULT_TARGETS: FaultTargets = FaultTargets {
    nodes: &[
        NodeInfo {
            name: "redis",
            count: NodeCount::Fixed(SERVER_COUNT),
            description: "a lock server; redis-1 is the initial primary",
            has_disk: true,
        },
        NodeInfo {
            name: "sentinel",
            count: NodeCount::Fixed(SENTINEL_COUNT),
            description: "a Sentinel, which monitors the servers and performs failover",
            has_disk: true,
        },
    ],
    all: Some(SERVERS),
    roles: &[PRIMARY, REPLICA, SENTINEL],
    points: POINTS,
    events: &[],
};
const SENTINEL: Role =
    Role { name: "sentinel", plural: "sentinels", description: "a process that monitors the lock servers" };

/// Redis servers and their Sentinels, with the documented client.
#[derive(Debug)]
pub struct RedisSentinel(Group<Monitored>);

impl Service for RedisSentinel {
    type Client = RedisLock;

    fn start(world: &mut World, recorder: &Rc<Recorder>, config: &RunConfig) -> Self {
        RedisSentinel(Group::start(world, recorder, config))
    }

    fn client(&self, node: &Node, lock: LockId, config: &RunConfig) -> RedisLock {
        self.0.documented_client(node, lock, config)
    }

    fn connect_to_data(&self, node: &Node, config: &RunConfig) -> Option<AnyAccess> {
        self.0.connect_to_data(node, config)
    }

    fn declaration(&self, lock: LockId, config: &RunConfig) -> history::Lock {
        self.0.declaration(lock, config)
    }

    fn on_fault(&self, notice: &FaultEvent) {
        self.0.on_fault(notice);
    }
}

#[derive(Debug)]
struct Monitored {
    first_primary: NodeId,
    sentinels: Vec<NodeId>,
}

impl Topology for Monitored {
    fn start(
        world: &mut World,
        recorders: &Recorders,
        authority: &Rc<Authority>,
        config: &RunConfig,
    ) -> Self {
        let servers = add_servers(world, recorders, authority, config);
        let sentinels = add_sentinels(world, &servers, config);
        // A Sentinel also learns of a changed role only from the next `INFO`.
        let detection = config.settings.duration(&DOWN_AFTER) + Duration::from_secs(15);
        recorders.tenures.recorder.lull.stop_heartbeats_after(detection);
        Monitored { first_primary: servers[0], sentinels }
    }

    fn locator(&self, node: &Node, config: &RunConfig) -> PrimaryLocator {
        if config.lock.name == STALE && node.name() == "client-1" {
            PrimaryLocator::At(self.first_primary)
        } else {
            PrimaryLocator::Named(Directory::of_sentinels(node, &self.sentinels))
        }
    }

    fn client(&self, node: &Node, lock: LockId, config: &RunConfig) -> RedisLock {
        let client = RedisLock::new(node, &self.locator(node, config), lock, config);
        match config.lock.name {
            WAIT => client.waiting_for(Copies::in_memory(1)),
            WAIT_CONNECTED => client.waiting_for(Copies::CONNECTED),
            WAITAOF => client.waiting_for(Copies::on_disk(1, 1)),
            _ => client,
        }
    }
}

/// Adds the servers. The first is the initial primary.
fn add_servers(
    world: &mut World,
    recorders: &Recorders,
    authority: &Rc<Authority>,
    config: &RunConfig,
) -> Vec<NodeId> {
    let mut servers = Vec::new();
    for number in 1..=SERVER_COUNT {
        let (of_service, settings, is_first) = (authority.clone(), config.settings.clone(), Cell::new(true));
        let start = move |node: Node, records| {
            let (server, authority) = (Server::new(&node, &records, &settings), of_service.clone());
            let observer = move |standing: Standing| standing.record(&authority, node.id());
            Member::serve(server, observer, replication::Config::of(&settings), is_first.replace(false))
        };
        let server =
            group::add_server(world, &format!("redis-{number}"), recorders, authority, config, start);
        servers.push(server);
        replication::configure(world, server, servers[0]);
    }
    servers
}

/// Adds the Sentinels, each on a host of its own.
fn add_sentinels(world: &mut World, servers: &[NodeId], config: &RunConfig) -> Vec<NodeId> {
    let milliseconds = |setting| config.settings.duration(setting).as_millis() as i64;
    let node_config = sentinel::Config {
        down_after_ms: milliseconds(&DOWN_AFTER),
        failover_timeout_ms: milliseconds(&FAILOVER_TIMEOUT),
        quorum: SENTINEL_COUNT as usize / 2 + 1,
    };
    let names: Vec<String> = (1..=SENTINEL_COUNT).map(|number| format!("sentinel-{number}")).collect();
    let add = |name: &String| {
        let (of_process, all) = (servers.to_vec(), names.clone());
        let sentinel = world.add_node(name, move |node| {
            node.enter_role(ALL_NODES.name);
            node.enter_role(SENTINEL.name);
            let sentinels = all.iter().map(|name| node.lookup(name)).collect();
            sentinel::serve(node, node_config, Deployment { servers: of_process.clone(), sentinels })
        });
        sentinel::configure(world, sentinel, servers[0]);
        sentinel
    };
    names.iter().map(add).collect()
}
