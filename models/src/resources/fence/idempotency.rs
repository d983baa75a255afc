//! One key per invoice, stored in the same atomic step as the charge and never expired: the second charge
//! with it is refused, whoever sends it.

use fencepost_checker::history::{FenceMode, RefuseReason};

use super::{Fence, FenceInfo, Memory, Proof};

pub(super) const INFO: FenceInfo = FenceInfo {
    name: "idempotency",
    mode: FenceMode::Idempotency,
    summary: "refuses a second charge with the same key",
    rule: "does not look at tokens, but keeps the key of each {act}, one for each {job} (fence idempotency): it \
           refuses a second {act} with the same key",
    is_flawed: false,
    make: || Box::new(Idempotency),
};

pub(super) struct Idempotency;

impl Fence for Idempotency {
    fn admit_read(&self, _: &mut Memory, _: Proof) -> Result<(), RefuseReason> {
        Ok(())
    }

    fn admit_write(&self, memory: &mut Memory, proof: Proof, _: u64) -> Result<(), RefuseReason> {
        match proof.key {
            Some(key) if memory.keys.insert(key) => Ok(()),
            Some(_) => Err(RefuseReason::DuplicateKey),
            None => Err(RefuseReason::NoToken),
        }
    }
}
