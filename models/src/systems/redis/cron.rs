//! `serverCron`, which Redis runs ten times a second. Only runs that have work to do are simulated.

use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use fencepost_sim::Node;

/// `hz 10`.
const PERIOD: Duration = Duration::from_millis(100);

/// Wakes the event loop when `serverCron` is due.
#[derive(Clone, Debug)]
pub(super) struct Cron {
    node: Node,
    state: Rc<State>,
}

#[derive(Debug, Default)]
struct State {
    /// The wall-clock time of the next scheduled work, if any.
    awaited_ms: Cell<Option<i64>>,
    /// The generation of the current timer. Older timers are ignored.
    timer: Cell<u64>,
    is_due: Cell<bool>,
    event_loop: RefCell<Option<Waker>>,
}

impl Cron {
    pub(super) fn new(node: &Node) -> Self {
        Cron { node: node.clone(), state: Rc::default() }
    }

    /// Schedules a run for wall-clock time `next_ms`, unless one is due by then. After a clock step,
    /// `next_ms` can precede the scheduled time.
    pub(super) fn schedule(&self, next_ms: Option<i64>) {
        let is_early =
            |next_ms: &i64| self.state.awaited_ms.get().is_none_or(|awaited_ms| *next_ms < awaited_ms);
        if let Some(next_ms) = next_ms.filter(is_early) {
            self.state.awaited_ms.set(Some(next_ms));
            self.state.timer.set(self.state.timer.get() + 1);
            self.node.spawn(self.clone().wait(self.state.timer.get(), next_ms));
        }
    }

    async fn wait(self, timer: u64, next_ms: i64) {
        self.node.idle_until_wall(next_ms.saturating_mul(1_000_000)).await;
        let into_period = self.node.monotonic_ns() % PERIOD.as_nanos() as u64;
        self.node.idle(PERIOD - Duration::from_nanos(into_period)).await;
        if self.state.timer.get() == timer {
            self.state.awaited_ms.set(None);
            self.run_now();
        }
    }

    /// Wakes the event loop even if no request has arrived.
    pub(super) fn run_now(&self) {
        self.state.is_due.set(true);
        if let Some(event_loop) = self.state.event_loop.take() {
            event_loop.wake();
        }
    }

    pub(super) fn poll_due(&self, cx: &Context<'_>) -> Poll<()> {
        if self.state.is_due.get() {
            return Poll::Ready(());
        }
        match &mut *self.state.event_loop.borrow_mut() {
            Some(waker) => waker.clone_from(cx.waker()),
            none => *none = Some(cx.waker().clone()),
        }
        Poll::Pending
    }

    /// Returns whether a run is due, and clears the flag.
    pub(super) fn take_due(&self) -> bool {
        self.state.is_due.take()
    }
}
