//! Task handles.

use std::fmt;

use super::Node;
use crate::engine::TaskId;

/// A handle to a task started by [`Node::spawn`]. Dropping the handle detaches the task.
pub struct Task {
    node: Node,
    /// The task's slot in its process and its ID, or `None` if the process was already dead.
    task: Option<(u32, TaskId)>,
}

impl fmt::Debug for Task {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Task({:?} of {:?})", self.task, self.node)
    }
}

impl Task {
    pub(super) fn new(node: &Node, task: Option<(u32, TaskId)>) -> Self {
        Task { node: node.clone(), task }
    }

    /// Cancels the task at its current await, unless it has finished. Its destructors run immediately and,
    /// unlike after a kill, take effect.
    pub fn abort(self) {
        if let Some((slot, task)) = self.task {
            self.node.core.abort(self.node.id, self.node.incarnation, slot, task);
        }
    }
}
