//! Records a run as a history.
//!
//! The recorder sees true time, but simulated code does not. Workers record through a [`WorkerRecorder`], which
//! discards anything that a killed process does before it is dropped.

use std::cell::{Cell, Ref, RefCell};
use std::rc::Rc;

use fencepost_checker::history::{
    DebitId, Entry, Event, F, Hold, Nemesis, NodeId, Op, OpId, StopKind, WorkerId,
};
use fencepost_sim::fault::PauseCause;
use fencepost_sim::{FaultEvent, Node, Probe};

use crate::base::rpc::NoReply;
use crate::recording::lull::Lull;
use crate::recording::notes::{Note, Notes};

/// The history buffer and ID allocator of one run.
#[derive(Debug)]
pub struct Recorder {
    probe: Probe,
    entries: RefCell<Vec<Entry>>,
    ops: Cell<u64>,
    holds: Cell<u64>,
    debits: Cell<u64>,
    discards_tokens: Cell<bool>,
    /// The polls and heartbeats that have stopped until the next entry.
    pub(crate) lull: Lull,
    /// The notes so far, or `None` if this run does not collect them.
    pub(crate) notes: Rc<RefCell<Option<Notes>>>,
}

impl Recorder {
    /// Creates a recorder for the world that `probe` observes.
    pub fn new(probe: Probe) -> Rc<Self> {
        Rc::new(Recorder {
            lull: Lull::of_world(&probe),
            notes: super::Shared::of(&probe).notes.clone(),
            probe,
            entries: RefCell::new(Vec::with_capacity(512)),
            ops: Cell::new(0),
            holds: Cell::new(0),
            debits: Cell::new(0),
            discards_tokens: Cell::new(false),
        })
    }

    /// Returns the probe that observes the world.
    pub fn probe(&self) -> &Probe {
        &self.probe
    }

    /// Omits the service's tokens from the rest of the history.
    pub(crate) fn discard_tokens(&self) {
        self.discards_tokens.set(true);
    }

    /// Appends an entry at the current true time.
    pub fn push(&self, mut event: Event) {
        if let Event::Grant(tenure) | Event::Renew(tenure) | Event::Revive(tenure) = &mut event
            && self.discards_tokens.get()
        {
            tenure.token = None;
        }
        self.lull.end_with(&event);
        let mut entries = self.entries.borrow_mut();
        let index = entries.len() as u64;
        entries.push(Entry { index, time_ns: self.probe.now_ns(), event });
    }

    /// Notes what `node` does at the current true time.
    pub(crate) fn note(&self, node: fencepost_sim::NodeId, note: Note) {
        if let Some(notes) = self.notes.borrow_mut().as_mut() {
            notes.push(self.probe.now_ns(), NodeId(node.0), note);
        }
    }

    /// Notes that the next entry is an effect of the fault at this position in the schedule.
    pub(crate) fn note_effect(&self, fault: usize) {
        if let Some(notes) = self.notes.borrow_mut().as_mut() {
            notes.effects.push((self.entries.borrow().len() as u64, fault));
        }
    }

    /// Reserves space for the typical entries of `jobs` jobs, because growing a long history briefly doubles it.
    pub(crate) fn reserve_for(&self, jobs: u64) {
        self.entries.borrow_mut().reserve(16 * jobs.min(1 << 16) as usize);
    }

    /// Returns the entries so far.
    pub(crate) fn entries(&self) -> Ref<'_, Vec<Entry>> {
        self.entries.borrow()
    }

    /// Removes and returns all entries.
    pub fn take(&self) -> Vec<Entry> {
        self.entries.take()
    }

    /// Allocates an operation ID.
    pub(crate) fn next_op(&self) -> OpId {
        OpId(increment(&self.ops))
    }

    /// Allocates a grant ID for a future acquire.
    pub(crate) fn next_hold(&self) -> Hold {
        Hold(increment(&self.holds))
    }

    /// Allocates a debit ID.
    pub(crate) fn next_debit(&self) -> DebitId {
        DebitId(increment(&self.debits))
    }

    /// Records a fault event.
    pub fn nemesis(&self, notice: &FaultEvent) {
        let node = |node: fencepost_sim::NodeId| NodeId(node.0);
        let fault = match *notice {
            FaultEvent::Stop { node: n, cause } => Nemesis::Stop { node: node(n), kind: stop_kind(cause) },
            FaultEvent::Resume { node: n } => Nemesis::Resume { node: node(n) },
            FaultEvent::Busy { node: n } => Nemesis::Busy { node: node(n) },
            FaultEvent::Yield { node: n } => Nemesis::Yield { node: node(n) },
            FaultEvent::Terminate { node: n } => Nemesis::Terminate { node: node(n) },
            FaultEvent::Exit { node: n } => Nemesis::Exit { node: node(n) },
            FaultEvent::Kill { node: n } => Nemesis::Kill { node: node(n) },
            FaultEvent::PowerOff { node: n } => Nemesis::PowerOff { node: node(n) },
            FaultEvent::Restart { node: n } => Nemesis::Restart { node: node(n) },
            FaultEvent::ClockStep { node: n, by_ns } => Nemesis::ClockStep { node: node(n), by_ns },
            FaultEvent::ClockRate { node: n, wall_ppm, monotonic_ppm } => {
                Nemesis::ClockRate { node: node(n), wall_ppm, monotonic_ppm }
            }
            FaultEvent::HoldMessage { from, to, operation } => {
                Nemesis::HoldMessage { from: node(from), to: node(to), op: operation.map(OpId) }
            }
            FaultEvent::DeliverMessage { from, to, operation } => {
                Nemesis::DeliverMessage { from: node(from), to: node(to), op: operation.map(OpId) }
            }
            FaultEvent::Cut { from, to } => Nemesis::Cut { from: node(from), to: node(to) },
            FaultEvent::Heal { from, to } => Nemesis::Heal { from: node(from), to: node(to) },
            FaultEvent::Links {
                node: n,
                slower_by_ns,
                lost_percent,
                duplicated_percent,
                reordered_percent,
            } => Nemesis::Links {
                node: node(n),
                slower_by_ns,
                lost_percent,
                duplicated_percent,
                reordered_percent,
            },
            FaultEvent::Disk { node: n, slower_by_ns, full, lies } => {
                Nemesis::Disk { node: node(n), slower_by_ns, full, lies }
            }
            FaultEvent::FsyncFailed { node: n } => Nemesis::FsyncFailed { node: node(n) },
            FaultEvent::Restore { node: n, age_ns } => Nemesis::Restore { node: node(n), age_ns },
        };
        self.push(Event::Nemesis(fault));
    }
}

fn increment(counter: &Cell<u64>) -> u64 {
    counter.set(counter.get() + 1);
    counter.get()
}

fn stop_kind(cause: PauseCause) -> StopKind {
    match cause {
        PauseCause::Gc => StopKind::Gc,
        PauseCause::Sigstop => StopKind::Sigstop,
        PauseCause::PageFault => StopKind::PageFault,
        PauseCause::VmSteal => StopKind::VmSteal,
    }
}

/// One worker's handle to the [`Recorder`].
#[derive(Clone, Debug)]
pub struct WorkerRecorder {
    recorder: Rc<Recorder>,
    node: Node,
    worker: WorkerId,
}

impl WorkerRecorder {
    /// Creates the handle of `worker`, which runs on `node`.
    pub fn new(recorder: &Rc<Recorder>, node: &Node, worker: WorkerId) -> Self {
        WorkerRecorder { recorder: recorder.clone(), node: node.clone(), worker }
    }

    /// Returns the worker's ID.
    pub fn worker(&self) -> WorkerId {
        self.worker
    }

    /// Returns the underlying recorder.
    pub fn recorder(&self) -> &Rc<Recorder> {
        &self.recorder
    }

    /// Adds an entry, unless the worker's process is dead.
    pub fn record(&self, event: Event) {
        if self.node.is_alive() {
            self.recorder.push(event);
        }
    }

    /// Creates an operation. Record it as an [`Event::Invoke`] before sending any request.
    pub fn operation(&self, f: F) -> Op {
        let mut op = Op::new(self.recorder.next_op(), self.worker, f);
        op.wall_ns = Some(self.node.wall_ns());
        op
    }

    /// Creates the completion of `invocation`, with the worker's current wall time and no value.
    pub fn completion(&self, invocation: &Op) -> Op {
        Op { wall_ns: Some(self.node.wall_ns()), value: None, ..invocation.clone() }
    }

    /// Records an operation as failed if `no_reply` is definite, and as indeterminate otherwise.
    pub fn record_no_reply(&self, invocation: &Op, no_reply: NoReply) {
        if no_reply.is_definite() {
            self.record_refused(invocation, no_reply.message());
        } else {
            self.record_unknown(invocation, no_reply);
        }
    }

    /// Records an operation as indeterminate.
    pub fn record_unknown(&self, invocation: &Op, no_reply: NoReply) {
        let error = Some(no_reply.message().to_owned());
        self.record(Event::Info(Op { error, ..self.completion(invocation) }));
    }

    /// Records an operation as definitely failed.
    pub fn record_refused(&self, invocation: &Op, reason: &str) {
        self.record(Event::Fail(Op { error: Some(reason.to_owned()), ..self.completion(invocation) }));
    }

    /// Converts a reading of the worker's monotonic clock to true time.
    pub fn true_ns_of(&self, monotonic_ns: u64) -> u64 {
        self.recorder.probe.true_ns_of_monotonic(self.node.id(), monotonic_ns)
    }

    /// Returns the true time. Use it only for recording.
    pub fn now_ns(&self) -> u64 {
        self.recorder.probe.now_ns()
    }
}
