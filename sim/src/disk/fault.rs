//! What is wrong with a disk.

use std::collections::VecDeque;

/// Something wrong with a disk that can begin and end. Several of a kind add up.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum DiskFault {
    /// Each fsync that begins takes longer.
    Slow {
        /// How much longer each `fsync` takes, in nanoseconds.
        by_ns: u64,
    },
    /// What needs room fails.
    Full,
    /// An fsync that begins succeeds, and nothing is durable.
    Lying,
    /// The next fsync of a file fails; that is its end, too.
    Failing {
        /// Which fault it is, so that its own end ends it and nobody else's.
        index: u32,
    },
}

/// All that is wrong with a disk now.
#[derive(Default)]
pub(super) struct DiskFaults {
    slower_by_ns: u64,
    full: u32,
    lying: u32,
    /// Each lets one fsync fail, the first one first.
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

    /// Takes back what [`begin`](Troubles::begin) did.
    pub(super) fn end(&mut self, fault: DiskFault) {
        let left = "trouble ends once, after it began";
        match fault {
            DiskFault::Slow { by_ns } => {
                self.slower_by_ns = self.slower_by_ns.checked_sub(by_ns).expect(left);
            }
            DiskFault::Full => self.full = self.full.checked_sub(1).expect(left),
            DiskFault::Lying => self.lying = self.lying.checked_sub(1).expect(left),
            // It may have had its fsync.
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

    /// Whether this fsync is the one to fail.
    pub(super) fn take_failure(&mut self) -> bool {
        self.failing.pop_front().is_some()
    }
}
