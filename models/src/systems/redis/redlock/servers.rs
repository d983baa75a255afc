//! The Redlock service: a configurable number of independent Redis servers.

use std::rc::Rc;
use std::time::Duration;

use fencepost_checker::history::{self, LockId, TokenOrigin};
use fencepost_sim::{FaultEvent, Node, World};

use super::Redlock;
use crate::base::fault_targets::{FaultTargets, NodeCount, NodeInfo, PRIMARY, Point, SERVERS};
use crate::base::setting::{Setting, settings};
use crate::client::lock::{Family, Service};
use crate::harness::advice::{ANY, Advice};
use crate::harness::config::RunConfig;
use crate::harness::requests::{REQUEST_TIMEOUT, RESENDS};
use crate::harness::run::run_with;
use crate::recording::availability::Availability;
use crate::recording::recorder::Recorder;
use crate::recording::tenures::Tenures;
use crate::resources::access::AnyAccess;
use crate::systems::redis::ledger_store::LedgerStore;
use crate::systems::redis::persistence::{FSYNC, LOADING, PERSISTENCE};
use crate::systems::redis::primary::PrimaryLocator;
use crate::systems::redis::records::Records;
use crate::systems::redis::server::Server;
use crate::systems::redis::{COMMAND, declaration};

pub(super) const FAMILY: Family = Family {
    name: "redlock",
    fault_targets: &FaultTargets {
        nodes: &[NodeInfo {
            name: "redis",
            count: NodeCount::Fixed(5),
            description: "an independent lock server",
            has_disk: true,
        }],
        all: Some(SERVERS),
        roles: &[PRIMARY],
        points: &[
            COMMAND,
            Point {
                name: "second-look",
                description: "after a Redlock client collects the responses, before it rereads its clock",
                role: "waiter",
            },
        ],
        events: &[],
    },
    settings: settings![
        &[COUNT, NODE_TIMEOUT, PERSISTENCE, FSYNC, LOADING],
        crate::systems::redis::memory::SETTINGS,
        &[REQUEST_TIMEOUT, RESENDS]
    ],
    profile: crate::systems::redis::profile::redlock,
    run: run_with::<Servers>,
};

const COUNT: Setting = Setting::count("redlock_servers", 5, (1, 5), "number of Redlock servers");

pub(in crate::systems::redis) const NODE_TIMEOUT: Setting = Setting::duration(
    "redlock_timeout",
    Duration::from_millis(50),
    "per-server timeout of a Redlock client",
)
.with_detail(
    "Should be much shorter than the lease. For redsync it limits connection attempts and resends, but not the \
     wait for a response.",
);

pub(in crate::systems::redis) const ADVICE: &[Advice] =
    &[Advice::on(&NODE_TIMEOUT).apply(&[(ANY, "have the client wait at most {} for each server")]).except(
        "clients that use request_timeout for each server, such as redlock-py",
        super::lacks_node_timeout,
    )];

/// N independent Redis servers.
#[derive(Debug)]
pub(crate) struct Servers {
    servers: Vec<Rc<Records>>,
    access: Availability,
}

impl Service for Servers {
    type Client = Redlock;

    fn start(world: &mut World, recorder: &Rc<Recorder>, config: &RunConfig) -> Self {
        let count = config.settings.count(&COUNT) as usize;
        let tenures = Tenures::of_majority(count, recorder);
        // The servers are independent, so only the first holds any data.
        let mut ledger = LedgerStore::new(recorder, config);
        let add =
            |n| Server::add(world, &format!("redis-{n}"), Records::new(&tenures, ledger.take()), config);
        let servers: Vec<_> = (1..=count).map(add).collect();
        let access =
            Availability::to_majority(recorder, LockId(0), servers.iter().map(|server| server.server()));
        Servers { servers, access }
    }

    fn client(&self, node: &Node, lock: LockId, config: &RunConfig) -> Redlock {
        self.access.add_client(node.id());
        let servers: Vec<_> = self.servers.iter().map(|server| server.server()).collect();
        Redlock::new(node, &servers, lock, config)
    }

    fn connect_to_data(&self, node: &Node, config: &RunConfig) -> Option<AnyAccess> {
        Some(PrimaryLocator::At(self.servers[0].server()).connect_to_data(node, config))
    }

    fn declaration(&self, lock: LockId, config: &RunConfig) -> history::Lock {
        declaration(lock, config, TokenOrigin::None)
    }

    fn on_fault(&self, notice: &FaultEvent) {
        self.servers.iter().for_each(|server| server.on_fault(notice));
        self.access.on_fault(notice);
    }
}
