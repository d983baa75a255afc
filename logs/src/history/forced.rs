//! Adds the deletions that force a lock open, such as Redisson's `forceUnlock()`, to an export.
//!
//! Any client can send one, so it ends no hold when the log itself is checked. An export is also checked against a
//! model of the service, to which the next grant would seem to come within a live lease.

use fencepost_linear::event::{Event, F};

use super::{amend, fields};
use crate::names::skeleton;

/// The deletion of a held lock, by a request that names no owner.
#[derive(Clone, Debug)]
pub(crate) struct ForcedUnlock {
    pub(crate) line: u64,
    pub(crate) time_ns: i64,
    pub(crate) lock: String,
    /// The line of the grant that it has ended.
    pub(crate) grant_line: u64,
    /// Whether it came from the holder's host, and the holder showed no sign of its hold afterwards.
    pub(crate) is_by_holder: bool,
}

/// Inserts an operation for each deletion into `events`, which are in line order.
///
/// The holder's own deletion is a release. After another's, the holder may have gone on, which a release would deny.
/// That deletion becomes a renewal with the shortest lease, which frees the lock and leaves the hold open.
pub(crate) fn insert(events: &mut Vec<Event>, unlocks: &[ForcedUnlock]) {
    let mut added = Vec::new();
    for ForcedUnlock { line, time_ns, lock, grant_line, is_by_holder } in unlocks {
        let (f, ttl_ns) = if *is_by_holder { (F::Release, None) } else { (F::Renew, Some(1)) };
        let is_of_lock = |event: &&Event| {
            fields(event).is_some_and(|fields| skeleton(&fields.lock.to_string()) == skeleton(lock))
        };
        let from_grant = &events[events.partition_point(|event| event.line < *grant_line)..];
        // The invocation and the completion of the grant supply the process and the owner.
        for grant in from_grant.iter().take_while(|event| event.line == *grant_line).filter(is_of_lock) {
            let mut event = Event { f: f.clone(), line: *line, time_ns: Some(*time_ns), ..grant.clone() };
            amend(&mut event, |fields| fields.ttl_ns = ttl_ns);
            added.push(event);
        }
    }
    if !added.is_empty() {
        events.append(&mut added);
        events.sort_by_key(|event| event.line);
    }
}
