//! etcd: keys on several servers that agree by Raft, leases, and the lock that its client library makes of them.
//!
//! `etcd/client/mutex.rs` is the lock, step by step; `etcd/client/session.rs` keeps its lease alive. The server is in
//! `etcd/server.rs`: `etcd/store.rs` is what all servers have. When a lease runs out, only the leader knows (`consensus/lessor.rs`).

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
use fencepost_sim::{Node, Notice, World};

pub use client::EtcdLock;

use crate::base::aims::{Aims, NodeCount, NodeInfo};
use crate::base::setting::Setting;
use crate::client::lock::{Family, LockInfo, Service, lease_declaration};
use crate::consensus::Flaw;
use crate::consensus::raft::Rules;
use crate::harness::config::RunConfig;
use crate::harness::run::run_with;
use crate::recording::recorder::Recorder;
use crate::systems::cluster::{Cluster, Plan, aims};
use client::mutex::Waits;
use server::Server;

const SERVICE: &str = "etcd";

/// `--election-timeout`.
const ELECTION: Duration = Duration::from_secs(1);

/// What all servers go by: `--heartbeat-interval`, and what follows from it.
pub(crate) const RULES: Rules = Rules {
    tick: Duration::from_millis(100),
    heartbeat: 1,
    election: 10,
    spread: 9,
    quorum: Some(10),
    pre_vote: true,
    lease_reads: false,
    keeps_links: false,
    batch: 64,
    snapshot_every: 10_000,
    flaw: None,
};

const COUNT: Setting = Setting::count("etcd_servers", 3, (1, 5), "how many servers of etcd there are");
const FSYNC: Setting =
    Setting::fsync("etcd_fsync", "how long the disk of a server of etcd takes to make something durable")
        .with_detail("etcd's documentation asks for less than 10 ms in 99 of 100 cases.");

const BATCH: Setting = Setting::count(
    "etcd_batch",
    64,
    (1, 1_000),
    "how many entries of its log a leader of etcd sends at once",
)
.with_detail("etcd itself counts bytes: 1 MiB (`maxSizePerMsg` in server/etcdserver/raft.go).");

const RELEASE: Setting =
    Setting::choice("etcd_version", &["current", "3.4.3"], "which release of etcd the servers and the Go client are")
        .with_detail(
            "`3.4.3`: a server that was stopped goes on as if it still led (etcd-io/etcd#15247), a single one answers before \
             its disk has anything (#14370), and a waiter may have lost its lease (#11456).",
        );

const FAMILY: Family =
    Family { name: "etcd", aims: &AIMS, settings: &[COUNT, FSYNC, BATCH, RELEASE], run: run_with::<Etcd> };

/// Its locks.
pub const LOCKS: &[LockInfo] = &client::infos();

/// What a fault can aim at.
const AIMS: Aims = aims(&[NodeInfo {
    name: "etcd",
    count: NodeCount::These(5),
    meaning: "a server of etcd; there are 3 unless `etcd_servers` says otherwise",
    has_disk: true,
}]);

/// Which release it is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Version {
    /// Of October 2019. A waiter is told that it has the lock though its own lease may be gone; a server that was stopped
    /// answers keepalives and revokes leases as if it still led; a single server answers before its disk has anything; and
    /// there is no pre-vote.
    V3_4_3,
    /// None of these.
    Current,
    /// No release: its leader takes an entry of an earlier term for committed once most servers have it. Figure 8 of the paper
    /// about Raft shows why it must not; bakwc/PySyncObj#169 did.
    CountsOldTerms,
}

impl Version {
    fn of(config: &RunConfig) -> Self {
        let is_old = config.settings.choice(&RELEASE) == "3.4.3" || config.lock.name == jepsen::V3_4_3;
        client::version(config.lock).unwrap_or(if is_old { Version::V3_4_3 } else { Version::Current })
    }

    fn waits(self) -> Waits {
        if self == Version::V3_4_3 { Waits::WithoutLook } else { Waits::Carefully }
    }

    fn rules(self, servers: u64, batch: u64) -> Rules {
        let rules = Rules { batch: batch as usize, ..RULES };
        match self {
            Version::Current => rules,
            Version::CountsOldTerms => Rules { flaw: Some(Flaw::CommitsOldTerms), ..rules },
            // With others, nothing is committed before one of them has it on its disk, and so has the leader.
            Version::V3_4_3 => {
                let flaw = (servers == 1).then_some(Flaw::CountsItselfEarly);
                Rules { pre_vote: false, flaw, ..rules }
            }
        }
    }
}

/// Servers of etcd.
#[derive(Debug)]
pub struct Etcd {
    cluster: Cluster,
    version: Version,
}

impl Service for Etcd {
    type Client = EtcdLock;

    fn start(world: &mut World, recorder: &Rc<Recorder>, config: &RunConfig) -> Self {
        let (version, servers) = (Version::of(config), config.settings.count(&COUNT));
        let rules = version.rules(servers, config.settings.count(&BATCH));
        let fsync = config.settings.durations(&FSYNC);
        let plan = Plan::new(SERVICE, &AIMS, rules, servers, fsync);
        let cluster = Cluster::found(world, recorder, config, &plan, move |node, member, registry| {
            Server::new(node, member, version, registry)
        });
        Etcd { cluster, version }
    }

    fn client(&self, node: &Node, lock: LockId, config: &RunConfig) -> EtcdLock {
        EtcdLock::new(node, self.cluster.add_client(node), lock, self.version, config)
    }

    fn declaration(&self, lock: LockId, config: &RunConfig) -> history::Lock {
        history::Lock {
            // Whose turn it is when his lease has just run out has the lock for a nanosecond: there are no shorter leases.
            granularity_ns: 1,
            ..lease_declaration(&names::lock_name(lock), config.lease)
        }
    }

    fn on_fault(&self, notice: &Notice) {
        self.cluster.on_fault(notice);
    }
}
