//! The `mysql-replicated` lock family: a source, a replica, and a controller that fails over.
//!
//! Sources: `replication-semisync` in the MySQL manual, and `semisync_source_plugin.cc`. A commit that waits for the
//! replica needs only its write to the relay log, which by default is not synced. Deviations: both servers sync each
//! commit, a promoted replica applies all that it has received, and a replica reconnects after 5 s. A shutdown
//! does not acknowledge the waiting commits, as `commitTrx` does, so a proof states that as a condition.

use std::rc::Rc;
use std::time::Duration;

use fencepost_checker::history::{self, LockId};
use fencepost_sim::{FaultEvent, Node, World};

use super::controller::{self, Timers};
use super::{FSYNC, ISOLATION, KEEPALIVE, LOCK_WAIT_TIMEOUT, MYSQL, WAIT_TIMEOUT, client, plan, timeout};
use crate::base::fault_targets::{FaultTargets, NodeCount, NodeInfo, PRIMARY, SERVERS};
use crate::base::setting::Setting;
use crate::client::lock::{Family, Service};
use crate::harness::advice::{Advice, Hazard};
use crate::harness::config::RunConfig;
use crate::harness::requests::{OWNER_SCOPE, REQUEST_TIMEOUT};
use crate::harness::run::run_with;
use crate::recording::recorder::Recorder;
use crate::resources::access::AnyAccess;
use crate::systems::postgres::engine::{Endpoint, Group, SynchronousCommit, Topology};
use crate::systems::postgres::{PostgresLock, ROW_LOCKED};

pub(super) const SEMI_SYNC: Setting = Setting::choice(
    "mysql_semi_sync",
    &["off", "after-sync", "after-commit", "strict"],
    "whether commits wait until the replica has logged them (semi-synchronous replication)",
)
.with_detail(
    "`rpl_semi_sync_source_wait_point`. With `after-commit`, other sessions see a commit while it waits. \
     `strict` is `after-sync` with a timeout that never ends in practice, and `sync_relay_log=1`. A real source that \
     is shut down acknowledges its waiting commits without the replica, which is not modelled.",
);
pub(super) const SEMI_SYNC_TIMEOUT: Setting = {
    let meaning = "time after which commits stop waiting for the replica, until it has caught up";
    let setting = Setting::duration("mysql_semi_sync_timeout", Duration::from_secs(10), meaning);
    Setting { allowed: (1_000_000, setting.allowed.1), ..setting }
}
.with_detail("`rpl_semi_sync_source_timeout`. The client gets no warning.");
pub(super) const FAILOVER_AFTER: Setting = timeout(
    "mysql_failover_after",
    10,
    "time for which the MySQL source is silent before the replica is promoted",
)
.with_detail("The default is an assumption: MySQL does not fail over by itself, and controllers differ.");
const REBUILD_AFTER: Setting = timeout(
    "mysql_rebuild_after",
    60,
    "time for which a demoted MySQL source stays read-only before it restarts as a replica",
)
.with_detail("Until then it keeps its sessions, and grants named locks. The default is an assumption.");

/// The modes of semi-synchronous replication that stop waiting after their timeout.
pub(super) const TIMED_MODES: &[&str] = &["after-sync", "after-commit"];

pub(crate) const ADVICE: &[Advice] = &[
    Advice::on(&SEMI_SYNC).safe(&[(Hazard::AsyncReplication, &["strict"])]).apply(&[(
        "strict",
        "turn on semi-synchronous replication (AFTER_SYNC, the largest timeout, sync_relay_log=1), and never shut \
         down a source whose replica is away",
    )]),
    Advice::on(&SEMI_SYNC_TIMEOUT).needs(&SEMI_SYNC, TIMED_MODES),
];

pub(super) const FAMILY: Family = Family {
    name: "mysql-replicated",
    fault_targets: &FaultTargets {
        nodes: &[
            NodeInfo {
                name: "mysql",
                count: NodeCount::Fixed(2),
                description: "a database server; mysql-1 is the initial primary (source)",
                has_disk: true,
            },
            NodeInfo {
                name: "controller",
                count: NodeCount::One,
                description: "the process that promotes the replica, as Orchestrator does",
                has_disk: false,
            },
        ],
        all: Some(SERVERS),
        roles: &[PRIMARY],
        points: &[ROW_LOCKED],
        events: &[],
    },
    settings: &[
        WAIT_TIMEOUT,
        LOCK_WAIT_TIMEOUT,
        KEEPALIVE,
        ISOLATION,
        FSYNC,
        SEMI_SYNC,
        SEMI_SYNC_TIMEOUT,
        FAILOVER_AFTER,
        REBUILD_AFTER,
        REQUEST_TIMEOUT,
        OWNER_SCOPE,
    ],
    profile: super::profile,
    run: run_with::<Replicated>,
};

#[derive(Debug)]
struct Replicated(Group);

impl Service for Replicated {
    type Client = PostgresLock;

    fn start(world: &mut World, recorder: &Rc<Recorder>, config: &RunConfig) -> Self {
        let (mut plan, semi_sync) = (plan(config), config.settings.choice(&SEMI_SYNC));
        plan.settings.synchronous_commit = SynchronousCommit::RemoteWrite;
        if semi_sync == "strict" {
            plan.settings.synchronous_commit = SynchronousCommit::On;
        } else {
            plan.settings.standby_timeout = config.settings.duration(&SEMI_SYNC_TIMEOUT);
        }
        plan.settings.is_visible_before_standby = semi_sync == "after-commit";
        let (hosts, waits_for_standby) = ([world.add_host(), world.add_host()], semi_sync != "off");
        let topology = Topology::Replicated { waits_for_standby };
        let group = Group::add(world, recorder, config, ("mysql", &hosts), &plan, topology);
        let [failover, rebuild] =
            [&FAILOVER_AFTER, &REBUILD_AFTER].map(|setting| config.settings.duration(setting));
        controller::add(
            world,
            [group.servers[0], group.servers[1]],
            Timers { failover, rebuild },
            waits_for_standby,
        );
        Replicated(group)
    }

    fn client(&self, node: &Node, lock: LockId, config: &RunConfig) -> PostgresLock {
        self.0.add_client(node.id());
        client(node, &Endpoint::new(&MYSQL, &self.0.servers), lock, config)
    }

    fn connect_to_data(&self, node: &Node, config: &RunConfig) -> Option<AnyAccess> {
        Some(Endpoint::new(&MYSQL, &self.0.servers).connect_to_data(node, config))
    }

    fn declaration(&self, lock: LockId, config: &RunConfig) -> history::Lock {
        plan(config).declaration(lock, config)
    }

    fn on_fault(&self, notice: &FaultEvent) {
        self.0.on_fault(notice);
    }
}
