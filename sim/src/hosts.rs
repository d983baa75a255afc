//! Hosts and the processes that run on them: power, clocks, life and death.
//!
//! Fault model: a process is stopped or killed, a host loses power or its clocks go wrong. A wall clock runs on
//! without power, as its battery lets it; a monotonic clock starts anew at each power-on. Not modelled: the time
//! that starting takes.

use std::cell::Cell;
use std::rc::Rc;

use crate::clock::{Clock, EPOCH_NS};
use crate::engine::TaskId;
use crate::ids::{HostId, NodeId};
use crate::rng::{Concern, SeedSource, Stream};
use crate::waiting::{Caller, Waiter};

/// All hosts and processes of a world.
#[derive(Default)]
pub(crate) struct Hosts {
    hosts: Vec<Host>,
    processes: Vec<Process>,
}

struct Host {
    /// How many faults keep it without power now.
    outages: u32,
    wall: Clock,
    monotonic: Clock,
    /// What its clocks gain by themselves.
    drift: Gain,
    /// What faults add to that, by the fault's number.
    gains: Vec<(u32, Gain)>,
}

/// How much clocks gain, in parts per million.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Gain {
    pub(crate) wall_ppm: i64,
    pub(crate) monotonic_ppm: i64,
}

/// Why no code of a process gets to run, but for the one computation that keeps it busy.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Halt {
    /// It is stopped from outside.
    Paused,
    /// A computation of its own does not yield.
    Busy,
}

/// How far a process is with its end, when it is asked for it.
#[derive(Debug, Default)]
pub(crate) enum Termination {
    /// None of its code waits for that: it ends at once.
    #[default]
    Unhandled,
    /// Its code will see to it; this task is woken.
    Handled(Option<Waiter>),
    /// It was asked, and its code does not know yet.
    Requested,
}

/// What a halt has changed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Halted {
    /// Whether the process ran until now.
    pub(crate) was_running: bool,
    /// Whether nothing of this kind has halted it already.
    pub(crate) is_first_of_kind: bool,
}

/// What the code of a process looks at all the time: whether the process lives, and whether it runs.
#[derive(Debug, Default)]
pub(crate) struct ProcessStatus {
    /// The incarnation that lives; 0 if none does.
    live_incarnation: Cell<u32>,
    /// The number of the stop in which the process is, if it is stopped.
    halt_id: Cell<Option<u32>>,
}

impl ProcessStatus {
    /// Whether this incarnation lives.
    pub(crate) fn is_current(&self, incarnation: u32) -> bool {
        self.live_incarnation.get() == incarnation
    }

    /// The number of the stop in which the process is now, if it is stopped.
    pub(crate) fn halt_id(&self) -> Option<u32> {
        self.halt_id.get()
    }
}

/// A process of a host. Its restarts are incarnations of the same node.
struct Process {
    name: String,
    host: HostId,
    status: Rc<ProcessStatus>,
    /// Counts its starts: 0 before the first.
    incarnation: u32,
    /// How many faults stop it now, and how many keep it busy.
    halts: [u32; 2],
    /// Counts its stops.
    halt_count: u32,
    termination: Termination,
    tasks: Vec<Option<TaskId>>,
    free_slots: Vec<u32>,
    /// Tasks that wanted to run while it was stopped, in that order.
    parked: Vec<Waiter>,
    stream: Stream,
}

impl Hosts {
    pub(crate) fn add_host(&mut self) -> HostId {
        self.hosts.push(Host {
            outages: 0,
            wall: Clock::starting_at(0, EPOCH_NS),
            monotonic: Clock::starting_at(0, 0),
            drift: Gain::default(),
            gains: Vec::new(),
        });
        HostId(self.hosts.len() as u32 - 1)
    }

    pub(crate) fn add_process(&mut self, host: HostId, name: &str, seeds: &SeedSource) -> NodeId {
        assert!(self.node_id(name).is_none(), "two nodes are called {name:?}");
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
            stream: seeds.stream(Concern::Workload, id.0),
        });
        id
    }

    pub(crate) fn node_id(&self, name: &str) -> Option<NodeId> {
        self.nodes().find(|node| self.processes[node.index()].name == name)
    }

    pub(crate) fn nodes(&self) -> impl Iterator<Item = NodeId> + use<> {
        (0..self.processes.len() as u32).map(NodeId)
    }

    /// The processes of a host, living or not.
    pub(crate) fn nodes_of(&self, host: HostId) -> Vec<NodeId> {
        self.nodes().filter(|node| self.host_of(*node) == host).collect()
    }

    pub(crate) fn name(&self, node: NodeId) -> &str {
        &self.processes[node.index()].name
    }

    pub(crate) fn host_of(&self, node: NodeId) -> HostId {
        self.processes[node.index()].host
    }

    pub(crate) fn stream(&mut self, node: NodeId) -> &mut Stream {
        &mut self.processes[node.index()].stream
    }
}

/// Life and death.
impl Hosts {
    /// Whether this incarnation of a process lives.
    pub(crate) fn is_live(&self, node: NodeId, incarnation: u32) -> bool {
        self.processes[node.index()].status.is_current(incarnation)
    }

    pub(crate) fn status(&self, node: NodeId) -> &Rc<ProcessStatus> {
        &self.processes[node.index()].status
    }

    /// The number of the present or last incarnation; 0 if it never ran.
    pub(crate) fn incarnation(&self, node: NodeId) -> u32 {
        self.processes[node.index()].incarnation
    }

    pub(crate) fn is_alive(&self, node: NodeId) -> bool {
        self.processes[node.index()].is_live()
    }

    pub(crate) fn has_power(&self, host: HostId) -> bool {
        self.hosts[host.index()].outages == 0
    }

    /// Begins the next incarnation of a process.
    pub(crate) fn start(&mut self, node: NodeId) -> u32 {
        assert!(self.has_power(self.host_of(node)), "without power nothing starts");
        let process = &mut self.processes[node.index()];
        assert!(!process.is_live(), "a process is started while it runs");
        assert!(
            process.tasks.is_empty() && process.parked.is_empty(),
            "something of the last incarnation is left"
        );
        process.incarnation += 1;
        process.status.live_incarnation.set(process.incarnation);
        process.incarnation
    }

    /// Ends a process; gives back its tasks, which the engine must forget. Nothing that their destructors do has
    /// an effect.
    pub(crate) fn end(&mut self, node: NodeId) -> Vec<TaskId> {
        let process = &mut self.processes[node.index()];
        assert!(process.is_live(), "only what lives can end");
        process.status.live_incarnation.set(0);
        process.status.halt_id.set(None);
        (process.halts, process.termination) = ([0; 2], Termination::default());
        process.parked.clear();
        process.free_slots.clear();
        std::mem::take(&mut process.tasks).into_iter().flatten().collect()
    }

    /// Code of a process sees to its end from now on.
    pub(crate) fn handle_termination(&mut self, node: NodeId) {
        let termination = &mut self.processes[node.index()].termination;
        if matches!(termination, Termination::Unhandled) {
            *termination = Termination::Handled(None);
        }
    }

    /// Whether a process was asked to end since its code learnt of it last; if not, the caller goes on when it is.
    pub(crate) fn take_termination_request(&mut self, node: NodeId, caller: Caller<'_>) -> bool {
        let termination = &mut self.processes[node.index()].termination;
        let is_requested = matches!(termination, Termination::Requested);
        *termination = Termination::Handled((!is_requested).then(|| caller.waiter()));
        is_requested
    }

    /// Asks a process to end; tells who sees to that.
    pub(crate) fn terminate(&mut self, node: NodeId) -> Termination {
        std::mem::replace(&mut self.processes[node.index()].termination, Termination::Requested)
    }

    /// A host loses power; tells whether it had any.
    pub(crate) fn lose_power(&mut self, host: HostId) -> bool {
        let host = &mut self.hosts[host.index()];
        host.outages += 1;
        host.outages == 1
    }

    /// One outage less; tells whether the host has power again now.
    pub(crate) fn regain_power(&mut self, now_ns: u64, host: HostId) -> bool {
        let state = &mut self.hosts[host.index()];
        assert!(state.outages > 0, "power comes back only where it was lost");
        state.outages -= 1;
        if state.outages > 0 {
            return false;
        }
        state.monotonic = Clock::starting_at(now_ns, 0);
        self.set_rates(now_ns, host);
        true
    }
}

/// Stops, and the tasks that wait for their end.
impl Hosts {
    /// One reason more for a process not to run. Nothing if it is dead.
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

    /// One reason less; tells whether it was the last of its kind. Nothing if the process is dead, or was started
    /// anew meanwhile.
    pub(crate) fn end_halt(&mut self, node: NodeId, incarnation: u32, reason: Halt) -> Option<bool> {
        if !self.is_live(node, incarnation) {
            return None;
        }
        let Process { halts, status, .. } = &mut self.processes[node.index()];
        assert!(halts[reason as usize] > 0, "only a process that was halted goes on");
        halts[reason as usize] -= 1;
        if *halts == [0; 2] {
            status.halt_id.set(None);
        }
        Some(halts[reason as usize] == 0)
    }

    /// What wanted to run while a process was halted, if it runs again now.
    pub(crate) fn unpark(&mut self, node: NodeId) -> Option<Vec<Waiter>> {
        let process = &mut self.processes[node.index()];
        process.status.halt_id().is_none().then(|| std::mem::take(&mut process.parked))
    }

    pub(crate) fn park(&mut self, node: NodeId, waiter: Waiter) {
        self.processes[node.index()].parked.push(waiter);
    }

    /// Keeps a place for a task that is about to be spawned.
    pub(crate) fn reserve_task(&mut self, node: NodeId) -> u32 {
        let process = &mut self.processes[node.index()];
        process.free_slots.pop().unwrap_or_else(|| {
            process.tasks.push(None);
            process.tasks.len() as u32 - 1
        })
    }

    pub(crate) fn put_task(&mut self, node: NodeId, slot: u32, task: TaskId) {
        let before = self.processes[node.index()].tasks[slot as usize].replace(task);
        assert!(before.is_none(), "two tasks share a place");
    }

    /// The task at a place; nothing if it has ended, or its process.
    pub(crate) fn task(&self, node: NodeId, slot: u32) -> Option<TaskId> {
        self.processes[node.index()].tasks.get(slot as usize).copied().flatten()
    }

    /// A task has ended, or is given up.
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
    pub(crate) fn wall(&self, host: HostId) -> &Clock {
        &self.hosts[host.index()].wall
    }

    pub(crate) fn monotonic(&self, host: HostId) -> &Clock {
        &self.hosts[host.index()].monotonic
    }

    /// How far off the wall clock is at the start, and what both clocks gain by themselves.
    pub(crate) fn set_clocks(&mut self, host: HostId, offset_ns: i64, drift: Gain) {
        let state = &mut self.hosts[host.index()];
        state.wall = Clock::starting_at(0, EPOCH_NS.saturating_add(offset_ns));
        state.drift = drift;
        self.set_rates(0, host);
    }

    pub(crate) fn step_wall(&mut self, now_ns: u64, host: HostId, by_ns: i64) {
        self.hosts[host.index()].wall.step(now_ns, by_ns);
    }

    /// What a fault adds to the gain of a host's clocks from now on, in place of what it added before. Gives
    /// back what they gain in all.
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
        state.wall.set_rate(now_ns, gain.wall_ppm);
        state.monotonic.set_rate(now_ns, gain.monotonic_ppm);
        gain
    }
}

/// Several faults together may ask for a clock that stands still or runs backwards: it crawls.
fn clamp_gain(ppm: i64) -> i64 {
    ppm.clamp(-999_999, 1_000_000_000)
}
