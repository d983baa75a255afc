//! ZooKeeper: a replicated tree of znodes with sessions, and Curator's lock and leader latch.
//!
//! `zookeeper/client/lock.rs` implements the recipes and `zookeeper/client/connection.rs` the session.
//! `zookeeper/variants.rs` lists the variants. `zookeeper/server.rs` is the server and `zookeeper/tree.rs`
//! the replicated state.
//!
//! The model uses Raft instead of Zab: an epoch is a term, and the most up-to-date log wins an election. A
//! lock cannot observe the difference. A new Zab leader synchronizes its log to a quorum before serving
//! requests, and a Raft leader achieves the same by committing its no-op entry.
//!
//! Clients expire their own sessions, as in ZooKeeper 3.9.3. A follower responds up to a second before it reports the
//! activity to the leader, so a client that was silent for about its timeout can acquire the lock and lose it at
//! once. On ZooKeeper 3.8.0, with a 10 s timeout and 9 to 13 s of silence, that happened to 14 of 100 sessions on
//! followers and none of 50 on the leader.
//!
//! Not modelled: a standalone 3.8.0 server never responds on a connection that it accepts in its first 10 to 30 ms.
//! The comparison in `docs/validation.md` avoids that defect with a relay.

pub mod api;
mod client;
mod names;
mod server;
pub mod tree;
mod variants;

use std::rc::Rc;
use std::time::Duration;

use fencepost_checker::history::{self, LockId, TokenOrigin};
use fencepost_sim::{FaultEvent, Node, World};

pub use client::ZooKeeperLock;
pub use variants::LOCKS;

use crate::base::fault_targets::{FaultTargets, NodeCount, NodeInfo};
use crate::base::setting::Setting;
use crate::client::lock::{Family, LockInfo, Service, lease_declaration};
use crate::client::profile::{Lifetime, Profile, ProofTerms};
use crate::consensus::DiskWait;
use crate::consensus::raft::Config;
use crate::harness::config::RunConfig;
use crate::harness::run::run_with;
use crate::recording::recorder::Recorder;
use crate::systems::cluster::{Cluster, ClusterConfig, fault_targets};
use server::Server;
use variants::Recipe;

const SERVICE: &str = "zookeeper";

/// `tickTime` of the sample configuration.
const TICK: Duration = Duration::from_secs(2);

/// `minSessionTimeout` and `maxSessionTimeout`, which default to 2 and 20 ticks.
const SESSION_TIMEOUTS: (Duration, Duration) = (TICK.saturating_mul(2), TICK.saturating_mul(20));

/// Peers time out after `syncLimit`, which is 5 × `tickTime`. The leader sends two heartbeats per `tickTime`.
const RULES: Config = Config {
    tick: Duration::from_millis(100),
    heartbeat_tick: 10,
    election_tick: 100,
    election_jitter: 10,
    check_quorum: Some(100),
    pre_vote: true,
    lease_reads: false,
    watch_leader: true,
    batch: 64,
    snapshot_every: 100_000,
    flaw: None,
};

const COUNT: Setting = Setting::count("zookeeper_servers", 3, (1, 5), "number of ZooKeeper servers");
const FSYNC: Setting = Setting::fsync("zookeeper_fsync", "fsync latency of a ZooKeeper server");

const FAMILY: Family = Family {
    name: "zookeeper",
    fault_targets: &FAULT_TARGETS,
    settings: &[COUNT, FSYNC],
    profile,
    run: run_with::<ZooKeeper>,
};

/// Returns the profile of one of the [`LOCKS`].
pub(crate) fn profile(lock: &LockInfo) -> Profile {
    let session = Profile {
        lease_limits: SESSION_TIMEOUTS,
        // A follower responds first, and reports to the leader up to half a tick later.
        acknowledges_late_renewals: true,
        reports_suspension: true,
        proof_terms: ProofTerms::with_token("the czxid of the holder's znode, not its sequence number"),
        has_unique_tokens: variants::behaviour(lock).1 != Some(variants::Deviation::SequenceToken),
        ..Profile::session(Lifetime::Heartbeats)
    };
    match variants::behaviour(lock).0 {
        Recipe::Mutex => Profile { is_reentrant: true, ..session.corrected_by("zookeeper", lock) },
        Recipe::Latch => session.corrected_by(variants::LATCH, lock),
    }
}

/// Fault targets.
const FAULT_TARGETS: FaultTargets = fault_targets(&[NodeInfo {
    name: "zookeeper",
    count: NodeCount::Fixed(5),
    description: "a ZooKeeper server; `zookeeper_servers` sets the number (default 3)",
    has_disk: true,
}]);

/// A ZooKeeper ensemble.
#[derive(Debug)]
pub(crate) struct ZooKeeper {
    cluster: Cluster,
}

impl Service for ZooKeeper {
    type Client = ZooKeeperLock;

    fn start(world: &mut World, recorder: &Rc<Recorder>, config: &RunConfig) -> Self {
        if !config.lock.tokens {
            recorder.discard_tokens();
        }
        let fsync = config.settings.durations(&FSYNC);
        let plan = ClusterConfig {
            disk_wait: DiskWait::Acknowledgements,
            ..ClusterConfig::new(SERVICE, &FAULT_TARGETS, RULES, config.settings.count(&COUNT), fsync)
        };
        ZooKeeper { cluster: Cluster::start(world, recorder, config, &plan, Server::new) }
    }

    fn client(&self, node: &Node, lock: LockId, config: &RunConfig) -> ZooKeeperLock {
        ZooKeeperLock::new(node, self.cluster.add_client(node), lock, config)
    }

    fn declaration(&self, lock: LockId, config: &RunConfig) -> history::Lock {
        let tokens = if config.lock.tokens { TokenOrigin::WithGrant } else { TokenOrigin::None };
        history::Lock {
            tokens,
            ..lease_declaration(&names::lock_path(lock), server::negotiated(config.lease))
        }
    }

    fn on_fault(&self, notice: &FaultEvent) {
        self.cluster.on_fault(notice);
    }
}
