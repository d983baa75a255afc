//! Observation of a world from outside its nodes.

use std::fmt;
use std::future::Future;
use std::rc::Rc;
use std::time::Duration;

use crate::clock::{nanos, signed};
use crate::core::Core;
use crate::engine::Activity;
use crate::ids::{HostId, NodeId};
use crate::node::{Node, Timer};
use crate::timers::Basis;

/// An observer's handle to true time and every node's clocks. It is immune to faults and does not modify
/// nodes.
///
/// Use it to record and orchestrate a run. The logic of a node must not depend on one.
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
    /// Returns the observer's handle to a node's world.
    pub fn of(node: &Node) -> Probe {
        Probe { core: node.core.clone() }
    }

    /// Returns the schedule index of the fault that an observer is being notified of. Returns `None` for a late effect,
    /// such as the exit that follows SIGTERM.
    pub fn acting_fault(&self) -> Option<usize> {
        self.core.acting_fault.get().map(|index| index as usize)
    }

    /// Returns the one value that all nodes of a world share, and creates it on first use. It must not refer to the world.
    ///
    /// # Panics
    /// Panics if that value has another type.
    pub fn shared<T: Default + 'static>(&self) -> Rc<T> {
        let value = self.core.shared.get_or_init(|| Rc::new(T::default()));
        value.clone().downcast().expect("a world shares one value")
    }

    /// Returns true time, in nanoseconds since the start of the run.
    pub fn now_ns(&self) -> u64 {
        self.core.agenda.now_ns()
    }

    /// Reads a node's wall clock, in nanoseconds since the Unix epoch.
    pub fn wall_ns(&self, node: NodeId) -> i64 {
        let hosts = self.core.hosts.borrow();
        hosts.clocks(node).wall.get().read(self.now_ns())
    }

    /// Converts a past or future reading of a node's monotonic clock to true time. A future one assumes the
    /// clock's current rate.
    pub fn true_ns_of_monotonic(&self, node: NodeId, monotonic_ns: u64) -> u64 {
        let hosts = self.core.hosts.borrow();
        hosts.clocks(node).time_of_monotonic(signed(monotonic_ns))
    }

    /// Converts a reading of a node's wall clock to true time, assuming the clock's current rate and no further step.
    pub fn true_ns_of_wall(&self, node: NodeId, wall_ns: i64) -> u64 {
        let hosts = self.core.hosts.borrow();
        hosts.clocks(node).wall.get().time_of(wall_ns)
    }

    /// Returns the ID of the named node, or `None` if there is no such node.
    pub fn node_id(&self, name: &str) -> Option<NodeId> {
        self.core.hosts.borrow().node_id(name)
    }

    /// Returns the names of all nodes on `host`.
    pub fn names_on(&self, host: HostId) -> Vec<String> {
        let hosts = self.core.hosts.borrow();
        hosts.nodes_of(host).into_iter().map(|node| hosts.name(node).to_owned()).collect()
    }

    /// Returns the name of `node`.
    pub fn name(&self, node: NodeId) -> String {
        self.core.hosts.borrow().name(node).to_owned()
    }

    /// Waits until a node's wall clock reads at least `wall_ns`, whether or not its process is running.
    pub async fn wall_reaches(&self, node: NodeId, wall_ns: i64) {
        Timer::at_reading(&self.core, Basis::Wall(node), Activity::Foreground, wall_ns).await;
    }

    /// Sleeps for `duration` of true time.
    pub async fn sleep(&self, duration: Duration) {
        let target = self.now_ns().saturating_add(nanos(duration));
        Timer::at_reading(&self.core, Basis::True, Activity::Foreground, signed(target)).await;
    }

    /// Spawns a task that belongs to no node and is unaffected by faults.
    pub fn spawn(&self, task: impl Future<Output = ()> + 'static) {
        self.core.agenda.engine.spawn(Box::pin(task));
    }

    /// Stops the run once all ready tasks have been polled.
    pub fn stop(&self) {
        self.core.stop.set(true);
    }
}
