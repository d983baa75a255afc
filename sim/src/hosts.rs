//! Hosts and their processes: power, clocks and process lifecycle.
//!
//! A process can be paused or killed, and a host can lose power or have faulty clocks. The wall clock is
//! battery-backed and keeps running without power; the monotonic clock restarts from 0 at power-on. Start-up
//! time is not modelled.

use std::cell::{Cell, RefCell};
use std::rc::Rc;

use crate::clock::{Clock, Clocks, EPOCH_NS};
use crate::engine::TaskId;
use crate::ids::{HostId, NodeId};
use crate::rng::{RngDomain, RngStream, SeedSource};
use crate::waiting::{Caller, Waiter};

/// All hosts and processes of a world.
#[derive(Default)]
pub(crate) struct Hosts {
    hosts: Vec<Host>,
    processes: Vec<Process>,
}

struct Host {
    /// Number of active power outages.
    outages: u32,
    clocks: Rc<Clocks>,
    /// Fault-free drift of the clocks.
    drift: Gain,
    /// Extra gain from each active fault, with the fault's schedule index.
    gains: Vec<(u32, Gain)>,
}

/// Rate errors of a host's clocks. Positive means fast.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Gain {
    pub(crate) wall_ppm: i64,
    pub(crate) monotonic_ppm: i64,
}

/// The reason a live process cannot run its tasks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Halt {
    /// The process is paused externally.
    Paused,
    /// One of its own computations does not yield.
    Busy,
}

/// The state of a process's SIGTERM handling.
#[derive(Debug, Default)]
pub(crate) enum Termination {
    /// No handler is installed, so a request ends the process immediately.
    #[default]
    Unhandled,
    /// A handler is installed. A request wakes the waiter, if any.
    Handled(Option<Waiter>),
    /// A request is pending, and the handler has not seen it yet.
    Requested,
}

/// The effect of adding a halt.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Halted {
    pub(crate) was_running: bool,
    /// Whether no other halt with the same reason was active.
    pub(crate) is_first_of_kind: bool,
}

/// The liveness and halt state of a process, shared with its handles and tasks because they check it
/// constantly.
#[derive(Debug, Default)]
pub(crate) struct ProcessStatus {
    /// 0 while the process is dead.
    live_incarnation: Cell<u32>,
    halt_id: Cell<Option<u32>>,
}

impl ProcessStatus {
    /// Returns `true` if the given incarnation of the process is alive.
    pub(crate) fn is_current(&self, incarnation: u32) -> bool {
        self.live_incarnation.get() == incarnation
    }

    /// Returns a number that identifies the current halt, or `None` if the process is not halted.
    pub(crate) fn halt_id(&self) -> Option<u32> {
        self.halt_id.get()
    }
}

/// The process of a node. Each restart is a new incarnation.
struct Process {
    name: String,
    host: HostId,
    status: Rc<ProcessStatus>,
    /// Number of starts so far.
    incarnation: u32,
    /// Number of active halts, indexed by [`Halt`].
    halts: [u32; 2],
    /// Number of transitions from running to halted.
    halt_count: u32,
    termination: Termination,
    tasks: Vec<Option<TaskId>>,
    free_slots: Vec<u32>,
    /// Tasks woken during the current halt, in wake-up order.
    parked: Vec<Waiter>,
    stream: RngStream,
}

impl Hosts {
    pub(crate) fn add_host(&mut self) -> HostId {
        self.hosts.push(Host {
            outages: 0,
            clocks: Rc::new(Clocks {
                wall: Cell::new(Clock::starting_at(0, EPOCH_NS)),
                monotonic: Cell::new(Clock::starting_at(0, 0)),
                past_monotonic: RefCell::default(),
            }),
            drift: Gain::default(),
            gains: Vec::new(),
        });
        HostId(self.hosts.len() as u32 - 1)
    }

    pub(crate) fn add_process(&mut self, host: HostId, name: &str, seeds: &SeedSource) -> NodeId {
        assert!(self.node_id(name).is_none(), "duplicate node name {name:?}");
        let id = NodeId(self.processes.len() as u32);
        self.processes.push(Process {
            name: name.to_owned(),
            host,
            status: Rc::default(),
            incarnation: 0,
            halts: [0; 2],
            halt_count: 0,
            termination: Termination::default(),
            tasks: Vec::new(),
            free_slots: Vec::new(),
            parked: Vec::new(),
            stream: seeds.stream(RngDomain::Workload, id.0),
        });
        id
    }

    pub(crate) fn node_id(&self, name: &str) -> Option<NodeId> {
        self.nodes().find(|node| self.processes[node.index()].name == name)
    }

    pub(crate) fn nodes(&self) -> impl Iterator<Item = NodeId> + use<> {
        (0..self.processes.len() as u32).map(NodeId)
    }

    /// Returns the nodes on `host`, alive or not.
    pub(crate) fn nodes_of(&self, host: HostId) -> Vec<NodeId> {
        self.nodes().filter(|node| self.host_of(*node) == host).collect()
    }

    pub(crate) fn name(&self, node: NodeId) -> &str {
        &self.processes[node.index()].name
    }

    pub(crate) fn host_of(&self, node: NodeId) -> HostId {
        self.processes[node.index()].host
    }

    pub(crate) fn stream(&mut self, node: NodeId) -> &mut RngStream {
        &mut self.processes[node.index()].stream
    }
}

/// Process lifecycle and power.
impl Hosts {
    /// Returns `true` if the given incarnation of the process is alive.
    pub(crate) fn is_live(&self, node: NodeId, incarnation: u32) -> bool {
        self.processes[node.index()].status.is_current(incarnation)
    }

    pub(crate) fn status(&self, node: NodeId) -> &Rc<ProcessStatus> {
        &self.processes[node.index()].status
    }

    /// Returns the current or most recent incarnation, or 0 if the process has never started.
    pub(crate) fn incarnation(&self, node: NodeId) -> u32 {
        self.processes[node.index()].incarnation
    }

    pub(crate) fn is_alive(&self, node: NodeId) -> bool {
        self.processes[node.index()].is_live()
    }

    pub(crate) fn has_power(&self, host: HostId) -> bool {
        self.hosts[host.index()].outages == 0
    }

    /// Starts the next incarnation of a process and returns its number.
    pub(crate) fn start(&mut self, node: NodeId) -> u32 {
        assert!(self.has_power(self.host_of(node)), "cannot start a process without power");
        let process = &mut self.processes[node.index()];
        assert!(!process.is_live(), "the process is already running");
        assert!(
            process.tasks.is_empty() && process.parked.is_empty(),
            "the previous incarnation left state behind"
        );
        process.incarnation += 1;
        process.status.live_incarnation.set(process.incarnation);
        process.incarnation
    }

    /// Marks a process dead and returns its tasks, which the caller must abort. Their destructors will have
    /// no effect.
    pub(crate) fn end(&mut self, node: NodeId) -> Vec<TaskId> {
        let process = &mut self.processes[node.index()];
        assert!(process.is_live(), "the process is already dead");
        process.status.live_incarnation.set(0);
        process.status.halt_id.set(None);
        (process.halts, process.termination) = ([0; 2], Termination::default());
        process.parked.clear();
        process.free_slots.clear();
        std::mem::take(&mut process.tasks).into_iter().flatten().collect()
    }

    /// Records that the process handles termination requests from now on.
    pub(crate) fn handle_termination(&mut self, node: NodeId) {
        let termination = &mut self.processes[node.index()].termination;
        if matches!(termination, Termination::Unhandled) {
            *termination = Termination::Handled(None);
        }
    }

    /// Consumes a pending termination request and returns `true`, or registers `caller` for the next one.
    pub(crate) fn take_termination_request(&mut self, node: NodeId, caller: Caller<'_>) -> bool {
        let termination = &mut self.processes[node.index()].termination;
        let is_requested = matches!(termination, Termination::Requested);
        *termination = Termination::Handled((!is_requested).then(|| caller.waiter()));
        is_requested
    }

    /// Requests termination and returns the previous handler state.
    pub(crate) fn terminate(&mut self, node: NodeId) -> Termination {
        std::mem::replace(&mut self.processes[node.index()].termination, Termination::Requested)
    }

    /// Begins an outage. Returns `true` if the host had power until now.
    pub(crate) fn lose_power(&mut self, host: HostId) -> bool {
        let host = &mut self.hosts[host.index()];
        host.outages += 1;
        host.outages == 1
    }

    /// Ends an outage. Returns `true` if it was the last one.
    pub(crate) fn regain_power(&mut self, now_ns: u64, host: HostId) -> bool {
        let state = &mut self.hosts[host.index()];
        assert!(state.outages > 0, "the host already has power");
        state.outages -= 1;
        if state.outages > 0 {
            return false;
        }
        state.clocks.monotonic.set(Clock::starting_at(now_ns, 0));
        state.clocks.past_monotonic.take();
        self.set_rates(now_ns, host);
        true
    }
}

/// Halts and task bookkeeping.
impl Hosts {
    /// Adds a halt. Returns `None` if the process is dead.
    pub(crate) fn halt(&mut self, node: NodeId, reason: Halt) -> Option<Halted> {
        let process = &mut self.processes[node.index()];
        if !process.is_live() {
            return None;
        }
        let was_running = process.status.halt_id().is_none();
        if was_running {
            process.halt_count += 1;
            process.status.halt_id.set(Some(process.halt_count));
        }
        process.halts[reason as usize] += 1;
        Some(Halted { was_running, is_first_of_kind: process.halts[reason as usize] == 1 })
    }

    /// Removes a halt and returns whether it was the last with this reason. Returns `None` if the process has
    /// since died or restarted.
    pub(crate) fn end_halt(&mut self, node: NodeId, incarnation: u32, reason: Halt) -> Option<bool> {
        if !self.is_live(node, incarnation) {
            return None;
        }
        let Process { halts, status, .. } = &mut self.processes[node.index()];
        assert!(halts[reason as usize] > 0, "cannot resume a process that is not halted");
        halts[reason as usize] -= 1;
        if *halts == [0; 2] {
            status.halt_id.set(None);
        }
        Some(halts[reason as usize] == 0)
    }

    /// Takes the parked tasks, or returns `None` if the process is still halted.
    pub(crate) fn unpark(&mut self, node: NodeId) -> Option<Vec<Waiter>> {
        let process = &mut self.processes[node.index()];
        process.status.halt_id().is_none().then(|| std::mem::take(&mut process.parked))
    }

    pub(crate) fn park(&mut self, node: NodeId, waiter: Waiter) {
        self.processes[node.index()].parked.push(waiter);
    }

    /// Reserves a slot for a task that is about to be spawned.
    pub(crate) fn reserve_task(&mut self, node: NodeId) -> u32 {
        let process = &mut self.processes[node.index()];
        process.free_slots.pop().unwrap_or_else(|| {
            process.tasks.push(None);
            process.tasks.len() as u32 - 1
        })
    }

    pub(crate) fn put_task(&mut self, node: NodeId, slot: u32, task: TaskId) {
        let before = self.processes[node.index()].tasks[slot as usize].replace(task);
        assert!(before.is_none(), "the task slot is already in use");
    }

    /// Returns the task in `slot`, or `None` if the task or its process has ended.
    pub(crate) fn task(&self, node: NodeId, slot: u32) -> Option<TaskId> {
        self.processes[node.index()].tasks.get(slot as usize).copied().flatten()
    }

    /// Frees the slot of a finished or aborted task.
    pub(crate) fn take_task(&mut self, node: NodeId, slot: u32) {
        let process = &mut self.processes[node.index()];
        let task = process.tasks[slot as usize].take();
        assert!(task.is_some(), "a task ends once");
        process.free_slots.push(slot);
    }
}

impl Process {
    fn is_live(&self) -> bool {
        !self.status.is_current(0)
    }
}

/// Clocks.
impl Hosts {
    pub(crate) fn clocks(&self, node: NodeId) -> &Rc<Clocks> {
        &self.hosts[self.host_of(node).index()].clocks
    }

    /// Sets the initial wall clock offset and the drift of both clocks.
    pub(crate) fn set_clocks(&mut self, host: HostId, offset_ns: i64, drift: Gain) {
        let state = &mut self.hosts[host.index()];
        state.clocks.wall.set(Clock::starting_at(0, EPOCH_NS.saturating_add(offset_ns)));
        state.drift = drift;
        self.set_rates(0, host);
    }

    pub(crate) fn step_wall(&mut self, now_ns: u64, host: HostId, by_ns: i64) {
        adjust(&self.hosts[host.index()].clocks.wall, |clock| clock.step(now_ns, by_ns));
    }

    /// Replaces the gain that `fault` contributes to a host's clocks. Returns the total gain.
    pub(crate) fn set_gain(&mut self, now_ns: u64, host: HostId, fault: u32, gain: Gain) -> Gain {
        let gains = &mut self.hosts[host.index()].gains;
        gains.retain(|(other, _)| *other != fault);
        gains.extend((gain != Gain::default()).then_some((fault, gain)));
        self.set_rates(now_ns, host)
    }

    fn set_rates(&mut self, now_ns: u64, host: HostId) -> Gain {
        let state = &mut self.hosts[host.index()];
        let sum = state.gains.iter().fold(state.drift, |sum, (_, gain)| Gain {
            wall_ppm: sum.wall_ppm.saturating_add(gain.wall_ppm),
            monotonic_ppm: sum.monotonic_ppm.saturating_add(gain.monotonic_ppm),
        });
        let gain = Gain { wall_ppm: clamp_gain(sum.wall_ppm), monotonic_ppm: clamp_gain(sum.monotonic_ppm) };
        adjust(&state.clocks.wall, |clock| clock.set_rate(now_ns, gain.wall_ppm));
        state.clocks.past_monotonic.borrow_mut().push(state.clocks.monotonic.get());
        adjust(&state.clocks.monotonic, |clock| clock.set_rate(now_ns, gain.monotonic_ppm));
        gain
    }
}

fn adjust(cell: &Cell<Clock>, change: impl FnOnce(&mut Clock)) {
    let mut clock = cell.get();
    change(&mut clock);
    cell.set(clock);
}

/// Clamps a gain to the supported range. Overlapping faults could otherwise stop or reverse a clock.
fn clamp_gain(ppm: i64) -> i64 {
    ppm.clamp(-999_999, 1_000_000_000)
}
