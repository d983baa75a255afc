//! The mapping between lock IDs and Lease object names.

use fencepost_checker::history::LockId;

use super::objects::Text;

const LEASE: &str = "account-";

pub(super) fn lease_name(lock: LockId) -> Text {
    format!("{LEASE}{}", lock.0 + 1).into()
}

pub(super) fn lock_of(name: &str) -> Option<LockId> {
    name.strip_prefix(LEASE)?.parse::<u32>().ok()?.checked_sub(1).map(LockId)
}
