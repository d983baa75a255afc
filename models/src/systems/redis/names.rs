//! How locks, grants and tokens are written as keys and values.

use fencepost_checker::history::{Hold, LockId};

use super::command::Text;

/// What comes before the number of an account in the key of its lock.
const LOCK: &str = "lock:account-";

/// The key of a lock.
pub(super) fn lock_key(lock: LockId) -> Text {
    format!("{LOCK}{}", lock.0 + 1).into()
}

/// The lock that a key stands for.
pub(super) fn lock_of(key: &str) -> Option<LockId> {
    let number: u32 = key.strip_prefix(LOCK)?.parse().ok()?;
    number.checked_sub(1).map(LockId)
}

/// The counter that the fencing tokens of a lock come from.
pub(super) fn token_key(lock: LockId) -> Text {
    format!("token:account-{}", lock.0 + 1).into()
}

/// The 20 random bytes of the documentation: all that matters is that no other client uses them.
pub(super) fn random_value(hold: Hold) -> Text {
    format!("{:x}", hold.0).into()
}

/// The grant that a value names. A lock that can be entered more than once has a count behind it.
pub(super) fn hold_of(value: &str) -> Option<Hold> {
    let random_value = value.split('*').next()?;
    u64::from_str_radix(random_value, 16).ok().map(Hold)
}

/// A deadline as a value, as Python and Ruby write a time in seconds since 1970.
pub(super) fn timestamp(deadline_s: i64) -> Text {
    format!("{deadline_s}.0").into()
}

/// The deadline that a value is, in seconds since 1970.
pub(super) fn deadline_of(value: &str) -> Option<i64> {
    value.strip_suffix(".0")?.parse().ok()
}
