//! Compare-and-set: rejects a write that is not based on the current version. Versions never repeat.

use fencepost_checker::history::{FenceMode, RefuseReason};

use super::{Fence, FenceInfo, Memory, Proof};

pub(super) const INFO: FenceInfo = FenceInfo {
    name: "version",
    mode: FenceMode::Version,
    summary: "rejects a write that is not based on the current version",
    rule: "checks versions instead of tokens (fence version, or compare-and-set): it rejects a write if the record \
           has changed since the read that the write is based on",
    is_flawed: false,
    make: || Box::new(Version),
};

pub(super) struct Version;

impl Fence for Version {
    fn admit_read(&self, _: &mut Memory, _: Proof) -> Result<(), RefuseReason> {
        Ok(())
    }

    fn admit_write(&self, _: &mut Memory, proof: Proof, version: u64) -> Result<(), RefuseReason> {
        if proof.base_version == Some(version) { Ok(()) } else { Err(RefuseReason::VersionMismatch) }
    }
}
