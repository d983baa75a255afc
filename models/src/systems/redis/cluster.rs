//! The `redis-cluster` lock family: three shards that detect each other's failures and elect a replica.
//!
//! Sources: `cluster_legacy.c` and `getNodeByQuery` in `cluster.c` of redis/redis, and the cluster specification. Every
//! node is a server of `server.rs` with the replication of `replication.rs`, and also
//!
//! 1. exchanges pings and gossip with the others (`cluster/bus.rs`);
//! 2. flags those that are silent, and stops serving if it lacks a majority (`cluster/detection.rs`);
//! 3. as a replica, stands for election if its primary has failed (`cluster/election.rs`);
//! 4. redirects commands for a slot that it does not serve (`cluster/routing.rs`);
//! 5. moves the slot to another shard when an operator asks (`cluster/migration.rs`).
//!
//! All locks and token counters are in one slot, as if they had a common hash tag.
//!
//! Every client reloads the slot map after `CLUSTERDOWN` and when it reconnects. Not modelled: drivers' own retry
//! rules, Lettuce's periodic topology refresh, manual failover, atomic slot migration, replica migration and reads
//! from replicas.

mod bus;
mod conf;
mod detection;
mod election;
pub(crate) mod migration;
mod process;
pub(crate) mod routing;

use std::cell::Cell;
use std::rc::Rc;
use std::time::Duration;

use fencepost_checker::history::LockId;
use fencepost_sim::{FaultEvent, Node, NodeId, World};

use super::client::RedisLock;
use super::command::Copies;
use super::group::{self, Group, POINTS, REPLICAS, Recorders, Topology};
use super::persistence::PERSISTENCE;
use super::primary::{Directory, PrimaryLocator};
use super::profile::LEASE;
use super::replication::{self, REPLICA};
use super::server::Server;
use crate::base::fault_targets::{FaultTargets, NodeCount, NodeInfo, PRIMARY, Role, SERVERS};
use crate::base::setting::{Setting, settings};
use crate::client::lock::{Family, LockInfo};
use crate::client::profile::{Deployment, Profile};
use crate::harness::config::RunConfig;
use crate::harness::requests;
use crate::harness::run::run_with;
use crate::recording::authority::Authority;
use migration::MIGRATES;
use process::Process;

const WAIT: &str = "redis-cluster-wait";

const SHARDS: usize = 3;
/// The number of primaries that form a majority.
const QUORUM: usize = SHARDS / 2 + 1;

const NODE_TIMEOUT: Setting = Setting::duration(
    "cluster_node_timeout",
    Duration::from_secs(15),
    "time without a response before a Redis Cluster node suspects another (cluster-node-timeout)",
)
.with_detail(
    "A replica is promoted after 1 to 1.5 times this long, plus about a second. A partitioned primary grants \
     locks for about as long.",
);
const FULL_COVERAGE: Setting = Setting::choice(
    "cluster_require_full_coverage",
    &["yes", "no"],
    "whether one failed shard stops all of Redis Cluster (cluster-require-full-coverage)",
);

const FAMILY: Family = Family {
    name: "redis-cluster",
    fault_targets: &FAULT_TARGETS,
    settings: settings![
        &[NODE_TIMEOUT, FULL_COVERAGE],
        migration::SETTINGS,
        &[REPLICAS],
        super::replication::SETTINGS,
        super::persistence::SETTINGS,
        super::memory::SETTINGS,
        requests::SETTINGS
    ],
    profile,
    run: run_with::<Group<Cluster>>,
};

pub(crate) const LOCKS: &[LockInfo] = &[
    LockInfo::new(
        &FAMILY,
        FAMILY.name,
        "SET NX PX with renewal on Redis Cluster; checks its deadline before each write",
    ),
    LockInfo::new(&FAMILY, WAIT, "Redis Cluster lock that waits until a replica has the grant (WAIT 1)"),
];

const DEPLOYMENT: Deployment = Deployment {
    shows_replicas: true,
    clients_of: Some("redis"),
    equivalents: &[("redis", FAMILY.name)],
    ..Deployment::new("cluster", "Redis Cluster")
};

pub(crate) fn profile(lock: &LockInfo) -> Profile {
    Profile {
        has_async_replicas: true,
        waits_for_replica: lock.name == WAIT,
        // As in the cluster tutorial.
        failover_setting: Some((NODE_TIMEOUT.name, Duration::from_secs(5))),
        failover_remedies: &[(REPLICAS.name, "2")],
        decisive_settings: &[NODE_TIMEOUT.name, REPLICAS.name, PERSISTENCE.name],
        omits: Some(
            "a cluster driver's own retry rules (every client here reloads the slot map when it reconnects), periodic \
             topology refresh, and manual failover",
        ),
        prerequisites: &[MIGRATES],
        deployment: Some(&DEPLOYMENT),
        ..LEASE
    }
}

const SHARD: Role = Role {
    name: "shard",
    plural: "shards",
    description: "a Redis Cluster node whose shard does not store the lock",
};

const FAULT_TARGETS: FaultTargets = FaultTargets {
    nodes: &[
        NodeInfo {
            name: "redis",
            count: NodeCount::Fixed(3),
            description: "a node of the lock's shard; redis-1 is the initial primary",
            has_disk: true,
        },
        NodeInfo {
            name: "shard",
            count: NodeCount::Fixed(2),
            description: "the initial primary of another shard",
            has_disk: true,
        },
        NodeInfo {
            name: "shard-replica",
            count: NodeCount::Fixed(2),
            description: "the initial replica of another shard",
            has_disk: true,
        },
    ],
    all: Some(SERVERS),
    roles: &[PRIMARY, REPLICA, SHARD],
    points: POINTS,
    events: &[],
};

/// The name and shard of each node. A node's number is its position, and the first node of a shard starts as its primary.
type Layout = Vec<(String, usize)>;

/// The settings of the cluster protocol.
#[derive(Clone, Copy, Debug)]
struct Config {
    node_timeout_ms: i64,
    requires_full_coverage: bool,
    replication: replication::Config,
}

#[derive(Debug)]
struct Cluster {
    authority: Rc<Authority>,
    nodes: Vec<NodeId>,
}

impl Topology for Cluster {
    fn start(
        world: &mut World,
        recorders: &Recorders,
        authority: &Rc<Authority>,
        config: &RunConfig,
    ) -> Self {
        let settings = &config.settings;
        let own = (1..=1 + settings.count(&REPLICAS)).map(|number| (format!("redis-{number}"), 0));
        let others = ["shard", "shard-replica"]
            .map(|stem| (1..SHARDS).map(move |shard| (format!("{stem}-{shard}"), shard)));
        let layout: Rc<Layout> = Rc::new(own.chain(others.into_iter().flatten()).collect());
        let cluster = Config {
            node_timeout_ms: settings.duration(&NODE_TIMEOUT).as_millis() as i64,
            requires_full_coverage: settings.choice(&FULL_COVERAGE) == "yes",
            replication: replication::Config::of(settings),
        };
        // A ping is due after T / 2 and overdue after T. A primary that has failed keeps that flag for 2 T.
        let detection = settings.duration(&NODE_TIMEOUT) * 7 / 2 + Duration::from_secs(5);
        recorders.tenures.recorder.lull.stop_heartbeats_after(detection);
        let mut add = |number: usize| {
            let (all, of_service, settings) = (layout.clone(), authority.clone(), settings.clone());
            let (is_first, mut cluster) = (Cell::new(true), cluster);
            // The other shards have one replica each. Requiring two would block a lock that moves there for good.
            if layout[number].1 != 0 {
                cluster.replication.min_replicas = cluster.replication.min_replicas.min(1);
            }
            group::add_server(world, &layout[number].0, recorders, authority, config, move |node, records| {
                let server = Server::new(&node, &records, &settings);
                let place = (all.clone(), number);
                Process::serve(server, of_service.clone(), cluster, place, is_first.replace(false))
            })
        };
        let nodes = Vec::from_iter((0..layout.len()).map(&mut add));
        migration::add_operator(world, &layout, &nodes, config);
        Cluster { authority: authority.clone(), nodes }
    }

    fn locator(&self, node: &Node, _: &RunConfig) -> PrimaryLocator {
        PrimaryLocator::Slot(Directory::of_cluster(node, &self.nodes))
    }

    fn client(&self, node: &Node, lock: LockId, config: &RunConfig) -> RedisLock {
        let client = RedisLock::new(node, &self.locator(node, config), lock, config);
        if config.lock.name == WAIT { client.waiting_for(Copies::in_memory(1)) } else { client }
    }

    fn on_fault(&self, notice: &FaultEvent) {
        // Unlike another Redis server, a node does not serve as soon as it restarts.
        if let FaultEvent::Restart { node } = *notice
            && self.nodes.contains(&node)
        {
            self.authority.on_writes_rejected(node);
        }
    }
}
