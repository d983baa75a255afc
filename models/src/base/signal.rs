//! Notification between the tasks of one process.

use std::cell::{Cell, RefCell};
use std::future::{Future, poll_fn};
use std::task::{Poll, Waker};

/// The number of recent waiters among which a task is not registered twice. A second wake-up has no effect, whereas a search
/// of all would take quadratic time: waiters that have given up remain until the next notification.
const RECENT: usize = 32;

/// A reusable notification that wakes all current waiters.
#[derive(Debug, Default)]
pub struct Signal {
    generation: Cell<u64>,
    waiters: RefCell<Vec<Waker>>,
}

impl Signal {
    /// Wakes all waiters.
    pub(crate) fn notify_all(&self) {
        self.generation.set(self.generation.get() + 1);
        self.waiters.borrow_mut().drain(..).for_each(Waker::wake);
    }

    /// Returns a future that completes on the first notification after this call.
    pub fn next(&self) -> impl Future<Output = ()> + '_ {
        let seen = self.generation.get();
        poll_fn(move |cx| {
            if self.generation.get() != seen {
                return Poll::Ready(());
            }
            let mut waiters = self.waiters.borrow_mut();
            if !waiters.iter().rev().take(RECENT).any(|waker| waker.will_wake(cx.waker())) {
                waiters.push(cx.waker().clone());
            }
            Poll::Pending
        })
    }
}
