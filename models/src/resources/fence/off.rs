//! No fence: accepts every request.

use fencepost_checker::history::{FenceMode, RefuseReason};

use super::{Fence, FenceInfo, Memory, Proof};

pub(super) const INFO: FenceInfo = FenceInfo {
    name: "off",
    mode: FenceMode::Off,
    summary: "accepts every request",
    rule: "could compare tokens and reject stale requests. That would be a fence, but it has none: it \
           accepts every request (fence off)",
    is_flawed: false,
    make: || Box::new(Off),
};

pub(super) struct Off;

impl Fence for Off {
    fn admit_read(&self, _: &mut Memory, _: Proof) -> Result<(), RefuseReason> {
        Ok(())
    }

    fn admit_write(&self, _: &mut Memory, _: Proof, _: u64) -> Result<(), RefuseReason> {
        Ok(())
    }
}
