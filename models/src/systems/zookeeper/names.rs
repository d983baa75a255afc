//! How locks are written as paths.

use fencepost_checker::history::{Hold, LockId};

use super::tree::Text;

const LOCK: &str = "/locks/account-";

/// The directory of a lock: whoever wants it has a node in it.
pub(super) fn lock_path(lock: LockId) -> Text {
    format!("{LOCK}{}/", lock.0 + 1).into()
}

/// How the path of a node in a directory begins, up to its number, that somebody finds again by this.
pub(super) fn protected(directory: &str, protection: Hold) -> String {
    format!("{directory}_c_{:x}-lock-", protection.0)
}

/// The lock that a path belongs to.
pub(super) fn lock_of(path: &str) -> Option<LockId> {
    let (number, _) = path.strip_prefix(LOCK)?.split_once('/')?;
    number.parse::<u32>().ok()?.checked_sub(1).map(LockId)
}
