//! Idempotency keys: one per invoice, stored atomically with the charge and never expired. A second charge
//! with the same key is rejected, regardless of its sender.

use fencepost_checker::history::{FenceMode, RefuseReason};

use super::{Fence, FenceInfo, Memory, Proof};

pub(super) const INFO: FenceInfo = FenceInfo {
    name: "idempotency",
    mode: FenceMode::Idempotency,
    summary: "rejects a second charge with the same idempotency key",
    rule: "checks idempotency keys instead of tokens, one key per {job} (fence idempotency): it rejects a \
           second {act} with the same key",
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
