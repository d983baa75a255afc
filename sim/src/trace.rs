//! Trace events, reported to the observer set by [`World::trace`](crate::World::trace).

use serde::Serialize;

use crate::ids::{HostId, NodeId};
use crate::nemesis::notice::FaultEvent;

/// An event in the trace of a run.
#[expect(missing_docs, reason = "fields named after their type are self-explanatory")]
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(tag = "kind", rename_all = "kebab-case")]
pub enum Trace {
    /// A packet was sent, delivered or dropped.
    Packet {
        from: NodeId,
        to: NodeId,
        /// The stage that the packet reached.
        step: PacketStep,
        /// The message's [operation ID](crate::Message::operation), if any.
        #[serde(skip_serializing_if = "Option::is_none")]
        operation: Option<u64>,
    },
    /// A node's timer fired.
    Timer { node: NodeId },
    /// A disk operation started or completed.
    Disk { host: HostId, file: String, step: DiskStep },
    /// A fault began or ended.
    Fault(FaultEvent),
}

/// A stage in the life of a packet.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum PacketStep {
    /// The sender's kernel transmitted the packet.
    Sent,
    /// The packet reached its destination.
    Arrived,
    /// The packet was lost. A live connection will retransmit it.
    Lost,
    /// The packet was retransmitted.
    SentAgain,
    /// The destination had no socket for the packet.
    Refused,
}

/// A stage of a disk operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum DiskStep {
    /// The file changed in the page cache.
    Written,
    /// An `fsync` began.
    Syncing,
    /// An `fsync` succeeded.
    Synced,
    /// An `fsync` or a write failed.
    Failed,
}
