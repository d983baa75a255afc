//! The parts that the nodes of a history play.

use fencepost_checker::history::{Header, NodeId};

/// Returns `true` if a node is part of the lock service.
pub(crate) fn is_server(header: &Header, node: NodeId) -> bool {
    header.workers.iter().all(|it| it.node != node) && !is_resource(header, node)
}

/// Returns `true` for the ledger and the downstream service, which take no part in obtaining the lock.
pub(crate) fn is_resource(header: &Header, node: NodeId) -> bool {
    let is_named = |name: &String| name == "downstream" || header.resources.iter().any(|it| it.name == *name);
    header.nodes.get(node.0 as usize).is_some_and(is_named)
}
