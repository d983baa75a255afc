//! A timer, as a future.

use std::future::Future;
use std::pin::Pin;
use std::rc::Rc;
use std::task::{Context, Poll};

use crate::core::Core;
use crate::engine::Activity;
use crate::ids::NodeId;
use crate::timers::Basis;

/// A future that ends when the timer is due. It can be set anew, and keeps its slot meanwhile.
pub(crate) struct Timer {
    core: Rc<Core>,
    slot: u32,
}

impl Timer {
    /// A timer that is due once its clock shows `target`.
    pub(crate) fn at_reading(core: &Rc<Core>, basis: Basis, activity: Activity, target: i64) -> Timer {
        Timer { core: core.clone(), slot: core.begin_timer(basis, activity, target) }
    }

    /// A timer that is due after `ns` of running time.
    pub(crate) fn running(core: &Rc<Core>, node: NodeId, ns: u64) -> Timer {
        Timer { core: core.clone(), slot: core.begin_work(node, ns) }
    }

    /// Lets it be due once its clock shows `target`, whatever it was set to before.
    pub(crate) fn set(&self, target: i64) {
        self.core.set_timer(self.slot, target);
    }

    /// Lets it never be due, until it is set again.
    pub(crate) fn stop(&self) {
        self.core.timers(|timers| timers.stop(self.slot));
    }
}

impl Future for Timer {
    type Output = ();

    fn poll(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<()> {
        self.core.timers(|timers| timers.poll(self.slot, self.core.caller(cx)))
    }
}

impl Drop for Timer {
    fn drop(&mut self) {
        self.core.timers(|timers| timers.free(self.slot));
    }
}
