//! etcd: a Raft-replicated key-value store with leases, and the lock of its client library.
//!
//! `etcd/client/mutex.rs` implements the lock, and `etcd/client/session.rs` renews its lease.
//! `etcd/server.rs` is the server and `etcd/store.rs` the replicated state. Only the leader tracks lease
//! expiry (`consensus/lessor.rs`).
//!
//! Not modelled: lease checkpoints, and a bug by which a just-revoked lease is renewed successfully. The 3.4 series
//! has two of the fixes that `etcd_version` switches. Since 3.4.21, a single server syncs before it responds. Since
//! 3.4.31, a deposed leader does not revoke live leases.
//!
//! Jepsen reports that etcd 3.4.3 lost about 18 % of updates. The scenario `etcd-jepsen-343` follows the released
//! test and loses about 10 %. It loses about 18 % if only the leader is paused, as in an earlier revision of that
//! test. Which revision Jepsen reported is unknown.

pub mod api;
mod client;
pub mod jepsen;
mod ledger_store;
mod names;
mod server;
pub mod store;

use std::rc::Rc;
use std::time::Duration;

use fencepost_checker::history::{self, LockId};
use fencepost_sim::{FaultEvent, Node, World};

pub use client::EtcdLock;

use crate::base::fault_targets::{FaultTargets, NodeCount, NodeInfo};
use crate::base::setting::Setting;
use crate::client::lock::{Family, LockInfo, Service, lease_declaration};
use crate::client::profile::{Lifetime, Profile, ProofTerms};
use crate::consensus::Flaw;
use crate::consensus::raft::Config;
use crate::harness::advice::{Advice, Hazard};
use crate::harness::config::RunConfig;
use crate::harness::run::run_with;
use crate::recording::recorder::Recorder;
use crate::systems::cluster::{Cluster, ClusterConfig, fault_targets};
use client::mutex::WaitPolicy;
use server::Server;

const SERVICE: &str = "etcd";

/// `--election-timeout`.
const ELECTION: Duration = Duration::from_secs(1);

/// etcd's Raft configuration. One tick is `--heartbeat-interval`.
pub(crate) const RULES: Config = Config {
    tick: Duration::from_millis(100),
    heartbeat_tick: 1,
    election_tick: 10,
    election_jitter: 9,
    check_quorum: Some(10),
    pre_vote: true,
    lease_reads: false,
    watch_leader: false,
    batch: 64,
    snapshot_every: 10_000,
    flaw: None,
};

const COUNT: Setting = Setting::count("etcd_servers", 3, (1, 5), "number of etcd servers");
const FSYNC: Setting = Setting::fsync("etcd_fsync", "fsync latency of an etcd server")
    .with_detail("etcd's documentation recommends a p99 below 10 ms.");

const BATCH: Setting = Setting::count(
    "etcd_batch",
    64,
    (1, 1_000),
    "maximum number of log entries that an etcd leader sends per message",
)
.with_detail("etcd itself counts bytes: 1 MiB (`maxSizePerMsg` in server/etcdserver/raft.go).");

const RELEASE: Setting = Setting::choice(
    "etcd_version",
    &["current", "3.4.3", "3.5.12"],
    "etcd release of the servers and the Go client",
)
.with_detail(
    "`3.4.3`: a deposed leader acts as leader after a pause (etcd-io/etcd#15247), a single server responds \
             before fsync (#14370), and a waiter can acquire with an expired lease (#11456). `3.5.12`, the \
             last 3.5 release with the first of these bugs, has only that one.",
);

pub(crate) const ADVICE: &[Advice] = &[
    Advice::on(&RELEASE)
        .safe(&[(Hazard::ServerBug, &["current"]), (Hazard::EarlyAcknowledgement, &["current", "3.5.12"])])
        .except("locks that model one version, such as etcd-3.4.3", |lock| client::version(lock).is_some()),
    Advice::on(&COUNT).safe(&[(Hazard::EarlyAcknowledgement, &["3", "2", "4", "5"])]),
    Advice::on(&jepsen::WITHOUT_KEEPALIVE).injects(),
];

const FAMILY: Family = Family {
    name: "etcd",
    fault_targets: &FAULT_TARGETS,
    settings: &[COUNT, FSYNC, BATCH, RELEASE],
    profile,
    run: run_with::<Etcd>,
};

/// The etcd lock variants.
pub const LOCKS: &[LockInfo] = &client::infos();

/// Returns the TTL that a server grants for `lease`, in whole seconds.
fn granted_ttl(lease: Duration) -> Duration {
    Duration::from_secs((lease.as_millis().div_ceil(1000) as u64).max(server::MIN_TTL_S))
}

const PROOF_TERMS: ProofTerms = ProofTerms::with_token("the create revision of the holder's key");

/// Returns the profile of one of the [`LOCKS`].
pub(crate) fn profile(lock: &LockInfo) -> Profile {
    let corrected = match lock.name {
        "etcd-3.4.3" | "etcd-waits-for-one" | "etcd-counts-old-terms" | "etcd-unlock-retry" => Some("etcd"),
        "etcd-jetcd" => Some("etcd-unchecked"),
        _ => None,
    };
    let lease_limits = (granted_ttl(Duration::ZERO), Duration::MAX);
    let omits =
        Some("the renewal of a revoked lease, which can succeed before etcd 3.4.38, 3.5.23 and 3.6.5");
    let keeps_acknowledged_writes = client::version(lock) != Some(Version::CountsOldTerms);
    Profile {
        corrected,
        lease_limits,
        omits,
        keeps_acknowledged_writes,
        proof_terms: PROOF_TERMS,
        ..Profile::session(Lifetime::Renewable)
    }
}

/// Fault targets.
const FAULT_TARGETS: FaultTargets = fault_targets(&[NodeInfo {
    name: "etcd",
    count: NodeCount::Fixed(5),
    description: "an etcd server; `etcd_servers` sets the number (default 3)",
    has_disk: true,
}]);

/// The modelled etcd release.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Version {
    /// The release of October 2019. A waiter can acquire with an expired lease. A deposed leader that resumes
    /// from a pause still renews and revokes leases. A single server responds before fsync. Pre-vote is off.
    V3_4_3,
    /// The last 3.5 release without `ensureLeadership`: a deposed leader still renews and revokes leases.
    V3_5_12,
    /// A release without the bugs of 3.4.3.
    Current,
    /// Not a real release: the leader commits an entry from an earlier term once a majority has it, as in
    /// bakwc/PySyncObj#169. Figure 8 of the Raft paper shows why that is unsafe.
    CountsOldTerms,
}

impl Version {
    fn of(config: &RunConfig) -> Self {
        client::version(config.lock).unwrap_or(match (config.settings.choice(&RELEASE), config.lock.name) {
            ("3.4.3", _) | (_, jepsen::V3_4_3) => Version::V3_4_3,
            ("3.5.12", _) => Version::V3_5_12,
            _ => Version::Current,
        })
    }

    fn confirms_leadership(self) -> bool {
        !matches!(self, Version::V3_4_3 | Version::V3_5_12)
    }

    fn waits(self) -> WaitPolicy {
        if self == Version::V3_4_3 { WaitPolicy::SkipVerification } else { WaitPolicy::VerifyOwnKey }
    }

    fn rules(self, servers: u64, batch: u64) -> Config {
        let rules = Config { batch: batch as usize, ..RULES };
        match self {
            Version::Current | Version::V3_5_12 => rules,
            Version::CountsOldTerms => Config { flaw: Some(Flaw::CommitsOldTerms), ..rules },
            // In a larger cluster, a commit waits for a follower's fsync, by which time the leader has synced
            // too.
            Version::V3_4_3 => {
                let flaw = (servers == 1).then_some(Flaw::CountsItselfEarly);
                Config { pre_vote: false, flaw, ..rules }
            }
        }
    }
}

/// An etcd cluster.
#[derive(Debug)]
pub(crate) struct Etcd {
    cluster: Cluster,
    version: Version,
}

impl Service for Etcd {
    type Client = EtcdLock;

    fn start(world: &mut World, recorder: &Rc<Recorder>, config: &RunConfig) -> Self {
        let (version, servers) = (Version::of(config), config.settings.count(&COUNT));
        let rules = version.rules(servers, config.settings.count(&BATCH));
        let fsync = config.settings.durations(&FSYNC);
        let plan = ClusterConfig::new(SERVICE, &FAULT_TARGETS, rules, servers, fsync);
        let cluster = Cluster::start(world, recorder, config, &plan, move |node, member, registry| {
            Server::new(node, member, version, registry)
        });
        recorder.lull.rest_sessions_of(granted_ttl(config.lease), config);
        Etcd { cluster, version }
    }

    fn client(&self, node: &Node, lock: LockId, config: &RunConfig) -> EtcdLock {
        EtcdLock::new(node, self.cluster.add_client(node), lock, self.version, config)
    }

    fn declaration(&self, lock: LockId, config: &RunConfig) -> history::Lock {
        history::Lock {
            // A waiter whose lease has just expired is granted the lock for 1 ns, the shortest valid lease.
            granularity_ns: 1,
            ..lease_declaration(&names::lock_name(lock), granted_ttl(config.lease))
        }
    }

    fn on_fault(&self, notice: &FaultEvent) {
        self.cluster.on_fault(notice);
    }
}
