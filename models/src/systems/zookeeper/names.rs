//! The mapping between lock IDs and paths.

use fencepost_checker::history::{Hold, LockId};

use super::tree::Text;

const LOCK: &str = "/locks/account-";

/// Returns the directory in which each contender for `lock` creates a znode.
pub(super) fn lock_path(lock: LockId) -> Text {
    format!("{LOCK}{}/", lock.0 + 1).into()
}

/// Returns the path of a protected znode without its sequence number.
pub(super) fn protected(directory: &str, protection: Hold) -> String {
    format!("{directory}_c_{:x}-lock-", protection.0)
}

pub(super) fn lock_of(path: &str) -> Option<LockId> {
    let (number, _) = path.strip_prefix(LOCK)?.split_once('/')?;
    number.parse::<u32>().ok()?.checked_sub(1).map(LockId)
}
