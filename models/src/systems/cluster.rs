//! Consensus cluster setup shared by etcd, ZooKeeper, Consul, Chubby and Kubernetes.

pub(crate) mod heartbeats;
pub(crate) mod lock_delay;
pub(crate) mod registry;
mod tenures;

use std::ops::RangeInclusive;
use std::rc::Rc;
use std::time::Duration;

use fencepost_sim::{FaultEvent, Node, NodeId, World};

use crate::base::fault_targets::{FaultTargets, NodeInfo, Point, SERVERS};
use crate::consensus::raft::Config;
use crate::consensus::server::{self, RequestHandler};
use crate::consensus::{DiskWait, ELECTED, Group, LEADER, Member};
use crate::harness::config::RunConfig;
use crate::recording::recorder::Recorder;
use registry::{LockState, Registry};

/// The fault injection point that every request passes.
pub(crate) const REQUEST: Point =
    Point { name: "request", description: "in a lock server, before it handles a request", role: "server" };

/// Returns the fault targets of a cluster of `nodes`.
pub(crate) const fn fault_targets(nodes: &'static [NodeInfo]) -> FaultTargets {
    FaultTargets { nodes, all: Some(SERVERS), roles: &[LEADER], points: &[REQUEST], events: &[ELECTED] }
}

/// Default restart delay. `RestartSec` of a systemd unit is 100 ms; a container takes about a second.
const RESTART: Duration = Duration::from_secs(1);

#[derive(Clone, Debug)]
pub(crate) struct ClusterConfig {
    /// Prefix of the node names.
    pub(crate) name: &'static str,
    /// Number of servers.
    pub(crate) servers: u64,
    /// The service name that clients connect to.
    pub(crate) service: &'static str,
    pub(crate) targets: &'static FaultTargets,
    pub(crate) rules: Config,
    pub(crate) disk_wait: DiskWait,
    /// Range of fsync latencies.
    pub(crate) fsync: RangeInclusive<Duration>,
    /// Delay before a server restarts after exiting on a disk error.
    pub(crate) restart: Duration,
}

impl ClusterConfig {
    /// Configures a cluster whose servers are named after the first node of `targets`.
    pub(crate) fn new(
        service: &'static str,
        targets: &'static FaultTargets,
        rules: Config,
        servers: u64,
        fsync: RangeInclusive<Duration>,
    ) -> Self {
        let (name, disk_wait) = (targets.nodes[0].name, DiskWait::Everything);
        ClusterConfig { name, servers, service, targets, rules, disk_wait, fsync, restart: RESTART }
    }
}

/// The servers of a cluster and the recorder of their grants.
#[derive(Debug)]
pub(crate) struct Cluster {
    pub(crate) servers: Vec<NodeId>,
    registry: Rc<Registry>,
}

impl Cluster {
    /// Adds the servers to `world`. Each server calls `new_handler` whenever its process starts.
    pub(crate) fn start<S: RequestHandler>(
        world: &mut World,
        recorder: &Rc<Recorder>,
        config: &RunConfig,
        plan: &ClusterConfig,
        new_handler: impl Fn(&Node, &Rc<Member<S::State>>, &Rc<Registry>) -> Rc<S> + Clone + 'static,
    ) -> Self
    where
        S::State: LockState,
    {
        let names: Vec<String> = (1..=plan.servers).map(|number| format!("{}-{number}", plan.name)).collect();
        let can_trust = config.trusts_disks() && plan.rules.flaw.is_none();
        let group =
            Group::with_disk_wait(recorder.probe(), names.clone(), plan.rules, can_trust, plan.disk_wait);
        // A leader steps down, and the first election fails.
        recorder.lull.stop_heartbeats_after(
            plan.rules.tick * 3 * (plan.rules.election_tick + plan.rules.election_jitter),
        );
        let registry = Registry::new(recorder);
        let add = |name: &String| {
            let (plan, group, registry, new_handler) =
                (plan.clone(), group.clone(), registry.clone(), new_handler.clone());
            world.add_node(name, move |node| {
                plan.targets.join(&node);
                let (server_node, registry, new_handler) =
                    (node.clone(), registry.clone(), new_handler.clone());
                let new_handler = move |member: &_| {
                    registry::expose(&server_node, member);
                    new_handler(&server_node, member, &registry)
                };
                server::run(node, group.clone(), plan.service, plan.restart, new_handler)
            })
        };
        let servers: Vec<NodeId> = names.iter().map(add).collect();
        for &server in &servers {
            Group::<S::State>::set_up(world, server);
            world.set_fsync(server, plan.fsync.clone());
        }
        registry.watch(&group, &servers);
        Cluster { servers, registry }
    }

    /// Registers a client on `node` and returns the servers that it can connect to.
    pub(crate) fn add_client(&self, node: &Node) -> &[NodeId] {
        self.registry.add_client(node.id());
        &self.servers
    }

    /// Records the start or end of a fault.
    pub(crate) fn on_fault(&self, notice: &FaultEvent) {
        self.registry.on_fault(notice);
    }
}
