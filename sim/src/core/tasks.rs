//! Task lifecycle within a process.
//!
//! Every task is wrapped in a gate that parks it while its process is halted, so engines need no notion of a
//! process.

use std::future::{Future, poll_fn};
use std::pin::Pin;
use std::rc::Rc;
use std::task::{Poll, ready};

use super::Core;
use crate::engine::TaskId;
use crate::ids::NodeId;
use crate::nemesis::FaultEvent;

impl Core {
    /// Spawns a task and returns its slot in the process and its ID, or `None` if the incarnation is dead.
    pub(crate) fn spawn(
        self: &Rc<Self>,
        node: NodeId,
        incarnation: u32,
        task: Pin<Box<impl Future<Output = ()> + 'static>>,
    ) -> Option<(u32, TaskId)> {
        if !self.is_live(node, incarnation) {
            return None;
        }
        let slot = self.hosts.borrow_mut().reserve_task(node);
        let task = Box::pin(run_gated(self.clone(), node, slot, task));
        let id = self.agenda.engine.spawn(task).expect("the world outlives its processes");
        self.hosts.borrow_mut().put_task(node, slot, id);
        Some((slot, id))
    }

    /// Aborts a task unless it has already finished.
    pub(crate) fn abort(&self, node: NodeId, incarnation: u32, slot: u32, task: TaskId) {
        // The slot may have been reused.
        if self.is_live(node, incarnation) && self.hosts.borrow().task(node, slot) == Some(task) {
            self.hosts.borrow_mut().take_task(node, slot);
            self.agenda.engine.abort(task);
        }
    }

    /// Starts the next incarnation of a node's process.
    pub(crate) fn boot(self: &Rc<Self>, node: NodeId) {
        let incarnation = self.hosts.borrow_mut().start(node);
        let boot = self.boots.borrow()[node.index()].clone();
        boot(self, incarnation);
    }

    pub(super) fn reboot(self: &Rc<Self>, node: NodeId) {
        self.notify(FaultEvent::Restart { node });
        self.boot(node);
    }

    /// Ends a process. It is marked dead before its tasks are dropped, so that their destructors have no
    /// effect.
    pub(super) fn end_process(&self, node: NodeId, notice: FaultEvent) {
        let tasks = self.hosts.borrow_mut().end(node);
        self.nemesis(|nemesis, _| nemesis.leave_all_roles(node));
        self.notify(notice);
        tasks.into_iter().for_each(|task| self.agenda.engine.abort(task));
    }

    /// Registers the boot callback of the next node, in ID order.
    pub(crate) fn add_boot(&self, boot: super::Boot) {
        self.boots.borrow_mut().push(boot);
    }
}

/// Wraps a task in its gate. The task is boxed by its creator, because futures are too large to move repeatedly.
fn run_gated(
    core: Rc<Core>,
    node: NodeId,
    slot: u32,
    mut task: Pin<Box<impl Future<Output = ()>>>,
) -> impl Future<Output = ()> {
    let status = core.hosts.borrow().status(node).clone();
    let (mut me, mut parked_at) = (None, None);
    poll_fn(move |cx| {
        if me.is_none() {
            me = core.hosts.borrow().task(node, slot);
        }
        let halt_id = status.halt_id();
        if halt_id.is_some() {
            // Park once per halt, or the task would be woken twice.
            if parked_at != halt_id {
                core.hosts.borrow_mut().park(node, core.caller(cx).waiter());
                parked_at = halt_id;
            }
            return Poll::Pending;
        }
        ready!(task.as_mut().poll(cx));
        // The task may have aborted itself.
        if core.hosts.borrow().task(node, slot) == me {
            core.hosts.borrow_mut().take_task(node, slot);
        }
        Poll::Ready(())
    })
}
