//! Disk fault state.

use std::collections::VecDeque;

/// A reversible disk fault. Faults of the same kind accumulate.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum DiskFault {
    /// Adds latency to every new fsync.
    Slow {
        /// Extra latency per `fsync`, in nanoseconds.
        by_ns: u64,
    },
    /// Fails every write that grows a file.
    Full,
    /// Makes new fsyncs succeed without persisting anything.
    Lying,
    /// Fails the next fsync of a file, which consumes the fault.
    Failing {
        /// Schedule index, so that ending this fault does not cancel another.
        index: u32,
    },
}

/// The combined effect of a disk's active faults.
#[derive(Default)]
pub(super) struct DiskFaults {
    slower_by_ns: u64,
    full: u32,
    lying: u32,
    /// Faults that will each fail one fsync, oldest first.
    failing: VecDeque<u32>,
}

impl DiskFaults {
    pub(super) fn begin(&mut self, fault: DiskFault) {
        match fault {
            DiskFault::Slow { by_ns } => self.slower_by_ns += by_ns,
            DiskFault::Full => self.full += 1,
            DiskFault::Lying => self.lying += 1,
            DiskFault::Failing { index } => self.failing.push_back(index),
        }
    }

    pub(super) fn end(&mut self, fault: DiskFault) {
        let left = "only an active disk fault ends";
        match fault {
            DiskFault::Slow { by_ns } => {
                self.slower_by_ns = self.slower_by_ns.checked_sub(by_ns).expect(left);
            }
            DiskFault::Full => self.full = self.full.checked_sub(1).expect(left),
            DiskFault::Lying => self.lying = self.lying.checked_sub(1).expect(left),
            // An fsync may already have consumed the fault.
            DiskFault::Failing { index } => self.failing.retain(|failing| *failing != index),
        }
    }

    pub(super) fn slower_by_ns(&self) -> u64 {
        self.slower_by_ns
    }

    pub(super) fn is_full(&self) -> bool {
        self.full > 0
    }

    pub(super) fn lies(&self) -> bool {
        self.lying > 0
    }

    /// Consumes a pending fsync failure. Returns `true` if there was one.
    pub(super) fn take_failure(&mut self) -> bool {
        self.failing.pop_front().is_some()
    }
}
