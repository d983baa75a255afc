//! The event queue, totally ordered by true time and then by sequence number.
//!
//! Most new events are message arrivals, which precede almost everything else. The earliest events are therefore kept
//! in a short sorted list, where such an event is a push and a pop. A heap takes the rest.

use std::cell::{Cell, RefCell};
use std::cmp::Ordering;
use std::collections::BinaryHeap;
use std::fmt::Debug;
use std::rc::Rc;

use super::RunEnd;

/// Number of steps at one instant beyond which the run is considered livelocked.
const STEPS_PER_INSTANT_MAX: u64 = 10_000_000;

/// Maximum length of the sorted list, which bounds the cost of an insertion.
const FRONT_MAX: usize = 32;

/// A sequence number that orders simultaneous events. It can be reserved before the event's time is known.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Sequence(u64);

/// The effect of an event or timer on quiescence.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Activity {
    /// Keeps the run alive.
    Foreground,
    /// Housekeeping, such as a heartbeat. The run ends when only idle events remain.
    Idle,
}

/// A shared count of the foreground events and armed foreground timers that keep a run alive.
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

/// The current true time and the scheduled events.
pub(crate) struct EventQueue<E> {
    now_ns: Cell<u64>,
    next_sequence: Cell<u64>,
    /// Number of steps since time last advanced.
    steps: Cell<u64>,
    pending: PendingCount,
    events: RefCell<Events<E>>,
    #[cfg(all(feature = "madsim", madsim))]
    is_in_wrong_order: bool,
}

struct Events<E> {
    /// The earliest events, latest first. All of them precede those in `heap`.
    front: Vec<Scheduled<E>>,
    heap: BinaryHeap<Scheduled<E>>,
}

#[derive(Clone, Copy)]
struct Scheduled<E> {
    /// True time and sequence number, packed so that one comparison orders two events.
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
            events: RefCell::new(Events { front: Vec::with_capacity(FRONT_MAX), heap: BinaryHeap::new() }),
            #[cfg(all(feature = "madsim", madsim))]
            is_in_wrong_order: false,
        }
    }

    /// Creates a deliberately broken queue that fires simultaneous events in reverse order.
    #[cfg(all(feature = "madsim", madsim))]
    pub(crate) fn in_wrong_order() -> Self {
        EventQueue { is_in_wrong_order: true, ..EventQueue::new() }
    }

    /// Returns true time, in nanoseconds since the start of the run.
    pub(crate) fn now_ns(&self) -> u64 {
        self.now_ns.get()
    }

    pub(crate) fn pending(&self) -> PendingCount {
        self.pending.clone()
    }

    /// Reserves the next sequence number.
    pub(crate) fn reserve(&self) -> Sequence {
        Sequence(self.next_sequence.replace(self.next_sequence.get() + 1))
    }

    /// Schedules `event` at `at_ns` with a previously reserved sequence number.
    #[inline(always)]
    pub(crate) fn schedule(&self, at_ns: u64, sequence: Sequence, activity: Activity, event: E) {
        assert!(at_ns >= self.now_ns.get(), "event scheduled in the past");
        self.pending.add(usize::from(activity == Activity::Foreground));
        #[cfg(all(feature = "madsim", madsim))]
        let sequence = if self.is_in_wrong_order { Sequence(!sequence.0) } else { sequence };
        let key = u128::from(at_ns) << 64 | u128::from(sequence.0);
        self.events.borrow_mut().put(Scheduled { key, activity, event });
    }

    /// Advances time to the next event and returns it.
    ///
    /// Fails with `Quiescent` if only idle events remain. If the next event is later than `until_ns`,
    /// advances to `until_ns` and fails with `TimeLimit`.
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

    /// Returns the time of the next event, or `None` if the queue is empty.
    #[cfg(test)]
    pub(crate) fn next_at(&self) -> Option<u64> {
        let events = self.events.borrow();
        events.front.last().or(events.heap.peek()).map(Scheduled::at_ns)
    }

    /// Counts a step at the current instant, and panics on livelock.
    pub(crate) fn count_step(&self) {
        self.steps.set(self.steps.get() + 1);
        let has_progress = self.steps.get() <= STEPS_PER_INSTANT_MAX;
        assert!(has_progress, "no progress: simulated time is stalled at {} ns", self.now_ns.get());
    }
}

impl<E: Copy> Events<E> {
    #[inline(always)]
    fn put(&mut self, event: Scheduled<E>) {
        if self.front.len() == FRONT_MAX {
            self.spill();
        }
        if self.heap.peek().is_some_and(|first| first.key < event.key) {
            return self.put_late(event);
        }
        let mut position = self.front.len();
        self.front.push(event);
        let front = &mut self.front[..];
        while position > 0 && front[position - 1].key < event.key {
            front[position] = front[position - 1];
            position -= 1;
        }
        front[position] = event;
    }

    #[inline(never)]
    fn put_late(&mut self, event: Scheduled<E>) {
        self.heap.push(event);
    }

    /// Moves the later half of the list to the heap.
    #[cold]
    fn spill(&mut self) {
        self.heap.extend(self.front.drain(..FRONT_MAX / 2));
    }

    #[inline(always)]
    fn take_until(&mut self, until_ns: u64) -> Option<Scheduled<E>> {
        if self.front.is_empty() {
            self.refill();
        }
        self.front.pop_if(|next| next.at_ns() <= until_ns)
    }

    /// Fills half of the empty list from the heap.
    #[inline(never)]
    fn refill(&mut self) {
        self.front.extend(std::iter::from_fn(|| self.heap.pop()).take(FRONT_MAX / 2));
        self.front.reverse();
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

    // `BinaryHeap` uses only `le` and `ge`, and each needs just one integer comparison.
    fn le(&self, other: &Self) -> bool {
        self.key >= other.key
    }

    fn ge(&self, other: &Self) -> bool {
        self.key <= other.key
    }
}

impl<E> Ord for Scheduled<E> {
    /// Reverses the order, because `BinaryHeap` is a max-heap.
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
        /// `None` pops the next event; `Some(delay)` schedules one.
        #[test]
        fn events_are_ordered_by_time_then_sequence(actions in proptest::collection::vec(proptest::option::weighted(0.75, 0u64..6), 0..200)) {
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
