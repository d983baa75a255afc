//! Finds the first or the last event of a kind in a history.

use fencepost_checker::history::{Entry, Event, F, Nemesis, Op};

/// Returns the time of the first matching event, in nanoseconds.
pub(super) fn first_ns(entries: &[Entry], is_match: fn(&Event) -> bool) -> Option<u64> {
    entries.iter().find(|entry| is_match(&entry.event)).map(|entry| entry.time_ns)
}

/// Returns the entry of the last matching event.
pub(super) fn last(entries: &[Entry], is_match: fn(&Event) -> bool) -> Option<&Entry> {
    entries.iter().rfind(|entry| is_match(&entry.event))
}

/// Returns the time of the last matching event, in nanoseconds.
pub(super) fn last_ns(entries: &[Entry], is_match: fn(&Event) -> bool) -> Option<u64> {
    last(entries, is_match).map(|entry| entry.time_ns)
}

/// Returns `true` if a client learns that it has obtained the lock.
pub(super) fn is_acquired(event: &Event) -> bool {
    matches!(event, Event::Ok(Op { f: F::Acquire, .. }))
}

/// Returns `true` if a fault begins or ends.
pub(super) fn is_fault(event: &Event) -> bool {
    matches!(event, Event::Nemesis(_))
}

/// Returns `true` if a fault begins to delay one message.
pub(super) fn is_held_message(event: &Event) -> bool {
    matches!(event, Event::Nemesis(Nemesis::HoldMessage { .. }))
}
