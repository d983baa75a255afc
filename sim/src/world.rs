//! The API for building and running a simulation.

use std::cell::{Cell, RefCell};
use std::fmt;
use std::future::Future;
use std::ops::RangeInclusive;
use std::rc::Rc;
use std::time::Duration;

use crate::agenda::Agenda;
use crate::clock::nanos;
use crate::core::Core;
use crate::engine::{EngineKind, RunEnd};
use crate::fault::Fault;
use crate::hosts::Gain;
use crate::ids::{HostId, NodeId};
use crate::nemesis::FaultEvent;
use crate::net::Latency;
use crate::node::Node;
use crate::probe::Probe;
use crate::trace::Trace;

/// A simulation of hosts and their nodes, clocks, network, disks and faults.
///
/// A world runs on one thread, and its behaviour depends only on its seed and configuration.
pub struct World {
    pub(crate) core: Rc<Core>,
}

impl fmt::Debug for World {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "World(seed {}, at {} ns)", self.core.seeds.seed(), self.core.agenda.now_ns())
    }
}

/// Configuration.
impl World {
    /// Creates an empty world on the native engine.
    pub fn new(seed: u64) -> Self {
        World::on(EngineKind::Native, seed)
    }

    /// Creates an empty world on the given engine.
    pub fn on(engine: EngineKind, seed: u64) -> Self {
        World { core: Rc::new(Core::new(engine, seed)) }
    }

    /// Adds a node on a new host. `boot` creates its main task at the start of the run and after each
    /// restart.
    pub fn add_node<F>(&mut self, name: &str, boot: impl Fn(Node) -> F + 'static) -> NodeId
    where
        F: Future<Output = ()> + 'static,
    {
        let host = self.add_host();
        self.add_node_on(host, name, boot)
    }

    /// Adds a host with no nodes.
    pub fn add_host(&mut self) -> HostId {
        self.core.net(|net, _| net.add_host());
        self.core.hosts.borrow_mut().add_host()
    }

    /// Adds a node to an existing host. Nodes on a host share its power, clocks, disk and links.
    pub fn add_node_on<F>(&mut self, host: HostId, name: &str, boot: impl Fn(Node) -> F + 'static) -> NodeId
    where
        F: Future<Output = ()> + 'static,
    {
        let id = self.core.hosts.borrow_mut().add_process(host, name, &self.core.seeds);
        self.core.net(|net, _| net.add_process(host));
        self.core.add_boot(Rc::new(move |core, incarnation| {
            let task = Box::pin(boot(Node::new(core, id, incarnation)));
            core.spawn(id, incarnation, task);
        }));
        id
    }

    /// Sets the default latency of links between hosts.
    pub fn set_latency(&mut self, latency: Latency) {
        self.core.net(|net, _| net.set_latency(&latency));
    }

    /// Overrides the latency of the directed link between the hosts of two nodes.
    pub fn set_link_latency(&mut self, from: NodeId, to: NodeId, latency: Latency) {
        let (from, to) = (self.host_of(from), self.host_of(to));
        self.core.net(|net, _| net.set_link_latency(from, to, &latency));
    }

    /// Sets the `fsync` latency of a node's host.
    pub fn set_fsync(&mut self, node: NodeId, latency: RangeInclusive<Duration>) {
        let (host, latency_ns) = (self.host_of(node), nanos(*latency.start())..=nanos(*latency.end()));
        self.core.disks(|disks, _| disks.of(host).set_fsync(latency_ns));
    }

    /// Sets the disk capacity of a node's host.
    pub fn set_disk_capacity(&mut self, node: NodeId, bytes: u64) {
        let host = self.host_of(node);
        self.core.disks(|disks, _| disks.of(host).set_capacity(bytes));
    }

    /// Writes a file to the disk of a node's host and makes the disk's contents durable immediately.
    ///
    /// # Panics
    /// Panics if the file does not fit.
    pub fn put_file(&mut self, node: NodeId, name: &str, content: Vec<u8>) {
        let host = self.host_of(node);
        self.core.disks(|disks, agenda| {
            let drive = disks.of(host);
            drive.write(agenda, name, content).expect("initial files must fit on the disk");
            drive.settle();
        });
    }

    /// Erases the disk of a node's host. Call it between calls to [`run`](World::run) to model a replacement
    /// machine with the same name.
    pub fn empty_disk(&mut self, node: NodeId) {
        let host = self.host_of(node);
        self.core.disks(|disks, _| disks.of(host).wipe());
    }

    /// Sets the initial wall clock offset of a node's host, and the drift of its clocks in parts per million.
    ///
    /// # Panics
    /// Panics if time has already advanced. From then on, only faults can change clocks.
    pub fn set_clock(&mut self, node: NodeId, offset_ns: i64, wall_ppm: i64, monotonic_ppm: i64) {
        assert_eq!(self.core.agenda.now_ns(), 0, "clocks must be set before the run");
        let host = self.host_of(node);
        self.core.hosts.borrow_mut().set_clocks(host, offset_ns, Gain { wall_ppm, monotonic_ppm });
    }

    /// Appends faults to the schedule. The world injects no faults of its own.
    pub fn add_faults(&mut self, faults: &[Fault]) {
        self.core.nemesis(|nemesis, _| nemesis.load(faults));
    }

    fn host_of(&self, node: NodeId) -> HostId {
        self.core.hosts.borrow().host_of(node)
    }
}

/// Observation.
impl World {
    /// Sets the observer to call at the instant each fault begins or ends.
    pub fn observe_faults(&mut self, observer: impl Fn(&FaultEvent) + 'static) {
        self.core.observe_faults(Rc::new(observer));
    }

    /// Sets the observer to call once each event and the tasks it woke have run. Use it to check invariants.
    pub fn observe_steps(&mut self, observer: impl Fn() + 'static) {
        self.core.observe_steps(Rc::new(observer));
    }

    /// Enables tracing, and sets the observer to call for every packet, timer, fault and disk operation.
    pub fn trace(&mut self, observer: impl Fn(&Trace) + 'static) {
        self.core.observe_trace(Rc::new(observer));
    }

    /// Logs every message, and keeps the views that processes [expose](Node::expose). Call it before the run, and read
    /// both through a [`Probe`].
    pub fn inspect(&mut self) {
        // Only the traced path of a message records its arrival.
        self.core.agenda.enable_tracing();
        self.core.agenda.inspection.is_on.set(true);
    }

    /// Lets messages on connections trigger faults. `marker` returns the [event](crate::Node::mark) that a message
    /// marks as it is sent, if any.
    pub fn mark_messages(&mut self, marker: impl FnMut(&crate::Outgoing) -> Option<&'static str> + 'static) {
        self.core.message_marker.replace(Some(Box::new(marker)));
    }

    /// Returns a probe for observing this world.
    pub fn probe(&self) -> Probe {
        Probe { core: self.core.clone() }
    }

    /// Returns the node names, indexed by node ID.
    pub fn node_names(&self) -> Vec<String> {
        let hosts = self.core.hosts.borrow();
        hosts.nodes().map(|node| hosts.name(node).to_owned()).collect()
    }
}

/// Execution.
impl World {
    /// Starts the nodes in the order they were added, and runs until the world is quiescent, a probe stops
    /// it, or true time reaches `limit`. A later call continues the run.
    ///
    /// # Panics
    /// Panics if node code panics, if a fault names an unknown node or starts in the past, or if the world
    /// takes ten million steps without time advancing.
    pub fn run(&mut self, limit: Duration) -> RunEnd {
        self.run_while(limit, u32::MAX, &mut || true)
    }

    /// Runs like [`run`](World::run), and calls `may_continue` after every `interval` events. If it returns `false`,
    /// the run ends with [`RunEnd::Stopped`].
    pub fn run_while(
        &mut self,
        limit: Duration,
        interval: u32,
        may_continue: &mut dyn FnMut() -> bool,
    ) -> RunEnd {
        let (events, may_continue) = (Cell::new(0), RefCell::new(may_continue));
        let must_stop = || {
            let is_due = events.get() >= interval;
            events.set(if is_due { 1 } else { events.get() + 1 });
            self.core.after_step() || (is_due && !may_continue.borrow_mut()())
        };
        let hosts = &self.core.hosts;
        self.core.nemesis(|nemesis, agenda| nemesis.bind(agenda, |name| hosts.borrow().node_id(name)));
        let nodes = hosts.borrow().nodes();
        for node in nodes.filter(|node| hosts.borrow().incarnation(*node) == 0) {
            self.core.boot(node);
        }
        let Agenda { engine, queue, .. } = &self.core.agenda;
        let end = engine.run(queue, nanos(limit), must_stop, |event| self.core.fire(event));
        self.core.stop.set(false);
        end
    }

    /// Reseeds every random stream and cancels the faults that have not begun. Call it between calls to
    /// [`run`](World::run) to explore other continuations of the same prefix. `to` selects the continuation
    /// and must not be 0.
    pub fn reseed(&mut self, to: u64) {
        self.core.seeds.reseed(to);
        self.core.nemesis(|nemesis, _| nemesis.cancel_pending());
    }

    /// Returns whether each fault has fired, in schedule order. A fault has fired if it was triggered and
    /// found a process, clock, link, disk or message to act on. A fault of a disk or of datagrams has not fired on
    /// a host that has never written to its disk or opened a datagram socket.
    pub fn faults_fired(&self) -> Vec<bool> {
        self.core.faults_fired()
    }

    /// Returns a hash of the time, kind and subject of every event so far, for detecting runs that diverge.
    /// It excludes the contents of messages and files; compare histories to check those.
    pub fn digest(&self) -> u64 {
        self.core.digest()
    }
}

impl Drop for World {
    /// Breaks the reference cycles through tasks, services and observers, which would otherwise leak the
    /// world.
    fn drop(&mut self) {
        self.core.clear();
    }
}
