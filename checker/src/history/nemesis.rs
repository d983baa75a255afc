//! Events recorded by the nemesis, which injects faults.

#![expect(missing_docs, reason = "fields named after their type are self-explanatory")]

use serde::{Deserialize, Serialize};

use super::{NodeId, OpId};

/// The start or end of a fault.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "f", rename_all = "kebab-case")]
pub enum Nemesis {
    /// A node was paused. Its clocks keep running and its kernel still receives packets.
    Stop {
        node: NodeId,
        /// The cause of the pause.
        kind: StopKind,
    },
    /// A paused node resumed.
    Resume { node: NodeId },
    /// One computation started to starve all other tasks on a node. Unlike a pause, this is caused by the
    /// node's own code.
    Busy { node: NodeId },
    /// A busy node let its other tasks run again.
    Yield { node: NodeId },
    /// A process received SIGTERM.
    Terminate { node: NodeId },
    /// A process exited voluntarily.
    Exit { node: NodeId },
    /// A process was killed without running any more code. The host's page cache survives.
    Kill { node: NodeId },
    /// A host lost power, and with it all unsynced data.
    PowerOff { node: NodeId },
    /// A process restarted from the contents of its disk.
    Restart { node: NodeId },
    /// A wall clock was stepped.
    ClockStep {
        node: NodeId,
        /// Step size, in nanoseconds. Negative values set the clock back.
        by_ns: i64,
    },
    /// A node's clocks changed rate.
    ClockRate {
        node: NodeId,
        /// Rate at which the wall clock gains, in parts per million.
        wall_ppm: i64,
        /// Rate at which the monotonic clock gains, in parts per million.
        monotonic_ppm: i64,
    },
    /// An in-flight message was held back for a long time.
    HoldMessage {
        from: NodeId,
        to: NodeId,
        /// The operation that the message carries, if known.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        op: Option<OpId>,
    },
    /// A held message was delivered.
    DeliverMessage {
        from: NodeId,
        to: NodeId,
        /// The operation that the message carries, if known.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        op: Option<OpId>,
    },
    /// The link from one node to another was partitioned.
    Cut { from: NodeId, to: NodeId },
    /// The link from one node to another was restored.
    Heal { from: NodeId, to: NodeId },
    /// The quality of all links to and from a node changed. All zeros mean normal operation.
    Links {
        node: NodeId,
        /// Additional one-way latency, in nanoseconds.
        slower_by_ns: u64,
        /// Percentage of packets dropped.
        lost_percent: u32,
        /// Percentage of datagrams duplicated.
        duplicated_percent: u32,
        /// Percentage of datagrams reordered.
        reordered_percent: u32,
    },
    /// The behaviour of a node's disk changed. Zero and `false` mean normal operation.
    Disk {
        node: NodeId,
        /// Additional latency of each `fsync`, in nanoseconds.
        slower_by_ns: u64,
        /// Whether writes that need more space fail.
        full: bool,
        /// Whether `fsync` reports success without persisting anything.
        lies: bool,
    },
    /// An `fsync` failed. Later calls do not persist the data that it should have written.
    FsyncFailed { node: NodeId },
    /// The disk of a node that is down was restored from a backup.
    Restore {
        node: NodeId,
        /// Age of the backup, in nanoseconds.
        age_ns: u64,
    },
}

/// The cause of a pause, which determines what is suspended and how the pause is described.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum StopKind {
    /// A stop-the-world garbage collection.
    Gc,
    /// SIGSTOP.
    Sigstop,
    /// A page fault on memory that was swapped out.
    PageFault,
    /// The hypervisor gave the CPU to another guest.
    VmSteal,
}
