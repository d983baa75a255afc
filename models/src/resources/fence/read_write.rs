//! Reads show their token too and raise the bar: once the next holder has read, nothing older is accepted. A holder that
//! begins anew numbers its requests, and nothing is accepted that it sent before.

use fencepost_checker::history::{FenceMode, RefuseReason};

use super::{Fence, FenceInfo, Memory, Proof};

pub(super) const INFO: FenceInfo = FenceInfo {
    name: "read-write",
    mode: FenceMode::ReadWrite,
    summary: "reads show the token too and raise the bar",
    rule: "has a fence (fence read-write): reads and writes show their token, it remembers the highest, and refuses \
           whatever comes with a smaller one",
    is_flawed: false,
    make: || Box::new(ReadWriteFence),
};

pub(super) struct ReadWriteFence;

impl Fence for ReadWriteFence {
    fn admit_read(&self, memory: &mut Memory, proof: Proof) -> Result<(), RefuseReason> {
        memory.pass_bar_in_order(proof)
    }

    fn admit_write(&self, memory: &mut Memory, proof: Proof, _: u64) -> Result<(), RefuseReason> {
        memory.pass_bar_in_order(proof)
    }
}
