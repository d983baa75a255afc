//! Fault notifications for observers.

#![expect(missing_docs, reason = "fields named after their type are self-explanatory")]

use serde::Serialize;

use crate::fault::PauseCause;
use crate::ids::NodeId;

/// A notification that a fault has just begun or ended. Host-level faults are reported once per node on the
/// host.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(tag = "what", rename_all = "kebab-case")]
pub enum FaultEvent {
    /// A process was paused.
    Stop {
        node: NodeId,
        /// The reported cause of the pause.
        cause: PauseCause,
    },
    /// A process resumed from a pause.
    Resume { node: NodeId },
    /// A process entered a computation that blocks all its tasks.
    Busy { node: NodeId },
    /// A process finished its blocking computation.
    Yield { node: NodeId },
    /// A process received a termination request.
    Terminate { node: NodeId },
    /// A process exited.
    Exit { node: NodeId },
    /// A process was killed.
    Kill { node: NodeId },
    /// A host lost power.
    PowerOff { node: NodeId },
    /// A process restarted.
    Restart { node: NodeId },
    /// A wall clock was stepped.
    ClockStep {
        node: NodeId,
        /// Offset in nanoseconds. Negative values move the clock back.
        by_ns: i64,
    },
    /// A host's clock rates changed.
    ClockRate {
        node: NodeId,
        /// Total gain of the wall clock, in parts per million.
        wall_ppm: i64,
        /// Total gain of the monotonic clock, in parts per million.
        monotonic_ppm: i64,
    },
    /// A fault began to hold a message.
    HoldMessage {
        from: NodeId,
        to: NodeId,
        /// The message's [operation ID](crate::Message::operation), if any.
        operation: Option<u64>,
    },
    /// A held message arrived.
    DeliverMessage {
        from: NodeId,
        to: NodeId,
        /// The message's [operation ID](crate::Message::operation), if any.
        operation: Option<u64>,
    },
    /// A link was cut.
    Cut {
        /// The sending side of the directed link.
        from: NodeId,
        to: NodeId,
    },
    /// A link healed.
    Heal {
        /// The sending side of the directed link.
        from: NodeId,
        to: NodeId,
    },
    /// The faults on a node's links changed. The fields are totals, and all are 0 for healthy links.
    Links {
        node: NodeId,
        /// Extra one-way latency, in nanoseconds.
        slower_by_ns: u64,
        /// Percentage of packets dropped.
        lost_percent: u32,
        /// Percentage of datagrams duplicated.
        duplicated_percent: u32,
        /// Percentage of datagrams delayed.
        reordered_percent: u32,
    },
    /// The faults on a node's disk changed. The fields are totals, and are 0 or `false` for a healthy disk.
    Disk {
        node: NodeId,
        /// Extra latency per `fsync`, in nanoseconds.
        slower_by_ns: u64,
        /// Whether writes that grow a file fail.
        full: bool,
        /// Whether `fsync` reports success without persisting anything.
        lies: bool,
    },
    /// An `fsync` failed. The data it covered will not become durable unless it is rewritten.
    FsyncFailed { node: NodeId },
    /// The disk of a powered-off node was replaced with a backup.
    Restore {
        node: NodeId,
        /// Age of the backup, in nanoseconds.
        age_ns: u64,
    },
}
