//! How locks are written as names of objects.

use fencepost_checker::history::LockId;

use super::objects::Text;

const LEASE: &str = "account-";

/// The name of a lock's Lease object.
pub(super) fn lease_name(lock: LockId) -> Text {
    format!("{LEASE}{}", lock.0 + 1).into()
}

/// The lock that a Lease object stands for.
pub(super) fn lock_of(name: &str) -> Option<LockId> {
    name.strip_prefix(LEASE)?.parse::<u32>().ok()?.checked_sub(1).map(LockId)
}
