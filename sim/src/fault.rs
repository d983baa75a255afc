//! Faults as data: a kind, a target, a trigger and a duration.
//!
//! A schedule is generated from a scenario and a seed, then executed verbatim. It can therefore be printed,
//! saved, edited, replayed and shrunk.
//!
//! Numeric parameters have the type `N`: `i64` in a schedule, and a range in a scenario that draws them at
//! random. [`Fault::map`] converts between the two.

use serde::{Deserialize, Serialize};

use crate::system_fault::SystemKind;

/// One fault in a schedule. Schedules may be written by hand, so unknown keys are rejected.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, bound(serialize = "N: Serialize", deserialize = "N: Deserialize<'de>"))]
pub struct Fault<N = i64> {
    /// The kind of fault and its parameters.
    #[serde(rename = "what")]
    pub kind: FaultKind<N>,
    /// The affected nodes, by name or by their role when the fault begins.
    pub target: Target,
    /// The trigger that starts the fault.
    #[serde(rename = "when")]
    pub trigger: Trigger<N>,
    /// Duration in nanoseconds, or `None` for a permanent fault. When it elapses, a killed node restarts and
    /// a clock step is reverted. For a held message it is the extra delay.
    #[serde(default = "Option::default", skip_serializing_if = "Option::is_none")]
    #[serde(rename = "lasts_ns")]
    pub duration_ns: Option<N>,
}

/// A kind of fault, with its parameters.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "kebab-case")]
pub enum FaultKind<N = i64> {
    /// Pauses a process. Its clocks keep running and its kernel keeps receiving. [`PauseCause::VmSteal`]
    /// pauses every process on the host.
    Pause {
        /// The reported cause of the pause.
        cause: PauseCause,
    },
    /// Blocks a process in one long computation, so that none of its tasks or timers run. Its clocks keep
    /// running and its kernel keeps receiving.
    Busy,
    /// Requests shutdown, like SIGTERM. A process that [handles the request](crate::Node::terminated) exits
    /// when it is ready; any other exits immediately. A process still alive when the fault ends is killed.
    Terminate,
    /// Kills a process without running any more of its code. The kernel closes its connections, and the page
    /// cache survives.
    Kill,
    /// Powers off the host without notifying peers. Only a random part of the unsynced data survives.
    PowerOff,
    /// Steps the wall clock.
    ClockStep {
        /// Offset in nanoseconds. Negative values move the clock back.
        by_ns: N,
    },
    /// Changes the rates of the clocks, in addition to their own drift.
    ClockRate {
        /// Extra gain of the wall clock, in parts per million.
        wall_ppm: N,
        /// Extra gain of the monotonic clock, in parts per million.
        monotonic_ppm: N,
    },
    /// Changes the rate of both clocks in ten equal steps, then holds the final rate.
    ClockRamp {
        /// Final extra gain, in parts per million.
        to_ppm: N,
        /// Duration of the ramp, in nanoseconds.
        over_ns: N,
    },
    /// Runs the wall clock fast or slow until it has moved by the given offset. The fault then ends,
    /// regardless of [`Fault::duration_ns`].
    ClockSlew {
        /// Offset in nanoseconds. Negative values move the clock back.
        by_ns: N,
        /// Slew rate, in parts per million.
        at_ppm: N,
    },
    /// Steps the wall clock back and forth repeatedly.
    ClockStrobe {
        /// Step size, in nanoseconds.
        by_ns: N,
        /// Interval between steps, in nanoseconds.
        every_ns: N,
    },
    /// Delays the target's next message to `to`, and everything behind it on the same connection.
    HoldMessage {
        /// The recipient.
        to: Target,
    },
    /// Drops all packets from the target to another node. Kernels retransmit, so data on a connection arrives
    /// after the link heals, unless the connection has timed out.
    Cut {
        /// The other end of the link.
        to: Target,
        /// Whether the reverse direction is also cut.
        both_ways: bool,
    },
    /// Partitions the target from all other hosts, in both directions.
    Isolate,
    /// Isolates and reconnects the target repeatedly.
    Flap {
        /// Duration of each disconnected and each connected phase, in nanoseconds.
        every_ns: N,
    },
    /// Partitions the targeted nodes from each other. Nodes outside the group can still reach all of them.
    Partition {
        /// The topology of the partition.
        shape: Shape,
    },
    /// Adds latency to all messages to and from the target.
    SlowLink {
        /// Extra one-way latency, in nanoseconds.
        by_ns: N,
    },
    /// Drops packets to and from the target. Connections retransmit and see a delay; datagrams are lost.
    LosePackets {
        /// Percentage of packets dropped.
        percent: N,
    },
    /// Duplicates datagrams to and from the target. Connections are unaffected.
    DuplicatePackets {
        /// Percentage of datagrams duplicated.
        percent: N,
    },
    /// Delays some datagrams to and from the target so that others overtake them. Connections are unaffected.
    ReorderPackets {
        /// Percentage of datagrams delayed.
        percent: N,
        /// Extra delay of a reordered datagram, in nanoseconds.
        by_ns: N,
    },
    /// Adds latency to every `fsync` on the host.
    SlowDisk {
        /// Extra latency per `fsync`, in nanoseconds.
        by_ns: N,
    },
    /// Fails every write that grows a file.
    FullDisk,
    /// Makes `fsync` report success after the disk's minimum latency, without persisting anything.
    LyingFsync,
    /// Fails the next `fsync` of a file. A later successful `fsync` does not cover the affected data.
    FailingFsync,
    /// Backs up all files on the host. When the fault ends, the host powers off and reboots from the backup.
    RestoreBackup,
    /// A fault that only one simulated system understands, and injects by itself.
    System {
        /// Its identity.
        name: SystemKind,
    },
}

/// The topology of a partition within a group.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Shape {
    /// One node is isolated from the rest.
    One,
    /// Two halves: a majority and a minority if the group's size is odd.
    Halves,
    /// Like [`Halves`](Shape::Halves), except that one node can reach both sides.
    Bridge,
    /// Every node sees a majority, and no two nodes see the same one.
    Ring,
}

/// The cause of a process pause.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum PauseCause {
    /// A stop-the-world garbage collection.
    Gc,
    /// The process received SIGSTOP.
    Sigstop,
    /// A page fault on memory that was swapped out.
    PageFault,
    /// The hypervisor descheduled the virtual machine, pausing every process on the host.
    VmSteal,
}

/// The nodes that a fault affects.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Target {
    /// The node with this name.
    Node(String),
    /// The node that has this role when the fault fires, or the earliest to enter it if several do. If none
    /// does, the fault waits for one.
    ///
    /// If a node with the role triggers the fault through a point or an event, that node is the target. A
    /// partition applies to all nodes with the role.
    Role(String),
    /// A random subset of the nodes that have a role when the fault fires.
    Some {
        /// The role to select from.
        role: String,
        /// The size of the subset.
        share: Share,
    },
}

/// The size of a subset, relative to its group.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Share {
    /// One node.
    One,
    /// The most nodes that leave more than half of the group unaffected, but at least one.
    Minority,
    /// The most nodes that leave more than two thirds of the group unaffected, but at least one.
    MinorityThird,
    /// The smallest majority.
    Majority,
    /// Every node.
    All,
}

impl Share {
    /// Returns the subset size for a group of `all` nodes, which is 0 for an empty group.
    pub fn of(self, all: usize) -> usize {
        let least_one = |number: usize| number.max(1).min(all);
        match self {
            Share::One => least_one(1),
            Share::Minority => least_one(all.saturating_sub(1) / 2),
            Share::MinorityThird => least_one(all.saturating_sub(1) / 3),
            Share::Majority => least_one(all / 2 + 1),
            Share::All => all,
        }
    }
}

/// The trigger that starts a fault.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "at", rename_all = "kebab-case")]
pub enum Trigger<N = i64> {
    /// At a given true time.
    Time {
        /// Nanoseconds since the start of the run.
        ns: N,
    },
    /// When the target enters a work point for the n-th time, counted across all nodes that match the target.
    Point {
        /// Name of the point.
        name: String,
        /// The pass that triggers the fault, counting from 1.
        passing: N,
    },
    /// Some time after the n-th occurrence of an event.
    Event {
        /// Name of the event.
        name: String,
        /// The occurrence that triggers the fault, counting from 1.
        occurrence: N,
        /// Delay after the event, in nanoseconds.
        after_ns: N,
    },
}

impl<N> Fault<N> {
    /// Maps every numeric parameter through `number`, in a fixed order: `kind`, `trigger`, `duration_ns`.
    pub fn map<M>(&self, mut number: impl FnMut(&N) -> M) -> Fault<M> {
        let kind = self.kind.map(&mut number);
        let trigger = match &self.trigger {
            Trigger::Time { ns } => Trigger::Time { ns: number(ns) },
            Trigger::Point { name, passing } => {
                Trigger::Point { name: name.clone(), passing: number(passing) }
            }
            Trigger::Event { name, occurrence, after_ns } => Trigger::Event {
                name: name.clone(),
                occurrence: number(occurrence),
                after_ns: number(after_ns),
            },
        };
        Fault {
            kind,
            target: self.target.clone(),
            trigger,
            duration_ns: self.duration_ns.as_ref().map(number),
        }
    }
}

impl<N> FaultKind<N> {
    /// Maps every numeric parameter through `number`, in field order.
    pub fn map<M>(&self, number: &mut impl FnMut(&N) -> M) -> FaultKind<M> {
        match self {
            FaultKind::Pause { cause } => FaultKind::Pause { cause: *cause },
            FaultKind::Busy => FaultKind::Busy,
            FaultKind::Terminate => FaultKind::Terminate,
            FaultKind::Kill => FaultKind::Kill,
            FaultKind::PowerOff => FaultKind::PowerOff,
            FaultKind::ClockStep { by_ns } => FaultKind::ClockStep { by_ns: number(by_ns) },
            FaultKind::ClockRate { wall_ppm, monotonic_ppm } => {
                FaultKind::ClockRate { wall_ppm: number(wall_ppm), monotonic_ppm: number(monotonic_ppm) }
            }
            FaultKind::ClockRamp { to_ppm, over_ns } => {
                FaultKind::ClockRamp { to_ppm: number(to_ppm), over_ns: number(over_ns) }
            }
            FaultKind::ClockSlew { by_ns, at_ppm } => {
                FaultKind::ClockSlew { by_ns: number(by_ns), at_ppm: number(at_ppm) }
            }
            FaultKind::ClockStrobe { by_ns, every_ns } => {
                FaultKind::ClockStrobe { by_ns: number(by_ns), every_ns: number(every_ns) }
            }
            FaultKind::HoldMessage { to } => FaultKind::HoldMessage { to: to.clone() },
            FaultKind::Cut { to, both_ways } => FaultKind::Cut { to: to.clone(), both_ways: *both_ways },
            FaultKind::Isolate => FaultKind::Isolate,
            FaultKind::Flap { every_ns } => FaultKind::Flap { every_ns: number(every_ns) },
            FaultKind::Partition { shape } => FaultKind::Partition { shape: *shape },
            FaultKind::SlowLink { by_ns } => FaultKind::SlowLink { by_ns: number(by_ns) },
            FaultKind::LosePackets { percent } => FaultKind::LosePackets { percent: number(percent) },
            FaultKind::DuplicatePackets { percent } => {
                FaultKind::DuplicatePackets { percent: number(percent) }
            }
            FaultKind::ReorderPackets { percent, by_ns } => {
                FaultKind::ReorderPackets { percent: number(percent), by_ns: number(by_ns) }
            }
            FaultKind::SlowDisk { by_ns } => FaultKind::SlowDisk { by_ns: number(by_ns) },
            FaultKind::FullDisk => FaultKind::FullDisk,
            FaultKind::LyingFsync => FaultKind::LyingFsync,
            FaultKind::FailingFsync => FaultKind::FailingFsync,
            FaultKind::RestoreBackup => FaultKind::RestoreBackup,
            FaultKind::System { name } => FaultKind::System { name: *name },
        }
    }

    /// Returns the far end of a held message or a cut, or `None` for other kinds.
    pub fn other(&self) -> Option<&Target> {
        match self {
            FaultKind::HoldMessage { to } | FaultKind::Cut { to, .. } => Some(to),
            _ => None,
        }
    }

    /// Returns the kind of a system's fault, or `None` if the simulator applies the fault by itself.
    pub fn system_kind(&self) -> Option<SystemKind> {
        if let FaultKind::System { name } = self { Some(*name) } else { None }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shares_of_small_groups() {
        let of = |all| {
            [Share::One, Share::Minority, Share::MinorityThird, Share::Majority, Share::All]
                .map(|share| share.of(all))
        };
        assert_eq!(of(0), [0; 5]);
        assert_eq!(of(1), [1; 5]);
        assert_eq!(of(3), [1, 1, 1, 2, 3]);
        assert_eq!(of(5), [1, 2, 1, 3, 5]);
        assert_eq!(of(7), [1, 3, 2, 4, 7]);
    }
}
