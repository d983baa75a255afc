//! The declaration of a kind of fault that belongs to one system. The parser, the reference, `list` and `hunt` all read it.

use fencepost_sim::fault::Fault;
use fencepost_sim::system_fault::SystemKind;

use crate::base::fault_targets::{FaultTargets, Role};

/// An event that a system's model injects by itself when the simulator triggers it. It has no parameters and no duration.
#[derive(Debug)]
pub struct SystemFault {
    /// Its identity in a schedule.
    pub kind: SystemKind,
    /// A one-line description.
    pub meaning: &'static str,
    /// A noun phrase for one fault. `{target}` stands for its target.
    pub template: &'static str,
    /// A phrase that follows "it ends", such as "automatically, once the slot has moved".
    pub end: &'static str,
    /// Returns `true` for the nodes of a system that has this fault.
    pub is_of: fn(&FaultTargets) -> bool,
    /// The role that the fault must target, or `None` if it can hit any node of the system.
    pub role: Option<Role>,
    /// Whether a hunt injects it without being asked. No lock is designed to survive an operator's mistake.
    pub is_routine: bool,
}

impl SystemFault {
    /// Returns `true` if a schedule has a fault of this kind.
    pub fn is_in(&self, schedule: &[Fault]) -> bool {
        schedule.iter().any(|fault| fault.kind.system_kind() == Some(self.kind))
    }
}
