//! The mapping between lock IDs and keys.

use fencepost_checker::history::LockId;

use super::store::Text;
use crate::consensus::LeaseId;

const LOCK: &str = "/locks/account-";

/// Returns the key prefix shared by all contenders for `lock`.
pub(super) fn lock_name(lock: LockId) -> Text {
    format!("{LOCK}{}/", lock.0 + 1).into()
}

/// Returns the key of the contender that has `lease`.
pub(super) fn key(name: &str, lease: LeaseId) -> Text {
    format!("{name}{lease:x}").into()
}

pub(super) fn lock_of(key: &str) -> Option<LockId> {
    let (number, _) = key.strip_prefix(LOCK)?.split_once('/')?;
    number.parse::<u32>().ok()?.checked_sub(1).map(LockId)
}
