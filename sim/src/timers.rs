//! Timers on true time, a host clock or the running time of a process.
//!
//! Cancellation is lazy. A dropped timeout leaves its entry in the event queue, and the next timer with the
//! same or a later deadline inherits the slot and the entry. If the entry fires early, it is requeued for the
//! real deadline. A request that completes within its timeout therefore needs no heap operation. A requeued
//! entry uses the sequence number that was reserved when the timer was armed.

use std::task::Poll;

use crate::engine::{Activity, PendingCount, Sequence};
use crate::event::Timer as Event;
use crate::ids::NodeId;
use crate::waiting::{Caller, Waiter};

/// The time source of a timer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Basis {
    /// True time, which is not available to node code.
    True,
    /// The node's monotonic clock, used for sleeps and timeouts.
    Monotonic(NodeId),
    /// The node's wall clock. A clock step can make the timer fire earlier or later.
    Wall(NodeId),
    /// The running time of the process, which does not advance during a halt.
    Running(NodeId),
}

impl Basis {
    /// Returns the node that provides the time, or `None` for true time.
    pub(crate) fn node(self) -> Option<NodeId> {
        match self {
            Basis::True => None,
            Basis::Monotonic(node) | Basis::Wall(node) | Basis::Running(node) => Some(node),
        }
    }
}

/// The deadline of a new timer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Due {
    /// Due at this true time, with this sequence number.
    At { ns: u64, sequence: Sequence },
    /// The process is halted with this much running time left.
    Left { ns: u64 },
}

/// An entry that the caller must add to the event queue.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Entry {
    pub(crate) at_ns: u64,
    pub(crate) sequence: Sequence,
    pub(crate) event: Event,
}

/// The result of firing a queue entry.
#[derive(Debug)]
pub(crate) enum TimerOutcome {
    /// The entry no longer belongs to an armed timer.
    Stale,
    /// The deadline is later, so the caller must queue this entry.
    Rescheduled(Entry),
    /// The timer expired. Contains its waiter, if any, and its time source.
    Due(Option<Waiter>, Basis),
}

pub(crate) struct Timers {
    /// Armed foreground timers are counted here instead of their queue entries, because most timeouts are
    /// dropped long before they fire.
    pending: PendingCount,
    slots: Vec<Slot>,
    /// Free slots that had no queue entry when they were freed.
    clean: Vec<u32>,
    /// Stacks of free slots that still had a queue entry, indexed by the activity of their last timer.
    trailing: [Vec<u32>; 2],
}

struct Slot {
    /// Generation of the slot's latest queue entry. Older entries are stale.
    generation: u32,
    /// True time of that entry, or `None` if it has fired.
    entry_at: Option<u64>,
    basis: Basis,
    activity: Activity,
    /// The deadline as a clock reading, in nanoseconds. Unused for running time.
    target: i64,
    state: State,
    waiter: Option<Waiter>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum State {
    Free,
    /// Allocated but not armed.
    Idle,
    /// Due at this true time, with this sequence number.
    Armed {
        at_ns: u64,
        sequence: Sequence,
    },
    /// The process is halted with this much running time left.
    Frozen {
        left_ns: u64,
    },
    /// Expired.
    Due,
}

impl Timers {
    pub(crate) fn new(pending: PendingCount) -> Self {
        Timers { pending, slots: Vec::new(), clean: Vec::new(), trailing: Default::default() }
    }

    /// Starts a timer. Returns its slot and, if one is needed, a new entry to queue.
    #[inline(always)]
    pub(crate) fn begin(
        &mut self,
        basis: Basis,
        activity: Activity,
        target: i64,
        due: Due,
    ) -> (u32, Option<Entry>) {
        let index = self.take_slot(activity, due);
        let slot = &mut self.slots[index as usize];
        assert!(slot.state == State::Free && slot.waiter.is_none(), "the timer slot is already in use");
        (slot.basis, slot.activity, slot.target) = (basis, activity, target);
        match due {
            Due::At { ns, sequence } => (index, self.arm(index, ns, sequence)),
            Due::Left { ns } => {
                slot.state = State::Frozen { left_ns: ns };
                (index, None)
            }
        }
    }

    #[inline(always)]
    fn arm(&mut self, index: u32, at_ns: u64, sequence: Sequence) -> Option<Entry> {
        let slot = &mut self.slots[index as usize];
        let was_counted = slot.is_pending();
        let entry = slot.arm(index, at_ns, sequence);
        self.pending.add(usize::from(slot.is_pending() && !was_counted));
        entry
    }

    #[inline(always)]
    fn disarm(&mut self, index: u32, state: State) {
        let slot = &mut self.slots[index as usize];
        self.pending.remove(usize::from(slot.is_pending()));
        slot.state = state;
    }

    /// Allocates a slot, preferring one whose leftover entry fires no later than `due`.
    #[inline(always)]
    fn take_slot(&mut self, activity: Activity, due: Due) -> u32 {
        let trailing = &mut self.trailing[activity as usize];
        let in_time = |entry_at: u64| matches!(due, Due::At { ns, .. } if entry_at <= ns);
        if let Some(&slot) = trailing.last()
            && self.slots[slot as usize].entry_at.is_none_or(in_time)
        {
            trailing.pop();
            return slot;
        }
        self.clean.pop().unwrap_or_else(|| self.add_slot(activity))
    }

    #[cold]
    fn add_slot(&mut self, activity: Activity) -> u32 {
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
    }

    /// Resets a timer's deadline. Returns a new entry to queue if one is needed.
    #[inline(always)]
    pub(crate) fn set(&mut self, slot: u32, target: i64, at_ns: u64, sequence: Sequence) -> Option<Entry> {
        self.slots[slot as usize].target = target;
        self.arm(slot, at_ns, sequence)
    }

    /// Disarms the timer until it is set again.
    #[inline(always)]
    pub(crate) fn stop(&mut self, slot: u32) {
        self.disarm(slot, State::Idle);
    }

    #[inline(always)]
    pub(crate) fn free(&mut self, index: u32) {
        self.disarm(index, State::Free);
        let slot = &mut self.slots[index as usize];
        slot.waiter = None;
        match slot.entry_at {
            None => self.clean.push(index),
            Some(_) => self.trailing[slot.activity as usize].push(index),
        }
    }

    #[inline(always)]
    pub(crate) fn poll(&mut self, slot: u32, caller: Caller<'_>) -> Poll<()> {
        let slot = &mut self.slots[slot as usize];
        if slot.state == State::Due {
            return Poll::Ready(());
        }
        caller.register(&mut slot.waiter);
        Poll::Pending
    }

    /// Handles a queue entry that has fired.
    #[inline(always)]
    pub(crate) fn fire(&mut self, now_ns: u64, event: Event) -> TimerOutcome {
        let slot = &mut self.slots[event.slot as usize];
        if slot.generation != event.generation {
            return TimerOutcome::Stale;
        }
        slot.entry_at = None;
        match slot.state {
            State::Armed { at_ns, sequence } if at_ns > now_ns => {
                TimerOutcome::Rescheduled(slot.entry(event.slot, at_ns, sequence))
            }
            State::Armed { .. } => {
                let outcome = TimerOutcome::Due(slot.waiter.take(), slot.basis);
                self.disarm(event.slot, State::Due);
                outcome
            }
            State::Free | State::Idle | State::Frozen { .. } | State::Due => TimerOutcome::Stale,
        }
    }

    /// Suspends the running-time timers of a halted process.
    pub(crate) fn freeze(&mut self, now_ns: u64, node: NodeId) {
        for index in 0..self.slots.len() {
            let slot = &self.slots[index];
            if let (true, State::Armed { at_ns, .. }) = (slot.basis == Basis::Running(node), slot.state) {
                self.disarm(index as u32, State::Frozen { left_ns: at_ns - now_ns });
            }
        }
    }

    /// Resumes the running-time timers of a process. Returns the waiters of those with no time left.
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

    /// Rearms timers after a clock step or rate change. `when` maps a timer's basis and target to its new
    /// deadline in true time, or to `None` if its clock is unaffected.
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

    /// Rearms the timers that `when` selects. Timers that become overdue together fire in their original
    /// deadline order.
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
    /// Returns `true` if this timer keeps the run alive.
    fn is_pending(&self) -> bool {
        self.activity == Activity::Foreground && matches!(self.state, State::Armed { .. })
    }

    /// Arms the timer. Returns an entry to queue, or `None` if the existing entry fires early enough.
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

    /// Timers with a stand-in for the event heap.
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

        /// Fires the earliest entry and returns its time and outcome.
        fn next(&mut self) -> (u64, TimerOutcome) {
            let first =
                self.heap.iter().enumerate().min_by_key(|(_, entry)| entry.at_ns).expect("an entry").0;
            let entry = self.heap.remove(first);
            let outcome = self.timers.fire(entry.at_ns, entry.event);
            if let TimerOutcome::Rescheduled(entry) = outcome {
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
        assert!(matches!(fixture.next(), (5_000, TimerOutcome::Rescheduled(_))) && !fixture.poll_due(last));
        assert!(matches!(fixture.next(), (9_000, TimerOutcome::Due(..))) && fixture.poll_due(last));
    }

    #[test]
    fn an_earlier_timer_needs_an_entry_of_its_own() {
        let mut fixture = Fixture::new();
        let slot = fixture.begin(Basis::True, 5_000);
        fixture.timers.free(slot);
        let early = fixture.begin(Basis::True, 100);
        assert!(matches!(fixture.next(), (100, TimerOutcome::Due(..))) && fixture.poll_due(early));
        assert!(matches!(fixture.next(), (5_000, TimerOutcome::Stale)));
    }

    #[test]
    fn a_pause_preserves_remaining_work() {
        let mut fixture = Fixture::new();
        let work = fixture.begin(Basis::Running(NODE), 1_000);
        let other = fixture.begin(Basis::Running(NodeId(1)), 1_500);
        fixture.timers.freeze(400, NODE);
        assert!(matches!(fixture.next(), (1_000, TimerOutcome::Stale)));
        let (queue, mut entries) = (&fixture.queue, Vec::new());
        let due = fixture.timers.thaw(2_000, NODE, || queue.reserve(), &mut entries);
        assert!(due.is_empty());
        fixture.heap.extend(entries);
        assert!(matches!(fixture.next(), (1_500, TimerOutcome::Due(..))) && fixture.poll_due(other));
        assert!(matches!(fixture.next(), (2_600, TimerOutcome::Due(..))) && fixture.poll_due(work));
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
        assert!(matches!(fixture.next(), (400, TimerOutcome::Due(..))));
        assert!(fixture.poll_due(wall) && !fixture.poll_due(monotonic));
    }
}
