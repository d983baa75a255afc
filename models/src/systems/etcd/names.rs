//! How locks are written as keys.

use fencepost_checker::history::LockId;

use super::store::Text;
use crate::consensus::LeaseId;

const LOCK: &str = "/locks/account-";

/// The name of a lock: all keys of those who want it begin with it.
pub(super) fn lock_name(lock: LockId) -> Text {
    format!("{LOCK}{}/", lock.0 + 1).into()
}

/// The key of somebody who wants it.
pub(super) fn key(name: &str, lease: LeaseId) -> Text {
    format!("{name}{lease:x}").into()
}

/// The lock that a key belongs to.
pub(super) fn lock_of(key: &str) -> Option<LockId> {
    let (number, _) = key.strip_prefix(LOCK)?.split_once('/')?;
    number.parse::<u32>().ok()?.checked_sub(1).map(LockId)
}
