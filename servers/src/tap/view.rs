//! Turns successive snapshots of a server into changes with an author and an owner.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use super::Exchange;
use crate::wire::{Record, Snapshot};

/// The rounding error of a server's remaining time.
const TOLERANCE: Duration = Duration::from_millis(2);
/// The error of a deadline that is computed from the remaining time.
const DEADLINE_ERROR_MS: u64 = 5;

/// A change of one record.
#[derive(Clone, Debug)]
pub struct RecordChange {
    /// The time by which it had happened.
    pub seen: Instant,
    pub node: usize,
    pub name: String,
    pub effect: Effect,
    /// The index of the exchange that made it, or `None` if the server did.
    pub by: Option<usize>,
    /// The client that had written the record's value, or `None` for a new record.
    pub owner: Option<usize>,
    /// The earliest time at which the owner can last have written or extended the record.
    pub written: Instant,
    /// The record's time to live after the change.
    pub remaining: Option<Duration>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Effect {
    Created,
    Overwritten,
    /// The value is the same, and expires later or never.
    Extended,
    /// The value is the same, and expires sooner or for the first time.
    Shortened,
    /// The record is gone, although it cannot have expired.
    Deleted,
    /// The record is gone, and may have expired.
    Expired,
}

impl Effect {
    /// Returns `true` if the record has a new value.
    pub fn is_write(self) -> bool {
        matches!(self, Effect::Created | Effect::Overwritten)
    }
}

/// The last known state of one server.
#[derive(Default)]
pub(super) struct View(BTreeMap<String, Tracked>);

struct Tracked {
    record: Record,
    /// The client that wrote the value, if that is known.
    owner: Option<usize>,
    /// The earliest time at which the owner can last have written or extended the record.
    written: Instant,
    /// The start of the read that returned the record.
    read: Instant,
}

impl View {
    /// Replaces the state by a snapshot that was taken after `started`, and returns the changes. `by` is the index of
    /// the exchange to which they are attributed.
    pub(super) fn update(
        &mut self,
        node: usize,
        snapshot: &Snapshot,
        started: Instant,
        by: Option<usize>,
        exchanges: &[Exchange],
    ) -> Vec<RecordChange> {
        let (seen, mut changes) = (Instant::now(), Vec::new());
        let author = by.map(|index| exchanges[index].client);
        let written = by.and_then(|index| exchanges[index].delivered).unwrap_or(started);
        let mut note = |name: &str, effect, by, old: Option<&Tracked>| {
            let (owner, written) = old.map_or((None, written), |old| (old.owner, old.written));
            let remaining = snapshot.get(name).and_then(|record| record.remaining);
            changes.push(RecordChange {
                seen,
                node,
                name: name.to_owned(),
                effect,
                by,
                owner,
                written,
                remaining,
            });
        };
        let mut previous = std::mem::take(&mut self.0);
        // First, the records that have ended. One with another session has, and so has one with another value that may
        // have expired in between. Their successors then count as created.
        previous.retain(|name, old| {
            let new = snapshot.get(name).filter(|new| new.session == old.record.session);
            let may_have_expired =
                old.record.remaining.is_some_and(|left| old.read + left <= seen + TOLERANCE);
            // Only its own client or the server can end a session's lock.
            let by = by.filter(|_| old.record.session.is_none() || author == old.owner);
            match new {
                Some(new) if new.value == old.record.value || !may_have_expired => return true,
                _ if may_have_expired => note(name, Effect::Expired, None, Some(old)),
                _ => note(name, Effect::Deleted, by, Some(old)),
            }
            false
        });
        for (name, record) in snapshot {
            let mut tracked = Tracked { record: record.clone(), owner: author, written, read: started };
            match previous.get(name) {
                // A session's lock belongs to the client of that session, whichever exchange has the turn.
                None if record.session.is_some() => {
                    let by = exchanges.iter().rposition(|exchange| Some(exchange.session) == record.session);
                    tracked.owner = by.map(|index| exchanges[index].client);
                    note(name, Effect::Created, by, None);
                }
                None => note(name, Effect::Created, by, None),
                Some(old) if old.record.value != record.value => {
                    note(name, Effect::Overwritten, by, Some(old))
                }
                Some(old) => {
                    let effect = change_of_expiry(&old.record, record);
                    if let Some(effect) = effect {
                        note(name, effect, by, Some(old));
                    }
                    tracked.owner = old.owner;
                    // Only the owner's own change of the expiry counts as a renewal.
                    if effect.is_none() || author != old.owner {
                        tracked.written = old.written;
                    }
                }
            }
            self.0.insert(name.clone(), tracked);
        }
        changes
    }
}

fn change_of_expiry(old: &Record, new: &Record) -> Option<Effect> {
    let [old, new] = [old, new].map(|record| record.deadline_ms.unwrap_or(i64::MAX));
    let effect = if new > old { Effect::Extended } else { Effect::Shortened };
    (old.abs_diff(new) > DEADLINE_ERROR_MS).then_some(effect)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn record(value: &str, ttl_ms: Option<u64>) -> Snapshot {
        let record = Record {
            value: value.to_owned(),
            deadline_ms: ttl_ms.map(|ms| ms as i64),
            remaining: ttl_ms.map(Duration::from_millis),
            session: None,
        };
        Snapshot::from([("k".to_owned(), record)])
    }

    /// Returns the changes when client 0 writes `first`, and client 1 `second`.
    fn changes(first: &Snapshot, second: &Snapshot) -> Vec<(Effect, Option<usize>, Option<usize>)> {
        let exchange = |client| Exchange {
            client,
            node: 0,
            store: 0,
            session: client as u16,
            requests: Vec::new(),
            responses: Vec::new(),
            script: None,
            sent: Instant::now(),
            delivered: None,
            ended: None,
            abandoned: None,
            fault: None,
        };
        let (mut view, exchanges) = (View::default(), [0, 1].map(exchange));
        view.update(0, first, Instant::now(), Some(0), &exchanges);
        let changes = view.update(0, second, Instant::now(), Some(1), &exchanges);
        changes.iter().map(|change| (change.effect, change.by, change.owner)).collect()
    }

    const LONG: Option<u64> = Some(1_000_000);

    #[test]
    fn a_change_has_its_author_and_the_owner_of_the_record() {
        let held = record("a", LONG);
        assert_eq!(changes(&held, &held), []);
        for (after, effect) in [
            (Snapshot::new(), Effect::Deleted),
            (record("b", LONG), Effect::Overwritten),
            (record("a", None), Effect::Extended),
            (record("a", Some(5)), Effect::Shortened),
        ] {
            assert_eq!(changes(&held, &after), [(effect, Some(1), Some(0))]);
        }
    }

    #[test]
    fn no_client_is_blamed_for_a_record_that_may_have_expired() {
        let (due, expired) = (record("a", Some(0)), (Effect::Expired, None, Some(0)));
        assert_eq!(changes(&due, &Snapshot::new()), [expired]);
        assert_eq!(changes(&due, &record("b", LONG)), [expired, (Effect::Created, Some(1), None)]);
    }

    #[test]
    fn no_other_client_is_blamed_for_the_end_of_a_session() {
        let of = |session| Snapshot::from([("k".to_owned(), Record { session, ..Record::default() })]);
        let expected = [(Effect::Deleted, None, Some(0)), (Effect::Created, Some(1), None)];
        assert_eq!(changes(&of(Some(0)), &of(Some(1))), expected);
    }
}
