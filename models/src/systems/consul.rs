//! Consul: a replicated key-value store with sessions, and the lock of its Go client.
//!
//! `consul/client.rs` implements the lock, `consul/server.rs` the server and `consul/catalog.rs` the
//! replicated state. The lock-delay is in `cluster/lock_delay.rs`.
//!
//! A renewal can succeed while the session's invalidation is being committed. Only the lock-delay then keeps the next
//! holder out. Not modelled: client agents and Serf gossip.

pub mod api;
pub mod catalog;
mod client;
mod health;
mod names;
mod server;

use std::rc::Rc;
use std::time::Duration;

use fencepost_checker::history::{self, LockId, TokenOrigin};
use fencepost_sim::{FaultEvent, Node, World};

pub use client::ConsulLock;

use crate::base::fault_targets::{AFTER_ACQUIRE, FaultTargets, NodeCount, NodeInfo};
use crate::base::setting::Setting;
use crate::client::lock::{ClientMisuse, Family, LockInfo, Service, lease_declaration};
use crate::client::profile::{Lifetime, Profile, ProofTerms};
use crate::consensus::DiskWait;
use crate::consensus::raft::Config;
use crate::harness::advice::{Advice, Hazard};
use crate::harness::config::RunConfig;
use crate::harness::run::run_with;
use crate::recording::recorder::Recorder;
use crate::systems::cluster::{Cluster, ClusterConfig, REQUEST, fault_targets, lock_delay};
use server::Server;

const SERVICE: &str = "consul";

/// `raft_multiplier` is 5: heartbeat and election timeouts of 5 s, and a leader lease of 2.5 s.
const RULES: Config = Config {
    tick: Duration::from_millis(100),
    heartbeat_tick: 5,
    election_tick: 50,
    election_jitter: 50,
    check_quorum: Some(25),
    pre_vote: false,
    lease_reads: false,
    watch_leader: false,
    batch: 64,
    snapshot_every: 16_384,
    flaw: None,
};

const COUNT: Setting = Setting::count("consul_servers", 3, (1, 5), "number of Consul servers");
const FSYNC: Setting = Setting::fsync("consul_fsync", "fsync latency of a Consul server");
const LOCK_DELAY: Setting = Setting::duration(
    "consul_lock_delay",
    Duration::from_secs(15),
    "how long a lock is withheld after its holder's session ends (LockDelay), up to a minute",
)
.at_most(lock_delay::LONGEST);
const CHECK_FAILS_AFTER: Setting = Setting::duration(
    "consul_check_fails_after",
    Duration::ZERO,
    "time without a response after which a client's health check fails, invalidating its session",
)
.with_detail("0s: sessions have no health check, only their TTL.");

pub(crate) const ADVICE: &[Advice] = &[
    Advice::on(&LOCK_DELAY).except(NO_DELAY, |lock| lock.name == NO_DELAY),
    Advice::on(&CHECK_FAILS_AFTER).safe(&[(Hazard::FailedHealthCheck, &["0s"])]).apply(&[(
        "0s",
        "create the session without a health check (a dead holder then keeps the lock for up to twice the TTL)",
    )]),
];

const FAMILY: Family = Family {
    name: "consul",
    fault_targets: &FAULT_TARGETS,
    settings: &[COUNT, FSYNC, LOCK_DELAY, CHECK_FAILS_AFTER],
    profile,
    run: run_with::<Consul>,
};

const NO_DELAY: &str = "consul-no-delay";
const LOCK_INDEX: &str = "consul-lock-index";
const LATE_INDEX: &str = "consul-late-index";
const MONITOR_RETRY: &str = "consul-monitor-retry";

/// The Consul lock variants.
pub const LOCKS: &[LockInfo] = &[
    lock("consul", "Consul's api.Lock, plus a deadline check and the key's ModifyIndex as a token"),
    lock(NO_DELAY, "Consul lock with no lock-delay"),
    lock(
        LOCK_INDEX,
        "Consul lock whose token is the LockIndex, which resets when an ended session's key is deleted",
    ),
    lock(
        LATE_INDEX,
        "Consul lock that reads its token after acquiring, without checking that it still holds the key",
    ),
    lock(MONITOR_RETRY, "Consul lock whose monitor retries failed reads (MonitorRetries)"),
    misused_lock(
        "consul-monitor-only",
        "Consul lock that relies on its monitor to detect loss and never checks its deadline",
        ClientMisuse::OnlyListens,
    ),
    misused_lock(
        "consul-slow-stop",
        "Consul lock whose holder finishes its job after learning that the lock is lost",
        ClientMisuse::FinishesFirst,
    ),
];

/// Returns the profile of one of the [`LOCKS`].
pub(crate) fn profile(lock: &LockInfo) -> Profile {
    Profile {
        // `RenewPeriodic` in `api/session.go`.
        renewal_interval: Some((1, 2)),
        lease_limits: SESSION_TTLS,
        // "Invalid Session TTL" in `session_endpoint.go`.
        rejects_other_leases: true,
        // `session_ttl.go` renews a session whose invalidation is being committed.
        acknowledges_late_renewals: true,
        has_own_retry_delay: true,
        // A late read can return the next holder's index.
        has_unique_tokens: !matches!(lock.name, LOCK_INDEX | LATE_INDEX),
        proof_terms: ProofTerms::with_token("the key's ModifyIndex at the acquire, not its LockIndex"),
        expiry_setting: Some(LOCK_DELAY.name),
        decisive_settings: &[LOCK_DELAY.name, CHECK_FAILS_AFTER.name],
        ..Profile::session(Lifetime::Renewable).corrected_by("consul", lock)
    }
}

const fn lock(name: &'static str, summary: &'static str) -> LockInfo {
    LockInfo::new(&FAMILY, name, summary)
}

const fn misused_lock(name: &'static str, summary: &'static str, misuse: ClientMisuse) -> LockInfo {
    LockInfo { misuse: Some(misuse), ..lock(name, summary) }
}

/// Fault targets.
const FAULT_TARGETS: FaultTargets = FaultTargets {
    points: &[REQUEST, AFTER_ACQUIRE],
    ..fault_targets(&[NodeInfo {
        name: "consul",
        count: NodeCount::Fixed(5),
        description: "a Consul server; `consul_servers` sets the number (default 3)",
        has_disk: true,
    }])
};

/// The shortest and the longest session TTL that Consul allows.
const SESSION_TTLS: (Duration, Duration) = (Duration::from_secs(10), Duration::from_secs(86_400));

fn session_ttl(lease: Duration) -> Duration {
    lease.clamp(SESSION_TTLS.0, SESSION_TTLS.1)
}

fn lock_delay(config: &RunConfig) -> Duration {
    if config.lock.name == NO_DELAY {
        return Duration::ZERO;
    }
    config.settings.duration(&LOCK_DELAY).min(lock_delay::LONGEST)
}

fn check_fails_after(config: &RunConfig) -> Option<Duration> {
    Some(config.settings.duration(&CHECK_FAILS_AFTER)).filter(|fails_after| !fails_after.is_zero())
}

/// A Consul cluster.
#[derive(Debug)]
pub(crate) struct Consul {
    cluster: Cluster,
}

impl Service for Consul {
    type Client = ConsulLock;

    fn start(world: &mut World, recorder: &Rc<Recorder>, config: &RunConfig) -> Self {
        let fsync = config.settings.durations(&FSYNC);
        let plan = ClusterConfig {
            disk_wait: DiskWait::AllButHeartbeats,
            ..ClusterConfig::new(SERVICE, &FAULT_TARGETS, RULES, config.settings.count(&COUNT), fsync)
        };
        let fails_after = check_fails_after(config);
        // A new leader starts the checks again.
        recorder.lull.stop_heartbeats_after(
            fails_after.map_or(Duration::ZERO, |delay| delay + Duration::from_secs(30)),
        );
        let new_handler =
            move |node: &_, member: &_, registry: &_| Server::new(node, member, registry, fails_after);
        Consul { cluster: Cluster::start(world, recorder, config, &plan, new_handler) }
    }

    fn client(&self, node: &Node, lock: LockId, config: &RunConfig) -> ConsulLock {
        if check_fails_after(config).is_some() {
            node.spawn(health::respond(node.clone()));
        }
        ConsulLock::new(node, self.cluster.add_client(node), lock, config)
    }

    fn declaration(&self, lock: LockId, config: &RunConfig) -> history::Lock {
        history::Lock {
            lock_delay_ns: lock_delay(config).as_nanos() as u64,
            tokens: if config.lock.name == LATE_INDEX { TokenOrigin::Apart } else { TokenOrigin::WithGrant },
            ..lease_declaration(&names::lock_key(lock), session_ttl(config.lease))
        }
    }

    fn on_fault(&self, notice: &FaultEvent) {
        self.cluster.on_fault(notice);
    }
}
