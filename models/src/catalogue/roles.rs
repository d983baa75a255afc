//! The part that each node of a history plays. The names of the nodes are stored in every history, so this also works
//! for one that cannot be run again.

use fencepost_checker::history::{Header, NodeId};

use crate::base::fault_targets::CLIENTS;
use crate::resources::downstream;
use crate::systems::postgres::POOLER;

/// The part that a node plays.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NodeRole {
    /// It runs a worker.
    Client,
    /// It stores the protected data, unless the lock's servers do.
    Ledger,
    /// The slow service that a job may call.
    Downstream,
    /// It passes the clients' connections on to a database.
    Pooler,
    /// Any other part of the lock service, such as a server or a failover controller.
    Server,
}

impl NodeRole {
    /// Returns the role of a node.
    pub fn of(header: &Header, node: NodeId) -> NodeRole {
        let name = header.nodes.get(node.0 as usize).map_or("", String::as_str);
        match name {
            _ if header.workers.iter().any(|worker| worker.node == node) => NodeRole::Client,
            _ if header.resources.iter().any(|resource| resource.name == name) => NodeRole::Ledger,
            _ if name == downstream::FAULT_TARGETS.nodes[0].name => NodeRole::Downstream,
            POOLER => NodeRole::Pooler,
            _ => NodeRole::Server,
        }
    }

    /// Returns the role of each node, in order.
    pub fn all(header: &Header) -> impl Iterator<Item = NodeRole> {
        (0..header.nodes.len() as u32).map(|node| NodeRole::of(header, NodeId(node)))
    }

    /// Returns `true` for a part of the lock service.
    pub fn is_in_service(self) -> bool {
        matches!(self, NodeRole::Pooler | NodeRole::Server)
    }

    /// Returns `true` for a node that takes no part in obtaining the lock.
    pub fn is_resource(self) -> bool {
        matches!(self, NodeRole::Ledger | NodeRole::Downstream)
    }
}

/// Returns `true` for the name of a client's node, such as `client-2`.
pub fn is_client_name(name: &str) -> bool {
    client_number(name).is_some()
}

/// Returns the 1-based number of the client whose node has this name.
pub fn client_number(name: &str) -> Option<i64> {
    name.strip_prefix(CLIENTS.nodes[0].name)?.strip_prefix('-')?.parse().ok()
}
