//! The parts that all Redis deployments with replicas share. They differ in how a primary is replaced and found.

use std::rc::Rc;

use fencepost_checker::history::{self, LockId};
use fencepost_sim::{FaultEvent, Node, NodeId, World};

use super::client::{RedisLock, variants};
use super::ledger_store::LedgerStore;
use super::persistence::Persistence;
use super::primary::PrimaryLocator;
use super::records::Records;
use super::{AnyRedisLock, COMMAND, declaration};
use crate::base::fault_targets::Point;
use crate::base::setting::Setting;
use crate::client::lock::Service;
use crate::harness::advice::{ANY, Advice, Hazard};
use crate::harness::config::RunConfig;
use crate::recording::authority::Authority;
use crate::recording::recorder::Recorder;
use crate::recording::tenures::Tenures;
use crate::resources::access::AnyAccess;

pub(super) const REPLICAS: Setting = Setting::count(
    "redis_replicas",
    1,
    (1, 2),
    "number of replicas of the Redis primary that stores the lock",
);

pub(super) const ADVICE: &[Advice] = &[Advice::on(&REPLICAS)
    .safe(&[(Hazard::LastReplica, &["2"])])
    .apply(&[(ANY, "give the Redis primary {} replicas")])];

/// The work points of a server with replicas.
pub(super) const POINTS: &[Point] = &[
    COMMAND,
    Point {
        name: "stream",
        description: "in the primary, after it responds to clients, before it replicates the changes",
        role: "primary",
    },
];

/// The recorders that the servers of a deployment share.
pub(super) struct Recorders {
    pub(super) tenures: Rc<Tenures>,
    ledger: Option<Rc<LedgerStore>>,
}

/// Adds a server whose grants count while `authority` takes it for a primary. `start` runs each of its processes.
pub(super) fn add_server<F: Future<Output = ()> + 'static>(
    world: &mut World,
    name: &str,
    recorders: &Recorders,
    authority: &Authority,
    config: &RunConfig,
    start: impl Fn(Node, Rc<Records>) -> F + 'static,
) -> NodeId {
    let records = Rc::new(Records::new(&recorders.tenures, recorders.ledger.clone()));
    let of_process = records.clone();
    let server = world.add_node(name, move |node| start(node, of_process.clone()));
    records.set_server(server);
    records.flushes.listen(world, server, config);
    Persistence::set_up(world, server, &config.settings);
    authority.add_server(server, &records);
    server
}

/// The servers of a deployment.
pub(super) trait Topology: 'static {
    /// Adds the servers to the world and to `authority`.
    fn start(world: &mut World, recorders: &Recorders, authority: &Rc<Authority>, config: &RunConfig)
    -> Self;

    /// Returns the way in which a client finds the primary.
    fn locator(&self, node: &Node, config: &RunConfig) -> PrimaryLocator;

    /// Creates the documented client, configured for these servers.
    fn client(&self, node: &Node, lock: LockId, config: &RunConfig) -> RedisLock;

    /// Reacts to a fault that the deployment learns of directly.
    fn on_fault(&self, _notice: &FaultEvent) {}
}

/// A deployment on which every Redis client runs.
#[derive(Debug)]
pub(super) struct Group<T> {
    authority: Rc<Authority>,
    topology: T,
}

impl<T: Topology> Group<T> {
    pub(super) fn documented_client(&self, node: &Node, lock: LockId, config: &RunConfig) -> RedisLock {
        self.authority.add_client(node.id());
        self.topology.client(node, lock, config)
    }
}

impl<T: Topology> Service for Group<T> {
    type Client = AnyRedisLock;

    fn start(world: &mut World, recorder: &Rc<Recorder>, config: &RunConfig) -> Self {
        let tenures = Tenures::new(recorder);
        let authority = Rc::new(Authority::new(recorder, &tenures));
        let recorders = Recorders { tenures, ledger: LedgerStore::new(recorder, config) };
        let topology = T::start(world, &recorders, &authority, config);
        Group { authority, topology }
    }

    fn client(&self, node: &Node, lock: LockId, config: &RunConfig) -> AnyRedisLock {
        AnyRedisLock::new(self.documented_client(node, lock, config), config)
    }

    fn connect_to_data(&self, node: &Node, config: &RunConfig) -> Option<AnyAccess> {
        Some(self.topology.locator(node, config).connect_to_data(node, config))
    }

    fn declaration(&self, lock: LockId, config: &RunConfig) -> history::Lock {
        declaration(lock, config, variants::token_origin(config.lock))
    }

    fn on_fault(&self, notice: &FaultEvent) {
        self.topology.on_fault(notice);
        self.authority.on_fault(notice);
    }
}
