//! Identifiers of nodes, hosts and connection ends.

use serde::{Deserialize, Serialize};

/// The ID of a node (a process). IDs are assigned in the order nodes are added and are stable across
/// restarts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct NodeId(pub u32);

/// The ID of a host: a machine whose kernel, clocks, disk and power supply are shared by the nodes on it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct HostId(pub u32);

/// A handle to one end of a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Endpoint {
    pub(crate) end_index: u32,
    /// The connection's serial number, unique within a world.
    pub(crate) serial: u32,
}

impl Endpoint {
    /// Returns the connection's slot, which is not reused while this end is held.
    pub(crate) fn slot(self) -> usize {
        self.end_index as usize / 2
    }
}

impl NodeId {
    pub(crate) fn index(self) -> usize {
        self.0 as usize
    }
}

impl HostId {
    pub(crate) fn index(self) -> usize {
        self.0 as usize
    }
}
