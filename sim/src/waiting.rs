//! Who waits for something, and goes on when it happens.
//!
//! Most often that is a whole task of the world: then its number is enough. What waits for one thing among others,
//! as combinators of futures let it, has a waker of its own.

use std::task::Waker;

use crate::engine::TaskId;

/// Who waits.
#[derive(Clone, Debug)]
pub(crate) enum Waiter {
    Task(TaskId),
    Other(Waker),
}

/// Who asks, and will wait if there is nothing yet.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Caller<'a> {
    waker: &'a Waker,
    task: Option<TaskId>,
}

impl<'a> Caller<'a> {
    /// `task`: whose own waker that is, if it is one's.
    pub(crate) fn new(waker: &'a Waker, task: Option<TaskId>) -> Self {
        Caller { waker, task }
    }

    /// It waits.
    pub(crate) fn waiter(self) -> Waiter {
        self.task.map_or_else(|| Waiter::Other(self.waker.clone()), Waiter::Task)
    }
}

impl<'a> From<&'a Waker> for Caller<'a> {
    fn from(waker: &'a Waker) -> Self {
        Caller::new(waker, None)
    }
}
