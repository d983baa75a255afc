//! Tasks of processes: when they run, and when they are gone.
//!
//! Each is behind a gate, which keeps it from running while its process is stopped. So an engine needs to know
//! nothing of processes.

use std::future::{Future, poll_fn};
use std::pin::pin;
use std::rc::Rc;
use std::task::Poll;

use super::Core;
use crate::engine::TaskId;
use crate::ids::NodeId;
use crate::nemesis::Notice;

impl Core {
    /// Runs a task of a process; tells its place among them, and which it is. A dead process begins nothing.
    pub(crate) fn spawn(
        self: &Rc<Self>,
        node: NodeId,
        incarnation: u32,
        task: impl Future<Output = ()> + 'static,
    ) -> Option<(u32, TaskId)> {
        if !self.is_live(node, incarnation) {
            return None;
        }
        let slot = self.hosts.borrow_mut().reserve_task(node);
        let task = Box::pin(run_gated(self.clone(), node, slot, task));
        let id = self.agenda.engine.spawn(task).expect("a process lives only in a world that has not ended");
        self.hosts.borrow_mut().put_task(node, slot, id);
        Some((slot, id))
    }

    /// Gives a task up, if it has not ended.
    pub(crate) fn abort(&self, node: NodeId, incarnation: u32, slot: u32, task: TaskId) {
        // Its place may be another one's by now.
        if self.is_live(node, incarnation) && self.hosts.borrow().task(node, slot) == Some(task) {
            self.hosts.borrow_mut().take_task(node, slot);
            self.agenda.engine.abort(task);
        }
    }

    /// Starts a node's process: at the beginning, and after its end.
    pub(crate) fn boot(self: &Rc<Self>, node: NodeId) {
        let incarnation = self.hosts.borrow_mut().start(node);
        let boot = self.boots.borrow()[node.index()].clone();
        boot(self, incarnation);
    }

    pub(super) fn reboot(self: &Rc<Self>, node: NodeId) {
        self.notify(Notice::Restart { node });
        self.boot(node);
    }

    /// Ends a process, life first of all: whatever the destructors of its tasks do has no effect then.
    pub(super) fn end_process(&self, node: NodeId, notice: Notice) {
        let tasks = self.hosts.borrow_mut().end(node);
        self.nemesis(|nemesis, _| nemesis.leave_all_roles(node));
        self.notify(notice);
        tasks.into_iter().for_each(|task| self.agenda.engine.abort(task));
    }

    /// What each node runs, in the order of their numbers.
    pub(crate) fn add_boot(&self, boot: super::Boot) {
        self.boots.borrow_mut().push(boot);
    }
}

async fn run_gated(core: Rc<Core>, node: NodeId, slot: u32, task: impl Future<Output = ()>) {
    let mut task = pin!(task);
    let (me, status) = {
        let hosts = core.hosts.borrow();
        (hosts.task(node, slot), hosts.status(node).clone())
    };
    let mut parked_at = None;
    poll_fn(|cx| {
        let halt_id = status.halt_id();
        if halt_id.is_some() {
            // Whoever is parked already would run twice.
            if parked_at != halt_id {
                core.hosts.borrow_mut().park(node, core.caller(cx).waiter());
                parked_at = halt_id;
            }
            return Poll::Pending;
        }
        task.as_mut().poll(cx)
    })
    .await;
    // It may have given itself up.
    if core.hosts.borrow().task(node, slot) == me {
        core.hosts.borrow_mut().take_task(node, slot);
    }
}
