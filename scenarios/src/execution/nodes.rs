//! Classifies the nodes of a history as lock servers, resources or idle nodes.
//!
//! A simulation can contain nodes that its lock and workload never use. A fault that hits only such a node tests
//! nothing.

use fencepost_checker::history::{Header, Nemesis, NodeId};
use fencepost_models::catalogue::roles::NodeRole;
use fencepost_models::client::lock::DataPlacement;
use fencepost_models::workload::WorkloadInfo;

/// Returns `true` if a node is part of the lock service.
pub(crate) fn is_server(header: &Header, node: NodeId) -> bool {
    NodeRole::of(header, node).is_in_service()
}

/// Returns `true` for the ledger and the downstream service, which take no part in obtaining the lock.
pub(crate) fn is_resource(header: &Header, node: NodeId) -> bool {
    NodeRole::of(header, node).is_resource()
}

/// Returns the nodes that receive no request: the ledger's if the lock keeps the data in its own servers, and a downstream
/// service that the workload never calls. `data` is `None` if only the history is known.
pub(crate) fn idle(header: &Header, workload: &WorkloadInfo, data: Option<DataPlacement>) -> Vec<NodeId> {
    let is_idle = |name: &String| match header.resources.iter().find(|resource| resource.name == *name) {
        Some(ledger) => ledger.with_lock || data.is_some_and(|data| data != DataPlacement::Separate),
        None => workload.fault_targets().nodes.iter().all(|used| used.name != name),
    };
    let resources = (0..).map(NodeId).zip(&header.nodes).filter(|(node, _)| is_resource(header, *node));
    resources.filter(|(_, name)| is_idle(name)).map(|(node, _)| node).collect()
}

/// Returns the node among `idle` that a fault hits, or at which the link that it hits ends. A resource never reads its
/// clock, so for a clock fault every resource counts as idle.
pub(crate) fn idle_target(header: &Header, fault: &Nemesis, idle: &[NodeId]) -> Option<NodeId> {
    use Nemesis::*;
    let ends = match *fault {
        ClockStep { node, .. } | ClockRate { node, .. } => return is_resource(header, node).then_some(node),
        HoldMessage { from, to, .. }
        | DeliverMessage { from, to, .. }
        | Cut { from, to }
        | Heal { from, to } => [from, to],
        Stop { node, .. }
        | Resume { node }
        | Busy { node }
        | Yield { node }
        | Terminate { node }
        | Exit { node }
        | Kill { node }
        | PowerOff { node }
        | Restart { node }
        | Links { node, .. }
        | Disk { node, .. }
        | FsyncFailed { node }
        | Restore { node, .. } => [node, node],
    };
    ends.into_iter().find(|node| idle.contains(node))
}
