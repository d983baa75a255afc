//! The fence `read-write` with one thing missing. It keeps out what comes too late only if it has the highest token on the
//! disk, has it there before a read is answered, and knows an order among the requests of one token. Here is a fence
//! without each. That no two grants have the same token is for the lock to see to.

use fencepost_checker::history::{FenceMode, RefuseReason};

use super::read_write::ReadWriteFence;
use super::{Fence, FenceInfo, Memory, Proof};

/// What is missing.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Flaw {
    Disk,
    DiskBeforeAnswer,
    OrderWithinToken,
}

struct Flawed(Flaw);

pub(super) const IN_MEMORY: FenceInfo = FenceInfo {
    name: "read-write-in-memory",
    mode: FenceMode::ReadWriteInMemory,
    summary: "the same with a bug: a restart forgets the highest token",
    rule: "has a fence with a bug (fence read-write-in-memory): reads and writes show their token, and it refuses \
           whatever comes with a smaller one than the highest. But that is in the memory of its process, and gone \
           after a restart",
    is_flawed: true,
    make: || Box::new(Flawed(Flaw::Disk)),
};

pub(super) const LAZY: FenceInfo = FenceInfo {
    name: "read-write-lazy",
    mode: FenceMode::ReadWriteLazy,
    summary: "the same with a bug: a read is answered before its token is on the disk",
    rule: "has a fence with a bug (fence read-write-lazy): reads and writes show their token, and it refuses \
           whatever comes with a smaller one than the highest. But the token of a read gets to the disk only with the \
           next {act}, and a crash before that takes it",
    is_flawed: true,
    make: || Box::new(Flawed(Flaw::DiskBeforeAnswer)),
};

pub(super) const UNNUMBERED: FenceInfo = FenceInfo {
    name: "read-write-unnumbered",
    mode: FenceMode::ReadWriteUnnumbered,
    summary: "the same without an order among the writes of one token: a bug if there are several",
    rule: "has a fence (fence read-write-unnumbered): reads and writes show their token, it remembers the highest, and \
           refuses whatever comes with a smaller one. Of two with the same token it does not know which is the newer one",
    is_flawed: true,
    make: || Box::new(Flawed(Flaw::OrderWithinToken)),
};

impl Flawed {
    /// What it looks at.
    fn seen(&self, proof: Proof) -> Proof {
        if self.0 == Flaw::OrderWithinToken { Proof { serial: 0, ..proof } } else { proof }
    }
}

impl Fence for Flawed {
    fn admit_read(&self, memory: &mut Memory, proof: Proof) -> Result<(), RefuseReason> {
        ReadWriteFence.admit_read(memory, self.seen(proof))
    }

    fn admit_write(&self, memory: &mut Memory, proof: Proof, version: u64) -> Result<(), RefuseReason> {
        ReadWriteFence.admit_write(memory, self.seen(proof), version)
    }

    fn keeps_reads(&self) -> bool {
        self.0 != Flaw::DiskBeforeAnswer
    }

    fn recovers(&self, stored: Memory) -> Memory {
        if self.0 == Flaw::Disk { Memory { bar: None, serial: 0, ..stored } } else { stored }
    }
}
