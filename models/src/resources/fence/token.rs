//! Validates tokens on both reads and writes, so older tokens are rejected once the next holder has read. A
//! holder that recomputes its write increments a sequence number, which fences off its own earlier requests.

use fencepost_checker::history::{FenceMode, RefuseReason};

use super::{Fence, FenceInfo, Memory, Proof};

pub(super) const INFO: FenceInfo = FenceInfo {
    name: "token",
    mode: FenceMode::Token,
    summary: "rejects a read or write whose token is below the highest seen",
    rule: "has a fence (fence token): reads and writes carry a token, and it rejects any token below \
           the highest it has seen",
    is_flawed: false,
    make: || Box::new(TokenFence),
};

pub(super) struct TokenFence;

impl Fence for TokenFence {
    fn admit_read(&self, memory: &mut Memory, proof: Proof) -> Result<(), RefuseReason> {
        memory.check_token_and_serial(proof)
    }

    fn admit_write(&self, memory: &mut Memory, proof: Proof, _: u64) -> Result<(), RefuseReason> {
        memory.check_token_and_serial(proof)
    }
}
