//! The timer futures.

use std::future::Future;
use std::pin::Pin;
use std::rc::Rc;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use super::Node;
use crate::clock::Clocks;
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

    /// Resets a timer on the monotonic clock of `node` to fire after `duration`.
    pub(super) fn restart(&self, node: &Node, duration: Duration) {
        self.core.set_timer(self.slot, node.clocks.monotonic.get(), node.monotonic_deadline(duration));
    }

    /// Disarms the timer until it is set again.
    #[inline(always)]
    pub(crate) fn stop(&self) {
        self.core.timers(|timers| timers.stop(self.slot));
    }
}

impl Future for Timer {
    type Output = ();

    #[inline(always)]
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
    clocks: Rc<Clocks>,
    node: NodeId,
    activity: Activity,
    target: i64,
    slot: Option<u32>,
}

impl Sleep {
    #[inline]
    pub(super) fn new(node: &Node, activity: Activity, duration: Duration) -> Self {
        let target = node.monotonic_deadline(duration);
        Sleep {
            core: node.core.clone(),
            clocks: node.clocks.clone(),
            node: node.id,
            activity,
            target,
            slot: None,
        }
    }

    #[inline(never)]
    fn start(&mut self) -> u32 {
        *self.slot.insert(self.core.begin_sleep(
            self.node,
            self.clocks.monotonic.get(),
            self.activity,
            self.target,
        ))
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
        let slot = self.slot.unwrap_or_else(|| self.start());
        let caller = self.core.caller(cx);
        ready!(self.core.timers(|timers| timers.poll(slot, caller)));
        self.free();
        Poll::Ready(())
    }
}

impl Drop for Sleep {
    #[inline]
    fn drop(&mut self) {
        self.free();
    }
}
