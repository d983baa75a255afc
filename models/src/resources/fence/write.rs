//! Refuses a write whose token is below the highest that it has *seen*. It still loses updates: the next
//! holder may have read before the late write of the last one arrives.

use fencepost_checker::history::{FenceMode, RefuseReason};

use super::{Fence, FenceInfo, Memory, Proof};

pub(super) const INFO: FenceInfo = FenceInfo {
    name: "write",
    mode: FenceMode::Write,
    summary: "refuses a write whose token is below the highest it has seen",
    rule: "has a fence (fence write): it remembers the highest token that came with a write, and refuses writes with \
           a smaller one",
    is_flawed: false,
    make: || Box::new(WriteFence),
};

pub(super) struct WriteFence;

impl Fence for WriteFence {
    fn admit_read(&self, _: &mut Memory, _: Proof) -> Result<(), RefuseReason> {
        Ok(())
    }

    fn admit_write(&self, memory: &mut Memory, proof: Proof, _: u64) -> Result<(), RefuseReason> {
        memory.pass_bar(proof.token)
    }
}
