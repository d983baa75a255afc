//! The entries in the table of fault kinds for the faults that only one system has, such as a slot migration in Redis
//! Cluster. They are built from what the models declare.

use std::sync::LazyLock;

use fencepost_models::catalogue::system_fault;
use fencepost_models::harness::system_fault::SystemFault;
use fencepost_sim::fault::FaultKind;
use fencepost_sim::system_fault::SystemKind;

use super::{End, FaultKindInfo, Needs};

pub(super) static KINDS: LazyLock<Vec<FaultKindInfo>> = LazyLock::new(|| {
    let describe = |fault: &SystemFault| FaultKindInfo {
        name: fault.kind.name(),
        kind: FaultKind::System { name: fault.kind },
        words: &[],
        needs_one: false,
        needs: Needs::ANode,
        meaning: fault.meaning,
        end: End::Automatic(fault.end),
        template: fault.template,
    };
    SystemKind::ALL.into_iter().map(system_fault).map(describe).collect()
});

/// Returns the declaration of a system's fault, or `None` for a kind that can hit any system.
pub fn of_system<N>(what: &FaultKind<N>) -> Option<&'static SystemFault> {
    what.system_kind().map(system_fault)
}
