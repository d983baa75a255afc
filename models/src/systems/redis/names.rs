//! The encoding of locks, grants and tokens as Redis keys and values.

use std::cell::RefCell;

use fencepost_checker::history::{Hold, LockId};

use super::command::Text;
use crate::client::owner::OwnerId;

/// The prefix of a lock key. The account number follows it.
const LOCK: &str = "lock:account-";

/// The key of the ledger, if Redis holds it.
pub(super) const LEDGER_KEY: &str = "ledger";

pub(super) fn lock_key(lock: LockId) -> Text {
    format!("{LOCK}{}", lock.0 + 1).into()
}

/// Parses a lock key. Returns `None` for other keys.
pub(super) fn lock_of(key: &str) -> Option<LockId> {
    let number: u32 = key.strip_prefix(LOCK)?.parse().ok()?;
    number.checked_sub(1).map(LockId)
}

/// Returns the key of the lock's fencing token counter.
pub(super) fn token_key(lock: LockId) -> Text {
    format!("token:account-{}", lock.0 + 1).into()
}

/// Returns a stand-in for the documented 20 random bytes. Only its uniqueness matters.
pub(super) fn random_value(hold: Hold) -> Text {
    thread_local! {
        /// Recent values. Every poll needs one, and formatting it would cost more than the server's work.
        static RECENT: RefCell<[Option<(Hold, Text)>; 32]> = RefCell::default();
    }
    RECENT.with_borrow_mut(|recent| match &mut recent[hold.0 as usize % 32] {
        Some((known, value)) if *known == hold => value.clone(),
        slot => slot.insert((hold, format!("{:x}", hold.0).into())).1.clone(),
    })
}

/// Returns the value that marks a lock as held by `owner`, or by the grant itself.
pub(super) fn owner_value(owner: Option<OwnerId>, hold: Hold) -> Text {
    owner.map_or_else(|| random_value(hold), |OwnerId(id)| format!("{id}#{:x}", hold.0).into())
}

/// Parses the owner in a lock value. Returns `None` if the grant is its own owner.
pub(super) fn owner_id(value: &str) -> Option<OwnerId> {
    value.split_once('#')?.0.parse().ok().map(OwnerId)
}

/// Compares two lock values as a server would see them, without the grant that [`owner_value`] appends.
pub(super) fn is_same_value(one: &str, other: &str) -> bool {
    one == other || owner_id(one).is_some_and(|id| owner_id(other) == Some(id))
}

/// Parses the grant in a lock value, ignoring the hold count that a re-entrant lock appends.
pub(super) fn hold_of(value: &str) -> Option<Hold> {
    let random_value = value.split('*').next()?.rsplit('#').next()?;
    u64::from_str_radix(random_value, 16).ok().map(Hold)
}

/// Formats a deadline the way Python and Ruby print Unix seconds.
pub(super) fn timestamp(deadline_s: i64) -> Text {
    format!("{deadline_s}.0").into()
}

/// Parses a value written by [`timestamp`].
pub(super) fn deadline_of(value: &str) -> Option<i64> {
    value.strip_suffix(".0")?.parse().ok()
}
