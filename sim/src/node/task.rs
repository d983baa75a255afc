//! A task of a node, as whoever started it sees it.

use std::fmt;

use super::Node;
use crate::engine::TaskId;

/// A task that was started by [`Node::spawn`]. Dropping this lets it run on.
pub struct Task {
    node: Node,
    /// Its place among the tasks of its process, and which it is; a dead process began none.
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

    /// Ends the task where it waits, unless it has ended. Its destructors run now, and have their effects.
    pub fn abort(self) {
        if let Some((slot, task)) = self.task {
            self.node.core.abort(self.node.id, self.node.incarnation, slot, task);
        }
    }
}
