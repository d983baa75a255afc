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

    /// Stores this caller as the waiter in `slot`.
    #[inline(always)]
    pub(crate) fn register(self, slot: &mut Option<Waiter>) {
        match (self.task, &*slot) {
            (Some(task), None | Some(Waiter::Task(_))) => *slot = Some(Waiter::Task(task)),
            _ => self.register_with_waker(slot),
        }
    }

    /// Kept out of line, because cloning or dropping a waker is an indirect call.
    #[cold]
    #[inline(never)]
    fn register_with_waker(self, slot: &mut Option<Waiter>) {
        *slot = Some(self.waiter());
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
