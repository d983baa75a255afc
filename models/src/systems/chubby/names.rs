//! The mapping between lock IDs and file names.

use fencepost_checker::history::LockId;

use super::cell::Text;

const FILE: &str = "/ls/local/account-";

pub(super) fn file_name(lock: LockId) -> Text {
    format!("{FILE}{}", lock.0 + 1).into()
}

pub(super) fn lock_of(name: &str) -> Option<LockId> {
    name.strip_prefix(FILE)?.parse::<u32>().ok()?.checked_sub(1).map(LockId)
}
