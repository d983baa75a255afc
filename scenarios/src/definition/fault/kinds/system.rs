//! The faults that the models declare for their own systems.

use std::sync::LazyLock;

use fencepost_models::internal::{SystemFault, system_faults};
use fencepost_sim::fault::FaultKind;
use fencepost_sim::internal::system_fault::{kind, name_of};

use super::{End, FaultKindInfo, Needs};

pub(super) static KINDS: LazyLock<Vec<FaultKindInfo>> = LazyLock::new(|| {
    let describe = |fault: &SystemFault| FaultKindInfo {
        name: fault.name,
        what: kind(fault.name),
        words: &[],
        needs_one: false,
        needs: Needs::ANode,
        meaning: fault.meaning,
        end: End::ByItself(fault.end),
        said: fault.template,
    };
    system_faults().map(describe).collect()
});

/// Returns the declaration of a system's fault, or `None` for a kind that can hit any system.
pub(crate) fn of_system<N>(what: &FaultKind<N>) -> Option<&'static SystemFault> {
    let name = name_of(what)?;
    system_faults().find(|fault| fault.name == name)
}
