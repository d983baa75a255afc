//! The `mysql-galera` lock family: three writable servers, each with its own named locks.
//!
//! Galera replicates committed rows but not `GET_LOCK`, and that is all that this family models. It has no write-set
//! replication, certification or quorum, so its locks protect only data outside the database.

use std::rc::Rc;

use fencepost_checker::history::{self, LockId};
use fencepost_sim::{FaultEvent, Node, World};

use super::{KEEPALIVE, MYSQL, WAIT_TIMEOUT, client, plan};
use crate::base::fault_targets::{FaultTargets, NodeCount, NodeInfo, SERVERS};
use crate::client::lock::{Family, Service};
use crate::harness::config::RunConfig;
use crate::harness::run::run_with;
use crate::recording::recorder::Recorder;
use crate::systems::postgres::PostgresLock;
use crate::systems::postgres::engine::{Endpoint, Group, Topology};

const SERVER_COUNT: u32 = 3;

/// The lock whose clients all prefer the same server.
pub(super) const ONE_NODE: &str = "mysql-galera-one-node";

pub(super) const FAMILY: Family = Family {
    name: "mysql-galera",
    fault_targets: &FaultTargets {
        all: Some(SERVERS),
        ..FaultTargets::server(&[NodeInfo {
            name: "mysql",
            count: NodeCount::Fixed(SERVER_COUNT),
            description: "a writable database server with its own named locks",
            has_disk: true,
        }])
    },
    settings: &[WAIT_TIMEOUT, KEEPALIVE],
    profile: super::profile,
    run: run_with::<Galera>,
};

#[derive(Debug)]
struct Galera(Group);

impl Service for Galera {
    type Client = PostgresLock;

    fn start(world: &mut World, recorder: &Rc<Recorder>, config: &RunConfig) -> Self {
        let hosts = Vec::from_iter((0..SERVER_COUNT).map(|_| world.add_host()));
        Galera(Group::add(world, recorder, config, ("mysql", &hosts), &plan(config), Topology::Independent))
    }

    fn client(&self, node: &Node, lock: LockId, config: &RunConfig) -> PostgresLock {
        self.0.add_client(node.id());
        let endpoint = Endpoint::new(&MYSQL, &self.0.servers);
        client(node, &if config.lock.name == ONE_NODE { endpoint.in_order() } else { endpoint }, lock, config)
    }

    fn declaration(&self, lock: LockId, config: &RunConfig) -> history::Lock {
        plan(config).declaration(lock, config)
    }

    fn on_fault(&self, notice: &FaultEvent) {
        self.0.on_fault(notice);
    }
}
