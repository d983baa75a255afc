//! Tasks of one process that wait for each other.

use std::cell::{Cell, RefCell};
use std::future::{Future, poll_fn};
use std::task::{Poll, Waker};

/// Something that happens again and again. Whoever waits for it is woken the next time.
#[derive(Debug, Default)]
pub struct Signal {
    times: Cell<u64>,
    waiting: RefCell<Vec<Waker>>,
}

impl Signal {
    /// It happens.
    pub fn ring(&self) {
        self.times.set(self.times.get() + 1);
        self.waiting.borrow_mut().drain(..).for_each(Waker::wake);
    }

    /// Ends when it happens the next time after this call.
    pub fn next(&self) -> impl Future<Output = ()> + '_ {
        let seen = self.times.get();
        poll_fn(move |cx| {
            if self.times.get() != seen {
                return Poll::Ready(());
            }
            let mut waiting = self.waiting.borrow_mut();
            if !waiting.iter().any(|waker| waker.will_wake(cx.waker())) {
                waiting.push(cx.waker().clone());
            }
            Poll::Pending
        })
    }
}
