//! A simulated world, as whoever builds and runs it sees it.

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
use crate::nemesis::Notice;
use crate::net::{Buffers, Latency};
use crate::node::Node;
use crate::probe::Probe;
use crate::trace::Trace;

/// A simulated world: hosts and the nodes on them, their clocks, network and disks, and the faults that befall
/// them.
///
/// Everything in it lives on one thread and depends on nothing but the seed and what was added.
pub struct World {
    core: Rc<Core>,
}

impl fmt::Debug for World {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "World(seed {}, at {} ns)", self.core.seeds.seed(), self.core.agenda.now_ns())
    }
}

/// What is in it.
impl World {
    /// An empty world on the native engine.
    pub fn new(seed: u64) -> Self {
        World::on(EngineKind::Native, seed)
    }

    /// An empty world on an engine.
    pub fn on(engine: EngineKind, seed: u64) -> Self {
        World { core: Rc::new(Core::new(engine, seed)) }
    }

    /// Adds a node on a host of its own. `boot` is what its process runs: at the start of the run, and after each
    /// restart.
    pub fn add_node<F>(&mut self, name: &str, boot: impl Fn(Node) -> F + 'static) -> NodeId
    where
        F: Future<Output = ()> + 'static,
    {
        let host = self.add_host();
        self.add_node_on(host, name, boot)
    }

    /// Adds a host with nothing on it.
    pub fn add_host(&mut self) -> HostId {
        self.core.net(|net, _| net.add_host());
        self.core.hosts.borrow_mut().add_host()
    }

    /// Adds a node on a host that others may share: its power, its clocks, its disk and its links.
    pub fn add_node_on<F>(&mut self, host: HostId, name: &str, boot: impl Fn(Node) -> F + 'static) -> NodeId
    where
        F: Future<Output = ()> + 'static,
    {
        let id = self.core.hosts.borrow_mut().add_process(host, name, &self.core.seeds);
        self.core.net(|net, _| net.add_process(host));
        self.core.add_boot(Rc::new(move |core, incarnation| {
            let task = boot(Node::new(core, id, incarnation));
            core.spawn(id, incarnation, task);
        }));
        id
    }

    /// Sets the latency of all links that have none of their own.
    pub fn set_latency(&mut self, latency: Latency) {
        self.core.net(|net, _| net.set_latency(&latency));
    }

    /// Sets the latency of the link between the hosts of two nodes, one way.
    pub fn set_link_latency(&mut self, from: NodeId, to: NodeId, latency: Latency) {
        let (from, to) = (self.host_of(from), self.host_of(to));
        self.core.net(|net, _| net.set_link_latency(from, to, &latency));
    }

    /// Sets how many bytes the kernels keep for each end of a connection: sent and not acknowledged, arrived and
    /// not read.
    pub fn set_buffers(&mut self, send: u64, receive: u64) {
        self.core.net(|net, _| net.set_buffers(Buffers { send, receive }));
    }

    /// Sets how long an `fsync` takes on the host of a node.
    pub fn set_fsync(&mut self, node: NodeId, latency: RangeInclusive<Duration>) {
        let (host, latency_ns) = (self.host_of(node), nanos(*latency.start())..=nanos(*latency.end()));
        self.core.disks(|disks, _| disks.of(host).set_fsync(latency_ns));
    }

    /// Sets how many bytes the disk of a node's host has room for.
    pub fn set_disk_capacity(&mut self, node: NodeId, bytes: u64) {
        let host = self.host_of(node);
        self.core.disks(|disks, _| disks.of(host).set_capacity(bytes));
    }

    /// Puts a file on the disk of a node's host, durable as if it had always been there.
    ///
    /// # Panics
    /// If there is no room for it.
    pub fn put_file(&mut self, node: NodeId, name: &str, content: Vec<u8>) {
        let host = self.host_of(node);
        self.core.disks(|disks, agenda| {
            let drive = disks.of(host);
            drive.write(agenda, name, content).expect("there is room for what was there before the run");
            drive.settle();
        });
    }

    /// Puts an empty disk into the host of a node, between two calls of [`run`](World::run): what comes back is a
    /// new machine with an old name.
    pub fn empty_disk(&mut self, node: NodeId) {
        let host = self.host_of(node);
        self.core.disks(|disks, _| disks.of(host).wipe());
    }

    /// Sets how far off the wall clock of a node's host is at the start, and how much its clocks gain, in parts
    /// per million.
    ///
    /// # Panics
    /// If the world has run already: then only faults change clocks.
    pub fn set_clock(&mut self, node: NodeId, offset_ns: i64, wall_ppm: i64, monotonic_ppm: i64) {
        assert_eq!(self.core.agenda.now_ns(), 0, "clocks are set before the run");
        let host = self.host_of(node);
        self.core.hosts.borrow_mut().set_clocks(host, offset_ns, Gain { wall_ppm, monotonic_ppm });
    }

    /// Adds a fault schedule: what it names happens, and nothing else.
    pub fn add_faults(&mut self, faults: &[Fault]) {
        self.core.nemesis(|nemesis, _| nemesis.load(faults));
    }

    fn host_of(&self, node: NodeId) -> HostId {
        self.core.hosts.borrow().host_of(node)
    }
}

/// Who watches it.
impl World {
    /// Is told of each fault at the instant at which it begins or ends.
    pub fn observe_faults(&mut self, observer: impl Fn(&Notice) + 'static) {
        self.core.observe_faults(Rc::new(observer));
    }

    /// Is called after each event and all that follows from it at once: for invariants that must always hold.
    pub fn observe_steps(&mut self, observer: impl Fn() + 'static) {
        self.core.observe_steps(Rc::new(observer));
    }

    /// Is told of every packet, timer, fault and operation of a disk.
    pub fn trace(&mut self, observer: impl Fn(&Trace) + 'static) {
        self.core.observe_trace(Rc::new(observer));
    }

    /// What watches this world.
    pub fn probe(&self) -> Probe {
        Probe { core: self.core.clone() }
    }

    /// The names of the nodes, by their numbers.
    pub fn node_names(&self) -> Vec<String> {
        let hosts = self.core.hosts.borrow();
        hosts.nodes().map(|node| hosts.name(node).to_owned()).collect()
    }
}

/// Its course.
impl World {
    /// Starts all nodes in the order in which they were added, and runs until nothing is left that could
    /// happen, a probe stops it, or true time is `limit`. A later call goes on from there.
    ///
    /// # Panics
    /// If code of a node panics, if a fault names a node that does not exist or begins at a time that is over, or
    /// if the world makes no progress: millions of steps without time going on.
    pub fn run(&mut self, limit: Duration) -> RunEnd {
        let hosts = &self.core.hosts;
        self.core.nemesis(|nemesis, agenda| nemesis.bind(agenda, |name| hosts.borrow().node_id(name)));
        let nodes = hosts.borrow().nodes();
        for node in nodes.filter(|node| hosts.borrow().incarnation(*node) == 0) {
            self.core.boot(node);
        }
        let Agenda { engine, queue, .. } = &self.core.agenda;
        let end = engine.run(queue, nanos(limit), || self.core.after_step(), |event| self.core.fire(event));
        self.core.stop.set(false);
        end
    }

    /// Lets the luck turn, between two calls of [`run`](World::run): all that is random is drawn anew from here on, in a
    /// way that `to` names (not 0), and no other fault begins. So one can ask what else could have come of this moment.
    pub fn turn_luck(&mut self, to: u64) {
        self.core.seeds.reseed(to);
        self.core.nemesis(|nemesis, _| nemesis.cancel_pending());
    }

    /// Of each fault of the schedule, in its order, whether it has done anything to anybody: whether its moment
    /// came, and there was a process, a clock, a link or a message to do it to.
    pub fn struck(&self) -> Vec<bool> {
        self.core.nemesis(|nemesis, _| nemesis.struck())
    }

    /// A number made from every event of the run: its instant, its kind, whom it concerns. Two runs whose
    /// events differ differ in it. What messages and files hold is not in it: compare histories for that.
    pub fn digest(&self) -> u64 {
        self.core.digest()
    }
}

impl Drop for World {
    /// Tasks, services and observers point back to the world: without this nothing of it would be freed.
    fn drop(&mut self) {
        self.core.clear();
    }
}
