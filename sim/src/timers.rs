//! Timers: by true time, by a clock of a node, or by the running time of a process.
//!
//! They are lazy. A time-out that is dropped because its reply came leaves its entry in the engine's heap, and
//! the next timer that is due no earlier takes the slot over with that entry: when it comes up, it is put
//! back to where the timer belongs. So a call with a time-out costs the heap nothing. The place among the
//! events of one instant is the one that was reserved when the timer was armed.

use std::task::Poll;

use crate::engine::{Activity, PendingCount, Sequence};
use crate::event::Timer as Event;
use crate::ids::NodeId;
use crate::waiting::{Caller, Waiter};

/// What a timer runs by.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Basis {
    /// True time: for observers only.
    True,
    /// The node's monotonic clock: `sleep` and time-outs.
    Monotonic(NodeId),
    /// The node's wall clock: a step may bring it forward or put it off.
    Wall(NodeId),
    /// The time during which the process runs: a pause stops it, and the rest follows after the resume.
    Running(NodeId),
}

impl Basis {
    /// Whose timer it is; nobody's if it goes by true time.
    pub(crate) fn node(self) -> Option<NodeId> {
        match self {
            Basis::True => None,
            Basis::Monotonic(node) | Basis::Wall(node) | Basis::Running(node) => Some(node),
        }
    }
}

/// When a timer that is set now will be due.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Due {
    /// At this true time, in this place among the events of that instant.
    At { ns: u64, sequence: Sequence },
    /// The process is stopped, with this much left to run.
    Left { ns: u64 },
}

/// What the engine's heap shall hold.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Entry {
    pub(crate) at_ns: u64,
    pub(crate) sequence: Sequence,
    pub(crate) event: Event,
}

/// What follows from an entry that came up.
#[derive(Debug)]
pub(crate) enum Outcome {
    /// Nobody waits for it any more.
    Stale,
    /// The timer was put off.
    Rescheduled(Entry),
    /// The timer is due: who waits for it, and by what it ran.
    Due(Option<Waiter>, Basis),
}

pub(crate) struct Timers {
    /// Of the timers that somebody waits for, those that a run goes on for are counted here. The heap's entries are not:
    /// most time-outs are dropped long before they come up.
    pending: PendingCount,
    slots: Vec<Slot>,
    /// Slots that nobody uses and that had no entry in the heap when they became free.
    clean: Vec<u32>,
    /// Slots that nobody uses and that had one, the last freed one last, by the weight of their last timer.
    trailing: [Vec<u32>; 2],
}

struct Slot {
    /// Counts entries of the slot in the heap: only the last one means anything.
    generation: u32,
    /// When that one comes up; absent if it did.
    entry_at: Option<u64>,
    basis: Basis,
    activity: Activity,
    /// What the clock must show; unused for running time.
    target: i64,
    state: State,
    waiter: Option<Waiter>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum State {
    /// Nobody uses the slot.
    Free,
    /// Somebody uses it, and waits for nothing now.
    Idle,
    /// Due at this true time, in this place among the events of that instant.
    Armed { at_ns: u64, sequence: Sequence },
    /// The process is stopped, with this much left to run.
    Frozen { left_ns: u64 },
    /// It came up.
    Due,
}

impl Timers {
    pub(crate) fn new(pending: PendingCount) -> Self {
        Timers { pending, slots: Vec::new(), clean: Vec::new(), trailing: Default::default() }
    }

    /// Begins a timer; tells its slot, and what the heap shall hold if it holds nothing that comes up in time.
    pub(crate) fn begin(
        &mut self,
        basis: Basis,
        activity: Activity,
        target: i64,
        due: Due,
    ) -> (u32, Option<Entry>) {
        let index = self.take_slot(activity, due);
        let slot = &mut self.slots[index as usize];
        assert!(slot.state == State::Free && slot.waiter.is_none(), "a timer slot is used twice");
        (slot.basis, slot.activity, slot.target) = (basis, activity, target);
        match due {
            Due::At { ns, sequence } => (index, self.arm(index, ns, sequence)),
            Due::Left { ns } => {
                slot.state = State::Frozen { left_ns: ns };
                (index, None)
            }
        }
    }

    fn arm(&mut self, index: u32, at_ns: u64, sequence: Sequence) -> Option<Entry> {
        let slot = &mut self.slots[index as usize];
        let was_counted = slot.is_pending();
        let entry = slot.arm(index, at_ns, sequence);
        self.pending.add(usize::from(slot.is_pending() && !was_counted));
        entry
    }

    fn disarm(&mut self, index: u32, state: State) {
        let slot = &mut self.slots[index as usize];
        self.pending.remove(usize::from(slot.is_pending()));
        slot.state = state;
    }

    /// A slot that nobody uses: if possible one whose entry comes up no later than the timer is due.
    fn take_slot(&mut self, activity: Activity, due: Due) -> u32 {
        let trailing = &mut self.trailing[activity as usize];
        let in_time = |entry_at: u64| matches!(due, Due::At { ns, .. } if entry_at <= ns);
        if let Some(&slot) = trailing.last()
            && self.slots[slot as usize].entry_at.is_none_or(in_time)
        {
            trailing.pop();
            return slot;
        }
        self.clean.pop().unwrap_or_else(|| {
            self.slots.push(Slot {
                generation: 0,
                entry_at: None,
                basis: Basis::True,
                activity,
                target: 0,
                state: State::Free,
                waiter: None,
            });
            self.slots.len() as u32 - 1
        })
    }

    pub(crate) fn basis(&self, slot: u32) -> Basis {
        self.slots[slot as usize].basis
    }

    /// Lets a timer be due at another time, whatever it was set to before.
    pub(crate) fn set(&mut self, slot: u32, target: i64, at_ns: u64, sequence: Sequence) -> Option<Entry> {
        self.slots[slot as usize].target = target;
        self.arm(slot, at_ns, sequence)
    }

    /// Lets a timer never be due, until it is set again.
    pub(crate) fn stop(&mut self, slot: u32) {
        self.disarm(slot, State::Idle);
    }

    pub(crate) fn free(&mut self, index: u32) {
        self.disarm(index, State::Free);
        let slot = &mut self.slots[index as usize];
        slot.waiter = None;
        match slot.entry_at {
            None => self.clean.push(index),
            Some(_) => self.trailing[slot.activity as usize].push(index),
        }
    }

    pub(crate) fn poll(&mut self, slot: u32, caller: Caller<'_>) -> Poll<()> {
        let slot = &mut self.slots[slot as usize];
        if slot.state == State::Due {
            return Poll::Ready(());
        }
        slot.waiter = Some(caller.waiter());
        Poll::Pending
    }

    /// An entry comes up: the timer is due, or its deadline was put off, or nobody waits for it any more.
    pub(crate) fn fire(&mut self, now_ns: u64, event: Event) -> Outcome {
        let slot = &mut self.slots[event.slot as usize];
        if slot.generation != event.generation {
            return Outcome::Stale;
        }
        slot.entry_at = None;
        match slot.state {
            State::Armed { at_ns, sequence } if at_ns > now_ns => {
                Outcome::Rescheduled(slot.entry(event.slot, at_ns, sequence))
            }
            State::Armed { .. } => {
                let outcome = Outcome::Due(slot.waiter.take(), slot.basis);
                self.disarm(event.slot, State::Due);
                outcome
            }
            State::Free | State::Idle | State::Frozen { .. } | State::Due => Outcome::Stale,
        }
    }

    /// A process stops: what it still has to run waits.
    pub(crate) fn freeze(&mut self, now_ns: u64, node: NodeId) {
        for index in 0..self.slots.len() {
            let slot = &self.slots[index];
            if let (true, State::Armed { at_ns, .. }) = (slot.basis == Basis::Running(node), slot.state) {
                self.disarm(index as u32, State::Frozen { left_ns: at_ns - now_ns });
            }
        }
    }

    /// A process runs again, and what it still has to run goes on. Who had nothing left to run may go on now.
    pub(crate) fn thaw(
        &mut self,
        now_ns: u64,
        node: NodeId,
        reserve: impl FnMut() -> Sequence,
        entries: &mut Vec<Entry>,
    ) -> Vec<Waiter> {
        let mut due = Vec::new();
        for slot in &mut self.slots {
            if slot.basis == Basis::Running(node) && slot.state == (State::Frozen { left_ns: 0 }) {
                slot.state = State::Due;
                due.extend(slot.waiter.take());
            }
        }
        let resumed_deadline = |slot: &Slot| match slot.state {
            State::Frozen { left_ns } if slot.basis == Basis::Running(node) => {
                Some(now_ns.saturating_add(left_ns))
            }
            _ => None,
        };
        self.rearm(resumed_deadline, reserve, entries);
        due
    }

    /// Clocks were stepped or run at another rate. `when` tells, of a timer's basis and target, when it is due
    /// now; nothing if no clock of its own changed.
    pub(crate) fn clocks_changed(
        &mut self,
        when: impl Fn(Basis, i64) -> Option<u64>,
        reserve: impl FnMut() -> Sequence,
        entries: &mut Vec<Entry>,
    ) {
        let moves = |slot: &Slot| match slot.state {
            State::Armed { at_ns, .. } => when(slot.basis, slot.target).filter(|at| *at != at_ns),
            _ => None,
        };
        self.rearm(moves, reserve, entries);
    }

    /// Arms timers anew. Those that are overdue at once fire in the order in which they would have fired.
    fn rearm(
        &mut self,
        when: impl Fn(&Slot) -> Option<u64>,
        mut reserve: impl FnMut() -> Sequence,
        entries: &mut Vec<Entry>,
    ) {
        let moved = |(index, slot): (usize, &Slot)| when(slot).map(|at_ns| (at_ns, slot.target, index));
        let mut moved: Vec<(u64, i64, usize)> = self.slots.iter().enumerate().filter_map(moved).collect();
        moved.sort_unstable();
        for (at_ns, _, index) in moved {
            entries.extend(self.arm(index as u32, at_ns, reserve()));
        }
    }
}

impl Slot {
    /// Whether a run goes on until it is due.
    fn is_pending(&self) -> bool {
        self.activity == Activity::Foreground && matches!(self.state, State::Armed { .. })
    }

    /// Lets the timer be due; tells what the heap shall hold unless something is there that comes up in time.
    fn arm(&mut self, index: u32, at_ns: u64, sequence: Sequence) -> Option<Entry> {
        self.state = State::Armed { at_ns, sequence };
        if self.entry_at.is_some_and(|entry_at| entry_at <= at_ns) {
            return None;
        }
        self.generation += 1;
        Some(self.entry(index, at_ns, sequence))
    }

    fn entry(&mut self, index: u32, at_ns: u64, sequence: Sequence) -> Entry {
        self.entry_at = Some(at_ns);
        Entry { at_ns, sequence, event: Event { slot: index, generation: self.generation } }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::task::Waker;

    use crate::engine::EventQueue;

    const NODE: NodeId = NodeId(0);

    /// Timers, and what the heap was asked to hold.
    struct Fixture {
        timers: Timers,
        queue: EventQueue<Event>,
        heap: Vec<Entry>,
    }

    impl Fixture {
        fn new() -> Self {
            let queue = EventQueue::new();
            Fixture { timers: Timers::new(queue.pending()), queue, heap: Vec::new() }
        }

        fn begin(&mut self, basis: Basis, at_ns: u64) -> u32 {
            let due = Due::At { ns: at_ns, sequence: self.queue.reserve() };
            let (slot, entry) = self.timers.begin(basis, Activity::Foreground, at_ns as i64, due);
            self.heap.extend(entry);
            slot
        }

        /// Lets the earliest entry come up; tells when, and what follows.
        fn next(&mut self) -> (u64, Outcome) {
            let first =
                self.heap.iter().enumerate().min_by_key(|(_, entry)| entry.at_ns).expect("an entry").0;
            let entry = self.heap.remove(first);
            let outcome = self.timers.fire(entry.at_ns, entry.event);
            if let Outcome::Rescheduled(entry) = outcome {
                self.heap.push(entry);
            }
            (entry.at_ns, outcome)
        }

        fn poll_due(&mut self, slot: u32) -> bool {
            self.timers.poll(slot, Waker::noop().into()).is_ready()
        }
    }

    #[test]
    fn a_time_out_that_is_dropped_leaves_its_entry_to_the_next_one() {
        let mut fixture = Fixture::new();
        for sent_ns in 0..1_000 {
            let slot = fixture.begin(Basis::Monotonic(NODE), sent_ns + 5_000);
            fixture.timers.free(slot);
        }
        let last = fixture.begin(Basis::Monotonic(NODE), 9_000);
        assert_eq!(fixture.heap.len(), 1);
        assert!(matches!(fixture.next(), (5_000, Outcome::Rescheduled(_))) && !fixture.poll_due(last));
        assert!(matches!(fixture.next(), (9_000, Outcome::Due(..))) && fixture.poll_due(last));
    }

    #[test]
    fn an_earlier_timer_needs_an_entry_of_its_own() {
        let mut fixture = Fixture::new();
        let slot = fixture.begin(Basis::True, 5_000);
        fixture.timers.free(slot);
        let early = fixture.begin(Basis::True, 100);
        assert!(matches!(fixture.next(), (100, Outcome::Due(..))) && fixture.poll_due(early));
        assert!(matches!(fixture.next(), (5_000, Outcome::Stale)));
    }

    #[test]
    fn a_pause_preserves_remaining_work() {
        let mut fixture = Fixture::new();
        let work = fixture.begin(Basis::Running(NODE), 1_000);
        let other = fixture.begin(Basis::Running(NodeId(1)), 1_500);
        fixture.timers.freeze(400, NODE);
        assert!(matches!(fixture.next(), (1_000, Outcome::Stale)));
        let (queue, mut entries) = (&fixture.queue, Vec::new());
        let due = fixture.timers.thaw(2_000, NODE, || queue.reserve(), &mut entries);
        assert!(due.is_empty());
        fixture.heap.extend(entries);
        assert!(matches!(fixture.next(), (1_500, Outcome::Due(..))) && fixture.poll_due(other));
        assert!(matches!(fixture.next(), (2_600, Outcome::Due(..))) && fixture.poll_due(work));
    }

    #[test]
    fn a_step_of_a_clock_moves_only_its_own_timers() {
        let mut fixture = Fixture::new();
        let (wall, monotonic) =
            (fixture.begin(Basis::Wall(NODE), 1_000), fixture.begin(Basis::Monotonic(NODE), 1_000));
        let (queue, mut entries) = (&fixture.queue, Vec::new());
        let when = |basis, target: i64| (basis == Basis::Wall(NODE)).then_some(target as u64 - 600);
        fixture.timers.clocks_changed(when, || queue.reserve(), &mut entries);
        fixture.heap.extend(entries);
        assert!(matches!(fixture.next(), (400, Outcome::Due(..))));
        assert!(fixture.poll_due(wall) && !fixture.poll_due(monotonic));
    }
}
