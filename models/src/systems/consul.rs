//! Consul: a key-value store on several servers, sessions, and the lock of its Go client.
//!
//! `consul/client.rs` is the lock, step by step. The server is in `consul/server.rs`, and `consul/catalog.rs` is what all
//! servers have. A lock whose holder was lost is kept back for a while (`cluster/lock_delay.rs`).

pub mod api;
pub mod catalog;
mod client;
mod health;
mod names;
mod server;

use std::rc::Rc;
use std::time::Duration;

use fencepost_checker::history::{self, CheckDepth, LockId, TokenOrigin};
use fencepost_sim::{Node, Notice, World};

pub use client::ConsulLock;

use crate::base::aims::{AFTER_ACQUIRE, Aims, NodeCount, NodeInfo};
use crate::base::setting::Setting;
use crate::client::lock::{Data, Family, LockInfo, Service, Slip, lease_declaration};
use crate::consensus::raft::Rules;
use crate::harness::config::RunConfig;
use crate::harness::run::run_with;
use crate::recording::recorder::Recorder;
use crate::systems::cluster::{Cluster, Plan, REQUEST, aims};
use server::Server;

const SERVICE: &str = "consul";

/// `raft_multiplier` is 5: heartbeat and election time-outs of 5 s, and 2.5 s for the leader's lease.
const RULES: Rules = Rules {
    tick: Duration::from_millis(100),
    heartbeat: 5,
    election: 50,
    spread: 50,
    quorum: Some(25),
    pre_vote: false,
    lease_reads: false,
    keeps_links: false,
    batch: 64,
    snapshot_every: 16_384,
    flaw: None,
};

const COUNT: Setting = Setting::count("consul_servers", 3, (1, 5), "how many servers of Consul there are");
const FSYNC: Setting =
    Setting::fsync("consul_fsync", "how long the disk of a server of Consul takes to make something durable");
const LOCK_DELAY: Setting = Setting::duration(
    "consul_lock_delay",
    Duration::from_secs(15),
    "for how long nobody gets a lock whose holder was lost (LockDelay), up to a minute",
);
const CHECK_FAILS_AFTER: Setting = Setting::duration(
    "consul_check_fails_after",
    Duration::ZERO,
    "after how long without an answer the health check of a client's process fails, which ends its session",
)
.with_detail("0s: sessions have no health check, only their TTL.");

const FAMILY: Family = Family {
    name: "consul",
    aims: &AIMS,
    settings: &[COUNT, FSYNC, LOCK_DELAY, CHECK_FAILS_AFTER],
    run: run_with::<Consul>,
};

const NO_DELAY: &str = "consul-no-delay";
const LOCK_INDEX: &str = "consul-lock-index";
const LATE_INDEX: &str = "consul-late-index";
const MONITOR_RETRY: &str = "consul-monitor-retry";

/// Its lock, used in different ways.
pub const LOCKS: &[LockInfo] = &[
    used("consul", "api.Lock of the Go client; its token is the key's ModifyIndex"),
    used(NO_DELAY, "the same with a lock-delay of nothing"),
    used(
        LOCK_INDEX,
        "its sessions delete their keys, and its token is the LockIndex, which then begins anew",
    ),
    used(LATE_INDEX, "reads the ModifyIndex once it has the lock, and does not look whose key it is by then"),
    used(MONITOR_RETRY, "the same as consul; its monitor tries again when nobody answers (MonitorRetries)"),
    slips(
        "consul-monitor-only",
        "hears of a loss from its monitor alone, and never looks at the time",
        Slip::OnlyListens,
    ),
    slips("consul-slow-stop", "finishes its job when it is told that the lock is lost", Slip::FinishesFirst),
];

const fn used(name: &'static str, summary: &'static str) -> LockInfo {
    let (family, check) = (&FAMILY, CheckDepth::BeforeWrite);
    LockInfo { name, family, summary, tokens: true, check, renews: true, slip: None, data: Data::Elsewhere }
}

const fn slips(name: &'static str, summary: &'static str, slip: Slip) -> LockInfo {
    LockInfo { slip: Some(slip), ..used(name, summary) }
}

/// What a fault can aim at.
const AIMS: Aims = Aims {
    points: &[REQUEST, AFTER_ACQUIRE],
    ..aims(&[NodeInfo {
        name: "consul",
        count: NodeCount::These(5),
        meaning: "a server of Consul; there are 3 unless `consul_servers` says otherwise",
        has_disk: true,
    }])
};

/// A session lasts between 10 s and a day.
fn session_ttl(lease: Duration) -> Duration {
    lease.clamp(Duration::from_secs(10), Duration::from_secs(86_400))
}

fn lock_delay(config: &RunConfig) -> Duration {
    if config.lock.name == NO_DELAY {
        return Duration::ZERO;
    }
    config.settings.duration(&LOCK_DELAY).min(Duration::from_secs(60))
}

fn check_fails_after(config: &RunConfig) -> Option<Duration> {
    Some(config.settings.duration(&CHECK_FAILS_AFTER)).filter(|fails_after| !fails_after.is_zero())
}

/// Servers of Consul.
#[derive(Debug)]
pub struct Consul {
    cluster: Cluster,
}

impl Service for Consul {
    type Client = ConsulLock;

    fn start(world: &mut World, recorder: &Rc<Recorder>, config: &RunConfig) -> Self {
        let fsync = config.settings.durations(&FSYNC);
        let plan = Plan::new(SERVICE, &AIMS, RULES, config.settings.count(&COUNT), fsync);
        let fails_after = check_fails_after(config);
        let begin =
            move |node: &_, member: &_, registry: &_| Server::new(node, member, registry, fails_after);
        Consul { cluster: Cluster::found(world, recorder, config, &plan, begin) }
    }

    fn client(&self, node: &Node, lock: LockId, config: &RunConfig) -> ConsulLock {
        if check_fails_after(config).is_some() {
            node.spawn(health::answer(node.clone()));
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

    fn on_fault(&self, notice: &Notice) {
        self.cluster.on_fault(notice);
    }
}
