//! Compare and set: refuses a write that was computed from another version than the current one. Versions
//! never repeat.

use fencepost_checker::history::{FenceMode, RefuseReason};

use super::{Fence, FenceInfo, Memory, Proof};

pub(super) const INFO: FenceInfo = FenceInfo {
    name: "cas",
    mode: FenceMode::Cas,
    summary: "refuses a write that names another version than the current one",
    rule: "does not look at tokens, but at versions (fence cas, compare and set): it refuses a write unless its \
           record is still the version from which the write was computed",
    is_flawed: false,
    make: || Box::new(Cas),
};

pub(super) struct Cas;

impl Fence for Cas {
    fn admit_read(&self, _: &mut Memory, _: Proof) -> Result<(), RefuseReason> {
        Ok(())
    }

    fn admit_write(&self, _: &mut Memory, proof: Proof, version: u64) -> Result<(), RefuseReason> {
        if proof.base_version == Some(version) { Ok(()) } else { Err(RefuseReason::VersionMismatch) }
    }
}
