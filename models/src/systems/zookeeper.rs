//! ZooKeeper: a replicated tree of znodes with sessions, and Curator's lock recipe.
//!
//! `zookeeper/client/lock.rs` implements the lock and `zookeeper/client/session.rs` its session.
//! `zookeeper/variants.rs` lists the variants. `zookeeper/server.rs` is the server and `zookeeper/tree.rs`
//! the replicated state.
//!
//! The model uses Raft instead of Zab: an epoch is a term, and the most up-to-date log wins an election. A
//! lock cannot observe the difference. A new Zab leader synchronizes its log to a quorum before serving
//! requests, and a Raft leader achieves the same by committing its no-op entry.

pub mod api;
mod client;
mod names;
mod server;
pub mod tree;
mod variants;

use std::rc::Rc;
use std::time::Duration;

use fencepost_checker::history::{self, LockId};
use fencepost_sim::{FaultEvent, Node, World};

pub use client::ZooKeeperLock;
pub use variants::LOCKS;

/// Returns the profile of one of the [`LOCKS`].
pub(crate) fn profile(lock: &LockInfo) -> Profile {
    Profile { is_reentrant: true, ..Profile::session(Lifetime::Heartbeats).corrected_by("zookeeper", lock) }
}

use crate::base::aims::{FaultTargets, NodeCount, NodeInfo};
use crate::base::setting::Setting;
use crate::client::lock::LockInfo;
use crate::client::lock::{Family, Service, lease_declaration};
use crate::client::profile::{Lifetime, Profile};
use crate::consensus::raft::Config;
use crate::harness::config::RunConfig;
use crate::harness::run::run_with;
use crate::recording::recorder::Recorder;
use crate::systems::cluster::{Cluster, ClusterConfig, aims};
use server::Server;

const SERVICE: &str = "zookeeper";

/// `tickTime` of the sample configuration.
const TICK: Duration = Duration::from_secs(2);

/// Peers time out after `syncLimit`, which is 5 × `tickTime`. The leader sends two heartbeats per `tickTime`.
const RULES: Config = Config {
    tick: Duration::from_millis(100),
    heartbeat: 10,
    election: 100,
    spread: 10,
    quorum: Some(100),
    pre_vote: true,
    lease_reads: false,
    keeps_links: true,
    batch: 64,
    snapshot_every: 100_000,
    flaw: None,
};

const COUNT: Setting = Setting::count("zookeeper_servers", 3, (1, 5), "number of ZooKeeper servers");
const FSYNC: Setting = Setting::fsync("zookeeper_fsync", "fsync latency of a ZooKeeper server");

const FAMILY: Family =
    Family { name: "zookeeper", aims: &AIMS, settings: &[COUNT, FSYNC], run: run_with::<ZooKeeper> };

/// Fault targets.
const AIMS: FaultTargets = aims(&[NodeInfo {
    name: "zookeeper",
    count: NodeCount::These(5),
    meaning: "a ZooKeeper server; `zookeeper_servers` sets the number (default 3)",
    has_disk: true,
}]);

/// A ZooKeeper ensemble.
#[derive(Debug)]
pub struct ZooKeeper {
    cluster: Cluster,
}

impl Service for ZooKeeper {
    type Client = ZooKeeperLock;

    fn start(world: &mut World, recorder: &Rc<Recorder>, config: &RunConfig) -> Self {
        let fsync = config.settings.durations(&FSYNC);
        let plan = ClusterConfig::new(SERVICE, &AIMS, RULES, config.settings.count(&COUNT), fsync);
        ZooKeeper { cluster: Cluster::start(world, recorder, config, &plan, Server::new) }
    }

    fn client(&self, node: &Node, lock: LockId, config: &RunConfig) -> ZooKeeperLock {
        ZooKeeperLock::new(node, self.cluster.add_client(node), lock, config)
    }

    fn declaration(&self, lock: LockId, config: &RunConfig) -> history::Lock {
        lease_declaration(&names::lock_path(lock), server::negotiated(config.lease))
    }

    fn on_fault(&self, notice: &FaultEvent) {
        self.cluster.on_fault(notice);
    }
}
