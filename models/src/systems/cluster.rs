//! Servers that keep one state together, put into a world: what etcd, ZooKeeper, Consul, Chubby and Kubernetes have in
//! common.

mod agreed;
pub(super) mod lock_delay;
pub(super) mod registry;

use std::ops::RangeInclusive;
use std::rc::Rc;
use std::time::Duration;

use fencepost_sim::{Node, NodeId, Notice, World};

use crate::base::aims::{Aims, NodeInfo, Point, SERVERS};
use crate::consensus::raft::Rules;
use crate::consensus::server::{self, Serves};
use crate::consensus::{ELECTED, Group, LEADER, Member};
use crate::harness::config::RunConfig;
use crate::recording::recorder::Recorder;
use registry::{Deeds, Registry};

/// The point that every request passes.
pub(crate) const REQUEST: Point = Point {
    name: "request",
    meaning: "in a server of the lock, before it does anything for a request",
    by: "server",
};

/// What a fault can aim at in such a group.
pub(crate) const fn aims(nodes: &'static [NodeInfo]) -> Aims {
    Aims { nodes, all: Some(SERVERS), roles: &[LEADER], points: &[REQUEST], events: &[ELECTED] }
}

/// Default restart delay. `RestartSec` of a systemd unit is 100 ms; a container takes about a second.
const RESTART: Duration = Duration::from_secs(1);

/// What a group of servers is like.
#[derive(Clone, Debug)]
pub(crate) struct Plan {
    /// What their names begin with.
    pub(crate) name: &'static str,
    /// How many there are.
    pub(crate) servers: u64,
    /// The name under which clients find them.
    pub(crate) service: &'static str,
    pub(crate) aims: &'static Aims,
    pub(crate) rules: Rules,
    /// How long their disks take to make something durable.
    pub(crate) fsync: RangeInclusive<Duration>,
    /// After how long a server is started again that has ended itself.
    pub(crate) restart: Duration,
}

impl Plan {
    /// Creates the plan of a cluster whose servers are named after the first node of `aims`.
    pub(crate) fn new(
        service: &'static str,
        aims: &'static Aims,
        rules: Rules,
        servers: u64,
        fsync: RangeInclusive<Duration>,
    ) -> Self {
        Plan { name: aims.nodes[0].name, servers, service, aims, rules, fsync, restart: RESTART }
    }
}

/// The servers, and the records of what they grant.
#[derive(Debug)]
pub(crate) struct Cluster {
    pub(crate) servers: Vec<NodeId>,
    registry: Rc<Registry>,
}

impl Cluster {
    /// Adds the servers to the world. `begin` makes what one of them offers, each time that its process starts.
    pub(crate) fn found<S: Serves>(
        world: &mut World,
        recorder: &Rc<Recorder>,
        config: &RunConfig,
        plan: &Plan,
        begin: impl Fn(&Node, &Rc<Member<S::State>>, &Rc<Registry>) -> Rc<S> + Clone + 'static,
    ) -> Self
    where
        S::State: Deeds,
    {
        let names: Vec<String> = (1..=plan.servers).map(|number| format!("{}-{number}", plan.name)).collect();
        let can_trust = config.trusts_disks() && plan.rules.flaw.is_none();
        let group = Group::new(recorder.probe(), names.clone(), plan.rules, can_trust);
        let registry = Registry::new(recorder);
        let add = |name: &String| {
            let (plan, group, registry, begin) =
                (plan.clone(), group.clone(), registry.clone(), begin.clone());
            world.add_node(name, move |node| {
                plan.aims.join(&node);
                let (of_server, registry, begin) = (node.clone(), registry.clone(), begin.clone());
                let begin = move |member: &_| begin(&of_server, member, &registry);
                server::run(node, group.clone(), plan.service, plan.restart, begin)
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

    /// A fault began or ended.
    pub(crate) fn on_fault(&self, notice: &Notice) {
        self.registry.on_fault(notice);
    }
}
