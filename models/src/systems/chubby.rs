//! Chubby: a lock service for coarse locks, as its paper describes it.
//!
//! `chubby/client.rs` is the lock, and `chubby/client/session.rs` the session that its client keeps alive. The cell's server
//! is in `chubby/server.rs`, and `chubby/cell.rs` is what all of its replicas have.
//!
//! Source: M. Burrows, "The Chubby lock service for loosely-coupled distributed systems" (OSDI 2006). The replicas agree by
//! Paxos, and here by Raft: the master is the one who leads.

pub mod api;
pub mod cell;
mod client;
mod names;
mod server;

use std::rc::Rc;
use std::time::Duration;

use fencepost_checker::history::{self, CheckDepth, LockId};
use fencepost_sim::{Node, Notice, World};

pub use client::ChubbyLock;

use crate::base::aims::{Aims, NodeCount, NodeInfo};
use crate::base::setting::Setting;
use crate::client::lock::{Data, Family, LockInfo, Service, lease_declaration};
use crate::consensus::raft::Rules;
use crate::harness::config::RunConfig;
use crate::harness::run::run_with;
use crate::recording::recorder::Recorder;
use crate::systems::cluster::{Cluster, Plan, aims};
use server::Server;

const SERVICE: &str = "chubby";

/// The paper: a master is there for "a few seconds" before its lease must be renewed, and fail-overs take 4 to 6 s in the
/// usual case.
const RULES: Rules = Rules {
    tick: Duration::from_millis(500),
    heartbeat: 1,
    election: 8,
    spread: 4,
    quorum: Some(6),
    pre_vote: true,
    lease_reads: false,
    keeps_links: false,
    batch: 64,
    snapshot_every: 10_000,
    flaw: None,
};

const LOCK_DELAY: Setting = Setting::duration(
    "chubby_lock_delay",
    Duration::from_secs(60),
    "for how long nobody gets a lock whose holder was lost, up to a minute",
);

const FAMILY: Family =
    Family { name: "chubby", aims: &AIMS, settings: &[LOCK_DELAY], run: run_with::<Chubby> };

const NO_DELAY: &str = "chubby-no-delay";

/// Its lock.
pub const LOCKS: &[LockInfo] = &[
    LockInfo {
        name: "chubby",
        family: &FAMILY,
        summary: "its sequencer is the token; a lock whose holder was lost is kept back for a while",
        tokens: true,
        check: CheckDepth::BeforeWrite,
        renews: true,
        slip: None,
        data: Data::Elsewhere,
    },
    LockInfo {
        name: NO_DELAY,
        family: &FAMILY,
        summary: "the same with a lock-delay of nothing",
        tokens: true,
        check: CheckDepth::BeforeWrite,
        renews: true,
        slip: None,
        data: Data::Elsewhere,
    },
];

/// What a fault can aim at.
const AIMS: Aims = aims(&[NodeInfo {
    name: "chubby",
    count: NodeCount::These(5),
    meaning: "a replica of the Chubby cell",
    has_disk: true,
}]);

fn lock_delay(config: &RunConfig) -> Duration {
    if config.lock.name == NO_DELAY {
        return Duration::ZERO;
    }
    config.settings.duration(&LOCK_DELAY).min(Duration::from_secs(60))
}

/// A Chubby cell.
#[derive(Debug)]
pub struct Chubby {
    cluster: Cluster,
}

impl Service for Chubby {
    type Client = ChubbyLock;

    fn start(world: &mut World, recorder: &Rc<Recorder>, config: &RunConfig) -> Self {
        let fsync = Duration::from_millis(1)..=Duration::from_millis(10);
        let plan = Plan { restart: Duration::from_secs(5), ..Plan::new(SERVICE, &AIMS, RULES, 5, fsync) };
        Chubby { cluster: Cluster::found(world, recorder, config, &plan, Server::new) }
    }

    fn client(&self, node: &Node, lock: LockId, config: &RunConfig) -> ChubbyLock {
        ChubbyLock::new(node, self.cluster.add_client(node), lock, config)
    }

    fn declaration(&self, lock: LockId, config: &RunConfig) -> history::Lock {
        history::Lock {
            lock_delay_ns: lock_delay(config).as_nanos() as u64,
            ..lease_declaration(&names::file_name(lock), config.lease)
        }
    }

    fn on_fault(&self, notice: &Notice) {
        self.cluster.on_fault(notice);
    }
}
