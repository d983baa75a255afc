//! Kubernetes: the leader election of client-go, by a Lease object that everybody writes and nobody guards.
//!
//! `kubernetes/client.rs` is the election, step by step. The servers (`kubernetes/server.rs`) only keep objects
//! (`kubernetes/objects.rs`): that a lease has run out is decided by those who want it, each by his own clock.

pub mod api;
mod client;
mod names;
pub mod objects;
mod server;

use std::rc::Rc;

use fencepost_checker::history::{self, CheckDepth, LockId};
use fencepost_sim::{Node, Notice, World};

pub use client::LeaseLock;

use crate::base::aims::{Aims, NodeCount, NodeInfo};
use crate::base::setting::Setting;
use crate::client::lock::{Data, Family, LockInfo, Service, Slip, lease_declaration};
use crate::consensus::raft::Rules;
use crate::harness::config::RunConfig;
use crate::harness::run::run_with;
use crate::recording::recorder::Recorder;
use crate::systems::cluster::{Cluster, Plan, aims};
use server::Server;

const SERVICE: &str = "kubernetes";

const FSYNC: Setting = Setting::fsync(
    "kubernetes_fsync",
    "how long the disk of a control plane's etcd takes to make something durable",
);

const FAMILY: Family =
    Family { name: "kubernetes", aims: &AIMS, settings: &[FSYNC], run: run_with::<Kubernetes> };

const UNBOUNDED: &str = "kubernetes-2017";

/// The election, as it is, as it was, and as some use it.
pub const LOCKS: &[LockInfo] = &[
    elects(
        "kubernetes",
        "client-go's leader election; it stops when it could not renew for two thirds of the lease",
        None,
    ),
    elects(
        UNBOUNDED,
        "the same as of 2017: while its call for more time hangs, it does not look at the time",
        Some(Slip::WaitsForRenewal),
    ),
    elects(
        "kubernetes-slow-stop",
        "finishes its job when OnStoppedLeading is called",
        Some(Slip::FinishesFirst),
    ),
];

/// `OnStoppedLeading` comes by itself, in the middle of the work.
const fn elects(name: &'static str, summary: &'static str, slip: Option<Slip>) -> LockInfo {
    LockInfo {
        name,
        family: &FAMILY,
        summary,
        tokens: true,
        check: CheckDepth::Timer,
        renews: true,
        slip,
        data: Data::Elsewhere,
    }
}

/// What a fault can aim at.
const AIMS: Aims = aims(&[NodeInfo {
    name: "control-plane",
    count: NodeCount::These(3),
    meaning: "a server of Kubernetes: the API server with its etcd",
    has_disk: true,
}]);

/// A control plane.
#[derive(Debug)]
pub struct Kubernetes {
    cluster: Cluster,
}

impl Service for Kubernetes {
    type Client = LeaseLock;

    fn start(world: &mut World, recorder: &Rc<Recorder>, config: &RunConfig) -> Self {
        let rules = Rules { snapshot_every: 10_000, ..crate::systems::etcd::RULES };
        let fsync = config.settings.durations(&FSYNC);
        let plan = Plan::new(SERVICE, &AIMS, rules, 3, fsync);
        Kubernetes { cluster: Cluster::found(world, recorder, config, &plan, Server::new) }
    }

    fn client(&self, node: &Node, lock: LockId, config: &RunConfig) -> LeaseLock {
        LeaseLock::new(node, self.cluster.add_client(node), lock, config)
    }

    fn declaration(&self, lock: LockId, config: &RunConfig) -> history::Lock {
        lease_declaration(&names::lease_name(lock), config.lease)
    }

    fn on_fault(&self, notice: &Notice) {
        self.cluster.on_fault(notice);
    }
}
