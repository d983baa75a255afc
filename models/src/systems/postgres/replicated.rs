//! The `postgres-patroni` lock family: a primary and a standby, with failover by Patroni.
//!
//! `member.rs` wraps the server of `postgres.rs`, and `replication.rs` streams the WAL. Clients know both
//! servers and connect to one that accepts writes.

use std::cell::Cell;
use std::rc::Rc;
use std::time::Duration;

use fencepost_checker::history::{self, LockId};
use fencepost_sim::{FaultEvent, HostId, Node, NodeId, World};

use super::client::PostgresLock;
use super::dialect::POSTGRES;
use super::engine::{Group, Topology};
use super::link::Endpoint;
use super::patroni::{self, Config, Deployment, Keys, Patroni, Synchronous};
use super::{COMMIT, FSYNC, IDLE, KEEPALIVE, ROW_LOCKED, USER_TIMEOUT, plan};
use crate::base::fault_targets::{ALL_NODES, FaultTargets, NodeCount, NodeInfo, PRIMARY, SERVERS};
use crate::base::setting::Setting;
use crate::client::lock::{Family, Service};
use crate::harness::advice::{ANY, Advice, Hazard};
use crate::harness::config::RunConfig;
use crate::harness::requests::{OWNER_SCOPE, REQUEST_TIMEOUT};
use crate::harness::run::run_with;
use crate::recording::recorder::Recorder;
use crate::resources::access::AnyAccess;

const SERVER_COUNT: u32 = 2;

const TTL: Setting = Setting::duration(
    "patroni_ttl",
    Duration::from_secs(30),
    "TTL of Patroni's leader key; a standby can be promoted once it expires",
)
.with_detail("`ttl`. Patroni raises it to at least 20 s, and shortens `loop_wait` (10 s) below 30 s.");
pub(super) const START_TIMEOUT: Setting = Setting::duration(
    "patroni_primary_start_timeout",
    Duration::from_secs(300),
    "time that Patroni waits for a crashed primary to start again before it fails over",
)
.with_detail("`primary_start_timeout`. It does not apply if the whole host fails.");
pub(super) const SYNCHRONOUS: Setting = Setting::choice(
    "patroni_synchronous_mode",
    &["off", "on", "strict"],
    "whether commits wait for the standby (synchronous replication)",
)
.with_detail(
    "`on`: only while a standby is connected. `strict`: commits block without one. In both, a real commit \
     that is cancelled while it waits succeeds without the standby, which is not modelled.",
);
pub(super) const WATCHDOG: Setting = Setting::choice(
    "patroni_watchdog",
    &["off", "on"],
    "whether a watchdog resets a host whose Patroni fails to renew the leader key in time",
);

pub(crate) const ADVICE: &[Advice] = &[
    Advice::on(&SYNCHRONOUS)
        .safe(&[(Hazard::AsyncReplication, &["on", "strict"]), (Hazard::LonePrimary, &["strict"])])
        .apply(&[
            ("on", "turn on synchronous_mode in Patroni, and never trust a cancelled commit"),
            ("strict", "turn on synchronous_mode_strict in Patroni, and never trust a cancelled commit"),
        ]),
    Advice::on(&START_TIMEOUT).apply(&[(ANY, "set primary_start_timeout to {} in Patroni")]),
    Advice::on(&WATCHDOG).safe(&[(Hazard::SplitBrain, &["on"])]),
];

pub(super) const FAMILY: Family = Family {
    name: "postgres-patroni",
    fault_targets: &FAULT_TARGETS,
    settings: &[
        IDLE,
        KEEPALIVE,
        USER_TIMEOUT,
        FSYNC,
        COMMIT,
        TTL,
        SYNCHRONOUS,
        WATCHDOG,
        REQUEST_TIMEOUT,
        OWNER_SCOPE,
        START_TIMEOUT,
    ],
    profile: super::profile,
    run: run_with::<PostgresPatroni>,
};

/// The fault targets of a Patroni cluster.
pub(super) const FAULT_TARGETS: FaultTargets = FaultTargets {
    nodes: &[
        NodeInfo {
            name: "postgres",
            count: NodeCount::Fixed(SERVER_COUNT),
            description: "a database server; postgres-1 is the initial primary",
            has_disk: true,
        },
        NodeInfo {
            name: "patroni",
            count: NodeCount::Fixed(SERVER_COUNT),
            description: "the failover controller of a database server, on the same host",
            has_disk: false,
        },
        NodeInfo {
            name: "watchdog",
            count: NodeCount::Fixed(SERVER_COUNT),
            description: "the watchdog of a database host, if `patroni_watchdog` is on",
            has_disk: false,
        },
        NodeInfo {
            name: "store",
            count: NodeCount::One,
            description: "the store that holds Patroni's leader key",
            has_disk: false,
        },
    ],
    all: Some(SERVERS),
    roles: &[PRIMARY],
    points: &[ROW_LOCKED],
    events: &[],
};

/// A PostgreSQL cluster managed by Patroni.
#[derive(Debug)]
pub(crate) struct PostgresPatroni {
    group: Group,
}

impl Service for PostgresPatroni {
    type Client = PostgresLock;

    fn start(world: &mut World, recorder: &Rc<Recorder>, config: &RunConfig) -> Self {
        let hosts: Vec<HostId> = (0..SERVER_COUNT).map(|_| world.add_host()).collect();
        // A run begins with a cluster that Patroni has already configured.
        let topology =
            Topology::Replicated { waits_for_standby: config.settings.choice(&SYNCHRONOUS) != "off" };
        let group = Group::add(world, recorder, config, ("postgres", &hosts), &plan(config), topology);
        add_controllers(world, &hosts, &group.servers, config);
        PostgresPatroni { group }
    }

    fn client(&self, node: &Node, lock: LockId, config: &RunConfig) -> PostgresLock {
        self.group.add_client(node.id());
        PostgresLock::new(node, &self.group.servers, lock, config)
    }

    fn connect_to_data(&self, node: &Node, config: &RunConfig) -> Option<AnyAccess> {
        Some(Endpoint::new(&POSTGRES, &self.group.servers).connect_to_data(node, config))
    }

    fn declaration(&self, lock: LockId, config: &RunConfig) -> history::Lock {
        plan(config).declaration(lock, config)
    }

    fn on_fault(&self, notice: &FaultEvent) {
        self.group.on_fault(notice);
    }
}

/// Adds the store, and a Patroni process and optional watchdog on each database host.
fn add_controllers(world: &mut World, hosts: &[HostId], servers: &[NodeId], config: &RunConfig) {
    let synchronous = match config.settings.choice(&SYNCHRONOUS) {
        "on" => Synchronous::On,
        "strict" => Synchronous::Strict,
        _ => Synchronous::Off,
    };
    let patroni_config =
        Config::new(config.settings.duration(&TTL), config.settings.duration(&START_TIMEOUT), synchronous);
    let keys = Rc::new(Keys::led_by(servers[0], patroni_config.ttl));
    let store = world.add_node("store", move |node| patroni::serve_store(node, keys.clone()));
    for ((&host, &server), number) in hosts.iter().zip(servers).zip(1..) {
        // Patroni arms the watchdog before it promotes, so the first primary starts with it armed. A reboot disarms it.
        let armed = Cell::new((server == servers[0]).then(|| patroni_config.watchdog_timeout()));
        let guard = move |node| patroni::guard(node, armed.take());
        let watchdog = (config.settings.choice(&WATCHDOG) == "on")
            .then(|| world.add_node_on(host, &format!("watchdog-{number}"), guard));
        world.add_node_on(host, &format!("patroni-{number}"), move |node| {
            node.enter_role(ALL_NODES.name);
            let names = (1..=SERVER_COUNT).map(|other| format!("patroni-{other}"));
            let others = names.filter(|name| *name != node.name()).map(|name| node.lookup(&name)).collect();
            Patroni::run(node, patroni_config, Deployment { server, others, store, watchdog })
        });
    }
}
