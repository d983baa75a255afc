//! Chubby, a service for coarse-grained locks, modelled from its paper.
//!
//! `chubby/client.rs` implements the lock and `chubby/client/session.rs` its session. `chubby/server.rs` is a
//! replica, and `chubby/cell.rs` the replicated state.
//!
//! Source: M. Burrows, "The Chubby lock service for loosely-coupled distributed systems" (OSDI 2006). The
//! model uses Raft instead of Paxos, with the leader as master.

pub mod api;
pub mod cell;
mod client;
mod names;
mod server;

use std::rc::Rc;
use std::time::Duration;

use fencepost_checker::history::{self, LockId};
use fencepost_sim::{FaultEvent, Node, World};

pub use client::ChubbyLock;

use crate::base::fault_targets::{FaultTargets, NodeCount, NodeInfo};
use crate::base::setting::Setting;
use crate::client::lock::{Family, LockInfo, Service, lease_declaration};
use crate::client::profile::{Lifetime, Profile, ProofTerms};
use crate::consensus::raft::Config;
use crate::harness::advice::Advice;
use crate::harness::config::RunConfig;
use crate::harness::run::run_with;
use crate::recording::recorder::Recorder;
use crate::systems::cluster::{Cluster, ClusterConfig, fault_targets, lock_delay};
use server::Server;

const SERVICE: &str = "chubby";

/// The paper gives no timers, but a typical failover of 4 to 6 s. An election timeout of 8 to 12 ticks gives that.
const RULES: Config = Config {
    tick: Duration::from_millis(500),
    heartbeat_tick: 1,
    election_tick: 8,
    election_jitter: 4,
    // A leader that hears from no majority for this many ticks steps down.
    check_quorum: Some(6),
    pre_vote: true,
    lease_reads: false,
    watch_leader: false,
    batch: 64,
    snapshot_every: 10_000,
    flaw: None,
};

const LOCK_DELAY: Setting = Setting::duration(
    "chubby_lock_delay",
    Duration::from_secs(60),
    "how long a lock is withheld after its holder's session expires, up to a minute",
)
.at_most(lock_delay::LONGEST);

const FSYNC: Setting =
    Setting::duration("chubby_fsync", Duration::from_millis(1), "fsync latency of a Chubby replica")
        .varying_up_to(Duration::from_millis(10));

const FAMILY: Family = Family {
    name: "chubby",
    fault_targets: &FAULT_TARGETS,
    settings: &[LOCK_DELAY, FSYNC],
    profile,
    run: run_with::<Chubby>,
};

pub(crate) const ADVICE: &[Advice] =
    &[Advice::on(&LOCK_DELAY).except(NO_DELAY, |lock| lock.name == NO_DELAY)];

const NO_DELAY: &str = "chubby-no-delay";

/// The Chubby lock variants.
pub const LOCKS: &[LockInfo] = &[
    LockInfo::new(
        &FAMILY,
        "chubby",
        "Chubby lock with a lock-delay after session expiry; the token is the sequencer",
    ),
    LockInfo::new(&FAMILY, NO_DELAY, "Chubby lock with no lock-delay"),
];

/// Returns the profile of one of the [`LOCKS`].
pub(crate) fn profile(lock: &LockInfo) -> Profile {
    let session = Profile::session(Lifetime::Heartbeats).corrected_by("chubby", lock);
    Profile {
        expiry_setting: Some(LOCK_DELAY.name),
        decisive_settings: &[LOCK_DELAY.name],
        proof_terms: ProofTerms::with_token("the generation number in the sequencer"),
        ..session
    }
}

/// Fault targets.
const FAULT_TARGETS: FaultTargets = fault_targets(&[NodeInfo {
    name: "chubby",
    count: NodeCount::Fixed(5),
    description: "a replica of the Chubby cell",
    has_disk: true,
}]);

/// Returns the lock-delay in effect. Chubby bounds it at one minute, so a longer setting acts as one minute.
fn lock_delay(config: &RunConfig) -> Duration {
    if config.lock.name == NO_DELAY {
        return Duration::ZERO;
    }
    config.settings.duration(&LOCK_DELAY).min(lock_delay::LONGEST)
}

/// A Chubby cell.
#[derive(Debug)]
pub(crate) struct Chubby {
    cluster: Cluster,
}

impl Service for Chubby {
    type Client = ChubbyLock;

    fn start(world: &mut World, recorder: &Rc<Recorder>, config: &RunConfig) -> Self {
        let fsync = config.settings.durations(&FSYNC);
        let plan = ClusterConfig {
            restart: Duration::from_secs(5),
            ..ClusterConfig::new(SERVICE, &FAULT_TARGETS, RULES, 5, fsync)
        };
        Chubby { cluster: Cluster::start(world, recorder, config, &plan, Server::new) }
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

    fn on_fault(&self, notice: &FaultEvent) {
        self.cluster.on_fault(notice);
    }
}
