//! Checks nothing.

use fencepost_checker::history::{FenceMode, RefuseReason};

use super::{Fence, FenceInfo, Memory, Proof};

pub(super) const INFO: FenceInfo = FenceInfo {
    name: "off",
    mode: FenceMode::Off,
    summary: "checks nothing",
    rule: "could compare tokens and refuse what comes too late. That would be a fence, but it has none: it accepts \
           whatever comes (fence off)",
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
