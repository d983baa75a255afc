//! How locks are written as keys.

use fencepost_checker::history::LockId;

use super::catalog::Text;

const LOCK: &str = "locks/account-";

/// The key of a lock.
pub(super) fn lock_key(lock: LockId) -> Text {
    format!("{LOCK}{}", lock.0 + 1).into()
}

/// The lock that a key stands for.
pub(super) fn lock_of(key: &str) -> Option<LockId> {
    key.strip_prefix(LOCK)?.parse::<u32>().ok()?.checked_sub(1).map(LockId)
}
