//! Who plays which role.

use crate::ids::NodeId;

/// Roles, by which faults find their victims.
#[derive(Default)]
pub(super) struct Roles {
    /// In the order of entering; twice if entered twice.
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

    /// All who play a role, each once, in the order of entering.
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
