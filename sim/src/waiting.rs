//! Wake-up handles for pending futures.
//!
//! Most futures are polled with their task's own waker, so the task ID is enough to wake them. A combinator
//! may supply a different waker, which has to be cloned and stored.

use std::task::Waker;

use crate::engine::TaskId;

/// A stored handle that wakes a pending future.
#[derive(Clone, Debug)]
pub(crate) enum Waiter {
    Task(TaskId),
    Other(Waker),
}

/// The borrowed identity of a polling future, converted to a [`Waiter`] only if it has to wait.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Caller<'a> {
    waker: &'a Waker,
    task: Option<TaskId>,
}

impl<'a> Caller<'a> {
    /// Creates a caller. `task` is the task that owns `waker`, or `None` for any other waker.
    pub(crate) fn new(waker: &'a Waker, task: Option<TaskId>) -> Self {
        Caller { waker, task }
    }

    pub(crate) fn waiter(self) -> Waiter {
        self.task.map_or_else(|| Waiter::Other(self.waker.clone()), Waiter::Task)
    }
}

impl<'a> From<&'a Waker> for Caller<'a> {
    fn from(waker: &'a Waker) -> Self {
        Caller::new(waker, None)
    }
}
