//! Role membership, used to resolve fault targets.

use crate::ids::NodeId;

#[derive(Default)]
pub(super) struct Roles {
    /// In order of entry. A node that entered a role twice appears twice.
    assignments: Vec<(&'static str, NodeId)>,
}

impl Roles {
    pub(super) fn enter(&mut self, node: NodeId, role: &'static str) {
        self.assignments.push((role, node));
    }

    pub(super) fn leave(&mut self, node: NodeId, role: &'static str) {
        if let Some(position) = self.assignments.iter().position(|assignment| *assignment == (role, node)) {
            self.assignments.remove(position);
        }
    }

    pub(super) fn leave_all(&mut self, node: NodeId) {
        self.assignments.retain(|(_, member)| *member != node);
    }

    pub(super) fn has_role(&self, node: NodeId, role: &str) -> bool {
        self.assignments.iter().any(|(name, member)| *member == node && *name == role)
    }

    /// Returns the distinct nodes that have `role`, in order of entry.
    pub(super) fn members(&self, role: &str) -> Vec<NodeId> {
        let mut members = Vec::new();
        for (name, node) in &self.assignments {
            if *name == role && !members.contains(node) {
                members.push(*node);
            }
        }
        members
    }
}
