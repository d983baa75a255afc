//! The timer futures.

use std::future::Future;
use std::pin::Pin;
use std::rc::Rc;
use std::task::{Context, Poll};
use std::time::Duration;

use super::Node;
use crate::core::Core;
use crate::engine::Activity;
use crate::ids::NodeId;
use crate::timers::Basis;

/// A future that completes when its timer fires. It keeps its slot when reset.
pub(crate) struct Timer {
    core: Rc<Core>,
    slot: u32,
}

impl Timer {
    /// Creates a timer that fires when its clock reads `target` nanoseconds.
    pub(crate) fn at_reading(core: &Rc<Core>, basis: Basis, activity: Activity, target: i64) -> Timer {
        Timer { core: core.clone(), slot: core.begin_timer(basis, activity, target) }
    }

    /// Creates a timer that fires after the process has run for `ns`.
    pub(crate) fn running(core: &Rc<Core>, node: NodeId, ns: u64) -> Timer {
        Timer { core: core.clone(), slot: core.begin_work(node, ns) }
    }

    /// Resets the timer to fire when its clock reads `target`.
    pub(crate) fn set(&self, target: i64) {
        self.core.set_timer(self.slot, target);
    }

    /// Disarms the timer until it is set again.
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

/// A sleep on a node's monotonic clock. It has a timer only from its first poll to its completion.
pub(super) struct Sleep {
    core: Rc<Core>,
    node: NodeId,
    activity: Activity,
    target: i64,
    slot: Option<u32>,
}

impl Sleep {
    #[inline]
    pub(super) fn new(node: &Node, activity: Activity, duration: Duration) -> Self {
        let target = node.monotonic_deadline(duration);
        Sleep { core: node.core.clone(), node: node.id, activity, target, slot: None }
    }

    #[inline]
    fn free(&mut self) {
        if let Some(slot) = self.slot.take() {
            self.core.timers(|timers| timers.free(slot));
        }
    }
}

impl Future for Sleep {
    type Output = ();

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<()> {
        let Sleep { core, node, activity, target, slot } = &mut *self;
        let slot = *slot.get_or_insert_with(|| core.begin_timer(Basis::Monotonic(*node), *activity, *target));
        let poll = core.timers(|timers| timers.poll(slot, core.caller(cx)));
        poll.map(|()| self.free())
    }
}

impl Drop for Sleep {
    #[inline]
    fn drop(&mut self) {
        self.free();
    }
}
