//! The mapping between lock IDs and keys.

use fencepost_checker::history::LockId;

use super::catalog::Text;

const LOCK: &str = "locks/account-";

pub(super) fn lock_key(lock: LockId) -> Text {
    format!("{LOCK}{}", lock.0 + 1).into()
}

pub(super) fn lock_of(key: &str) -> Option<LockId> {
    key.strip_prefix(LOCK)?.parse::<u32>().ok()?.checked_sub(1).map(LockId)
}
