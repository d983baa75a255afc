//! ZooKeeper: a tree of small files on several servers, sessions, and the lock that Curator makes of them.
//!
//! `zookeeper/client/lock.rs` is the lock, step by step; `zookeeper/client/session.rs` is what its client knows of its
//! session; `zookeeper/variants.rs` lists who uses them, and how. The server is in `zookeeper/server.rs`, and
//! `zookeeper/tree.rs` is what all servers have.
//!
//! The servers agree by Zab, and here by Raft under Zab's names: an epoch is a term, and the greatest log wins the election.
//! Where the two differ, no lock can see it: a new leader of Zab makes sure that enough servers have all of its log before
//! it takes requests, and one of Raft that they have its first entry, which comes after all of it.

pub mod api;
mod client;
mod names;
mod server;
pub mod tree;
mod variants;

use std::rc::Rc;
use std::time::Duration;

use fencepost_checker::history::{self, LockId};
use fencepost_sim::{Node, Notice, World};

pub use client::ZooKeeperLock;
pub use variants::LOCKS;

use crate::base::aims::{Aims, NodeCount, NodeInfo};
use crate::base::setting::Setting;
use crate::client::lock::{Family, Service, lease_declaration};
use crate::consensus::raft::Rules;
use crate::harness::config::RunConfig;
use crate::harness::run::run_with;
use crate::recording::recorder::Recorder;
use crate::systems::cluster::{Cluster, Plan, aims};
use server::Server;

const SERVICE: &str = "zookeeper";

/// `tickTime` of the sample configuration.
const TICK: Duration = Duration::from_secs(2);

/// `syncLimit` is 5 ticks: so long servers put up with each other's silence. The leader lets itself be heard twice a tick.
const RULES: Rules = Rules {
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

const COUNT: Setting =
    Setting::count("zookeeper_servers", 3, (1, 5), "how many servers of ZooKeeper there are");
const FSYNC: Setting = Setting::fsync(
    "zookeeper_fsync",
    "how long the disk of a server of ZooKeeper takes to make something durable",
);

const FAMILY: Family =
    Family { name: "zookeeper", aims: &AIMS, settings: &[COUNT, FSYNC], run: run_with::<ZooKeeper> };

/// What a fault can aim at.
const AIMS: Aims = aims(&[NodeInfo {
    name: "zookeeper",
    count: NodeCount::These(5),
    meaning: "a server of ZooKeeper; there are 3 unless `zookeeper_servers` says otherwise",
    has_disk: true,
}]);

/// Servers of ZooKeeper.
#[derive(Debug)]
pub struct ZooKeeper {
    cluster: Cluster,
}

impl Service for ZooKeeper {
    type Client = ZooKeeperLock;

    fn start(world: &mut World, recorder: &Rc<Recorder>, config: &RunConfig) -> Self {
        let fsync = config.settings.durations(&FSYNC);
        let plan = Plan::new(SERVICE, &AIMS, RULES, config.settings.count(&COUNT), fsync);
        ZooKeeper { cluster: Cluster::found(world, recorder, config, &plan, Server::new) }
    }

    fn client(&self, node: &Node, lock: LockId, config: &RunConfig) -> ZooKeeperLock {
        ZooKeeperLock::new(node, self.cluster.add_client(node), lock, config)
    }

    fn declaration(&self, lock: LockId, config: &RunConfig) -> history::Lock {
        lease_declaration(&names::lock_path(lock), server::negotiated(config.lease))
    }

    fn on_fault(&self, notice: &Notice) {
        self.cluster.on_fault(notice);
    }
}
