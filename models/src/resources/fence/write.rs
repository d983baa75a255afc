//! Rejects a write whose token is below the highest *seen*. Updates can still be lost, because the next
//! holder may read before the previous holder's stale write arrives.

use fencepost_checker::history::{FenceMode, RefuseReason};

use super::{Fence, FenceInfo, Memory, Proof};

pub(super) const INFO: FenceInfo = FenceInfo {
    name: "write",
    mode: FenceMode::Write,
    summary: "rejects a write whose token is below the highest seen",
    rule: "has a fence (fence write): it stores the highest token of any write, and rejects writes with a \
           smaller one",
    is_flawed: false,
    make: || Box::new(WriteFence),
};

pub(super) struct WriteFence;

impl Fence for WriteFence {
    fn admit_read(&self, _: &mut Memory, _: Proof) -> Result<(), RefuseReason> {
        Ok(())
    }

    fn admit_write(&self, memory: &mut Memory, proof: Proof, _: u64) -> Result<(), RefuseReason> {
        memory.check_token(proof.token)
    }
}
