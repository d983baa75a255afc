//! What the things of a world are called.

use serde::{Deserialize, Serialize};

/// A node: a process, by its place in the order in which the nodes of a world were added. Its restarts are the
/// same node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct NodeId(pub u32);

/// A host: a machine with a kernel, clocks, a disk and power, on which one or more nodes run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct HostId(pub u32);

/// One end of one connection, for whoever holds it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Endpoint {
    pub(crate) end_index: u32,
    /// Of the connection: no two of a world have the same.
    pub(crate) serial: u32,
}

impl Endpoint {
    /// The place of its connection, which no other has while this end is held.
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
