//! What is to come, in one total order: by true time, and within an instant by place.
//!
//! Most events lead to one other event. So the first of the heap stays where it is while it happens, and the next
//! one that is scheduled takes its place: that moves half as much as taking one out and putting another in.

use std::cell::{Cell, RefCell};
use std::cmp::Ordering;
use std::collections::BinaryHeap;
use std::fmt::Debug;
use std::rc::Rc;

use super::RunEnd;

/// So many steps at one instant are no work but a loop that never lets time pass.
const STEPS_PER_INSTANT_MAX: u64 = 10_000_000;

/// A place among the events of one instant, whatever instant that will be.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Sequence(u64);

/// Whether a run goes on for the sake of an event.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Activity {
    /// It does.
    Foreground,
    /// It is a heartbeat: if only such events are left, nothing happens any more.
    Idle,
}

/// Counts what a run goes on for: events, and timers that somebody waits for.
#[derive(Clone, Debug, Default)]
pub(crate) struct PendingCount(Rc<Cell<usize>>);

impl PendingCount {
    pub(crate) fn add(&self, number: usize) {
        self.0.set(self.0.get() + number);
    }

    pub(crate) fn remove(&self, number: usize) {
        self.0.set(self.0.get() - number);
    }

    pub(crate) fn is_zero(&self) -> bool {
        self.0.get() == 0
    }
}

/// True time, and the events that are to come.
pub(crate) struct EventQueue<E> {
    now_ns: Cell<u64>,
    next_sequence: Cell<u64>,
    /// Steps since time went on.
    steps: Cell<u64>,
    pending: PendingCount,
    events: RefCell<Events<E>>,
    #[cfg(all(feature = "madsim", madsim))]
    is_in_wrong_order: bool,
}

struct Events<E> {
    heap: BinaryHeap<Scheduled<E>>,
    /// Whether the first of them has happened already.
    is_root_consumed: bool,
}

#[derive(Clone, Copy)]
struct Scheduled<E> {
    /// True time and place in one number: one comparison orders two events.
    key: u128,
    activity: Activity,
    event: E,
}

impl<E: Copy + Debug> EventQueue<E> {
    pub(crate) fn new() -> Self {
        EventQueue {
            now_ns: Cell::new(0),
            next_sequence: Cell::new(0),
            steps: Cell::new(0),
            pending: PendingCount::default(),
            events: RefCell::new(Events { heap: BinaryHeap::with_capacity(64), is_root_consumed: false }),
            #[cfg(all(feature = "madsim", madsim))]
            is_in_wrong_order: false,
        }
    }

    /// One with a planted fault: what is scheduled last for an instant comes first.
    #[cfg(all(feature = "madsim", madsim))]
    pub(crate) fn in_wrong_order() -> Self {
        EventQueue { is_in_wrong_order: true, ..EventQueue::new() }
    }

    /// True time, in nanoseconds since the start.
    pub(crate) fn now_ns(&self) -> u64 {
        self.now_ns.get()
    }

    /// What is counted as mattering.
    pub(crate) fn pending(&self) -> PendingCount {
        self.pending.clone()
    }

    /// Reserves the next place among the events of whatever instant.
    pub(crate) fn reserve(&self) -> Sequence {
        Sequence(self.next_sequence.replace(self.next_sequence.get() + 1))
    }

    /// Lets an event happen at `at_ns`, in a place that was reserved.
    #[inline(always)]
    pub(crate) fn schedule(&self, at_ns: u64, sequence: Sequence, activity: Activity, event: E) {
        assert!(at_ns >= self.now_ns.get(), "an event in the past: {event:?} at {at_ns} ns");
        self.pending.add(usize::from(activity == Activity::Foreground));
        #[cfg(all(feature = "madsim", madsim))]
        let sequence = if self.is_in_wrong_order { Sequence(!sequence.0) } else { sequence };
        let key = u128::from(at_ns) << 64 | u128::from(sequence.0);
        self.events.borrow_mut().put(Scheduled { key, activity, event });
    }

    /// The next event, whose time it is now; or why there is none: only heartbeats are left, or it comes after
    /// `until_ns`, which it is then.
    #[inline(always)]
    pub(crate) fn next(&self, until_ns: u64) -> Result<E, RunEnd> {
        if self.pending.is_zero() {
            return Err(RunEnd::Quiescent);
        }
        let now_ns = self.now_ns.get();
        let Some(next) = self.events.borrow_mut().take_until(until_ns) else {
            self.now_ns.set(now_ns.max(until_ns));
            return Err(RunEnd::TimeLimit);
        };
        self.pending.remove(usize::from(next.activity == Activity::Foreground));
        if next.at_ns() > now_ns {
            self.now_ns.set(next.at_ns());
            self.steps.set(0);
        }
        self.count_step();
        Ok(next.event)
    }

    /// When the next event happens, if there is any.
    #[cfg(test)]
    pub(crate) fn next_at(&self) -> Option<u64> {
        let mut events = self.events.borrow_mut();
        events.pop_consumed();
        events.heap.peek().map(Scheduled::at_ns)
    }

    /// Counts what is done at one instant.
    pub(crate) fn count_step(&self) {
        self.steps.set(self.steps.get() + 1);
        let has_progress = self.steps.get() <= STEPS_PER_INSTANT_MAX;
        assert!(has_progress, "no progress: time stands still at {} ns", self.now_ns.get());
    }
}

impl<E: Copy> Events<E> {
    #[inline(always)]
    fn put(&mut self, event: Scheduled<E>) {
        if !std::mem::take(&mut self.is_root_consumed) {
            self.heap.push(event);
        } else if let Some(mut first) = self.heap.peek_mut() {
            *first = event;
        }
    }

    fn pop_consumed(&mut self) {
        if std::mem::take(&mut self.is_root_consumed) {
            self.heap.pop();
        }
    }

    #[inline(always)]
    fn take_until(&mut self, until_ns: u64) -> Option<Scheduled<E>> {
        self.pop_consumed();
        let next = self.heap.peek().filter(|next| next.at_ns() <= until_ns).copied();
        self.is_root_consumed = next.is_some();
        next
    }
}

impl<E> Scheduled<E> {
    fn at_ns(&self) -> u64 {
        (self.key >> 64) as u64
    }
}

impl<E> PartialEq for Scheduled<E> {
    fn eq(&self, other: &Self) -> bool {
        self.key == other.key
    }
}

impl<E> Eq for Scheduled<E> {}

impl<E> PartialOrd for Scheduled<E> {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }

    // The heap asks no more than this, and one comparison of two numbers answers it.
    fn le(&self, other: &Self) -> bool {
        self.key >= other.key
    }

    fn ge(&self, other: &Self) -> bool {
        self.key <= other.key
    }
}

impl<E> Ord for Scheduled<E> {
    /// The heap gives the greatest first, so earlier is greater.
    fn cmp(&self, other: &Self) -> Ordering {
        other.key.cmp(&self.key)
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use proptest::prelude::*;

    use super::*;

    proptest! {
        /// `None` lets the next event happen, a number schedules one so much later.
        #[test]
        fn events_are_ordered_by_time_then_sequence(actions in proptest::collection::vec(proptest::option::of(0u64..6), 0..200)) {
            let (queue, mut expected) = (EventQueue::new(), BTreeMap::new());
            let actions = actions.into_iter().enumerate().chain((0..200).map(|_| (0, None)));
            for (number, action) in actions {
                match action {
                    Some(later) => {
                        let (at_ns, sequence) = (queue.now_ns() + later, queue.reserve());
                        queue.schedule(at_ns, sequence, Activity::Foreground, number);
                        expected.insert((at_ns, sequence.0), number);
                    }
                    None => {
                        let next = expected.pop_first();
                        prop_assert_eq!(queue.next(u64::MAX).ok(), next.map(|(_, number)| number));
                        prop_assert!(next.is_none_or(|((at_ns, _), _)| at_ns == queue.now_ns()));
                    }
                }
            }
        }
    }
}
