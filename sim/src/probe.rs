//! Who watches a world from outside.

use std::fmt;
use std::future::Future;
use std::rc::Rc;
use std::time::Duration;

use crate::clock::{nanos, signed};
use crate::core::Core;
use crate::engine::Activity;
use crate::ids::{HostId, NodeId};
use crate::node::Timer;
use crate::timers::Basis;

/// Sees true time and every clock, is never stopped, and changes nothing: for recording and for starting
/// what a run needs. Node code must not have one.
#[derive(Clone)]
pub struct Probe {
    pub(crate) core: Rc<Core>,
}

impl fmt::Debug for Probe {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Probe(at {} ns)", self.now_ns())
    }
}

impl Probe {
    /// True time, in nanoseconds since the start of the run.
    pub fn now_ns(&self) -> u64 {
        self.core.agenda.now_ns()
    }

    /// What a node's wall clock shows, in nanoseconds since 1970.
    pub fn wall_ns(&self, node: NodeId) -> i64 {
        let hosts = self.core.hosts.borrow();
        hosts.wall(hosts.host_of(node)).read(self.now_ns())
    }

    /// When a node's monotonic clock shows `monotonic_ns`, in true time, at its present rate: in the past or
    /// in the future.
    pub fn true_ns_of_monotonic(&self, node: NodeId, monotonic_ns: u64) -> u64 {
        let hosts = self.core.hosts.borrow();
        hosts.monotonic(hosts.host_of(node)).time_of(signed(monotonic_ns))
    }

    /// The node of this name.
    pub fn node_id(&self, name: &str) -> Option<NodeId> {
        self.core.hosts.borrow().node_id(name)
    }

    /// The names of all nodes of a host.
    pub fn names_on(&self, host: HostId) -> Vec<String> {
        let hosts = self.core.hosts.borrow();
        hosts.nodes_of(host).into_iter().map(|node| hosts.name(node).to_owned()).collect()
    }

    /// The name of a node.
    pub fn name(&self, node: NodeId) -> String {
        self.core.hosts.borrow().name(node).to_owned()
    }

    /// Ends when a node's wall clock shows `wall_ns` or more, whether its process runs or not.
    pub async fn wall_reaches(&self, node: NodeId, wall_ns: i64) {
        Timer::at_reading(&self.core, Basis::Wall(node), Activity::Foreground, wall_ns).await;
    }

    /// Ends when `duration` of true time has passed.
    pub async fn sleep(&self, duration: Duration) {
        let target = self.now_ns().saturating_add(nanos(duration));
        Timer::at_reading(&self.core, Basis::True, Activity::Foreground, signed(target)).await;
    }

    /// Runs a task that belongs to no node: no fault reaches it.
    pub fn spawn(&self, task: impl Future<Output = ()> + 'static) {
        self.core.agenda.engine.spawn(Box::pin(task));
    }

    /// Ends the run once everything that is ready now has run.
    pub fn stop(&self) {
        self.core.stop.set(true);
    }
}
