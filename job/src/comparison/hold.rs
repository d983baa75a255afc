//! Finds the records that could be locks or leases: those that the job takes back, and those that expire or
//! hold a time.
//!
//! The input is the state before and after each request of a lone instance. For example, each of these is a
//! [`Hold`]:
//!
//! ```text
//! taken by                                         ended by
//! SET lock:1 abc NX PX 30000                       DEL lock:1
//! UPDATE tasks SET owner = 'a'                     UPDATE tasks SET owner = NULL
//! UPDATE jobs SET locked_until = now() + '5 min'   UPDATE jobs SET locked_until = now()
//! SELECT pg_advisory_lock(1)                       SELECT pg_advisory_unlock(1)
//! ```
//!
//! These are only candidates, because an invoice's due date looks just like a lease. The search decides by
//! experiment: a lock is a hold that has deterred a rival, and a lease is one whose end has let a rival in.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use fencepost_input::pattern::pattern;

use crate::record::exchange::{Exchange, words_of};
use crate::record::mask::Mask;
use crate::record::state::{Cell, Place, Row, SessionLock, State};

/// The seconds by which a stored time must lie ahead to be a deadline. The current time can lie ahead by
/// less, if it is rounded up to a whole second.
const DEADLINE_MIN: f64 = 1.0;

/// A record or a session's lock that may keep other instances out.
#[derive(Clone, Default)]
pub(crate) struct Hold {
    /// The name for reports: a key, a table and a row, or the name of a session's lock.
    pub(crate) name: String,
    /// The record as the job first writes it. A session's lock has none.
    pub(crate) row: Option<Row>,
    /// The index of the exchange with which it appears.
    pub(crate) from: usize,
    /// The index of the last exchange that changes it after that, or `None` if none does.
    pub(crate) to: Option<usize>,
    /// Whether the job takes it back, by deleting it, restoring its old value or ending its deadline.
    pub(crate) is_released: bool,
    /// Whether it makes a rival wait or give up.
    pub(crate) blocks_rival: bool,
    /// Whether the job creates the record.
    pub(crate) is_created: bool,
    /// Whether the job both creates and deletes the record.
    pub(crate) is_deleted: bool,
    /// Its time to live, and the distance of each future time in it.
    pub(crate) deadlines: BTreeSet<Duration>,
    /// The index of the exchange with which it gets its time to live, which can be later than `from`.
    pub(crate) expires_from: Option<usize>,
    /// Whether it holds the time of its writing, as `locked_at` does.
    pub(crate) is_stamped: bool,
    /// Whether it holds that time or a future one.
    pub(crate) stores_time: bool,
    /// The columns that say only whether and since when it is held.
    pub(crate) volatile: Vec<String>,
}

impl Hold {
    /// Returns `true` if the job has the hold when it is paused before the request `stop`.
    pub(crate) fn covers(&self, stop: usize) -> bool {
        self.from < stop && self.to.is_none_or(|to| stop <= to)
    }

    /// Returns `true` if it keeps a rival out until the job takes it back. A marker such as "sent today"
    /// keeps one out too, but stays, and is data.
    pub(crate) fn is_lock(&self) -> bool {
        self.is_released && self.blocks_rival
    }

    /// Returns `true` for an advisory or named lock of a database session.
    pub(crate) fn is_of_session(&self) -> bool {
        self.row.is_none()
    }

    /// Returns `true` if it seems to hold a time in a format that the audit cannot move.
    pub(crate) fn has_unread_date(&self, mask: &Mask) -> bool {
        // Only its own values count. A row of data that also serves as a lock may have other dates.
        self.row.iter().flat_map(Row::all_cells).any(|Cell { column, value }| {
            (self.is_created || self.volatile.contains(column)) && mask.has_unread_date(value)
        })
    }

    /// Returns `true` if a request reads a time that it stores, and so may judge its age. A test for null does not.
    pub(crate) fn has_time_read_by(&self, sent: &Exchange, mask: &Mask) -> bool {
        let Some(row) = self.row.as_ref().filter(|_| self.stores_time) else { return false };
        let Some(read) = sent.read_part(&row.place) else { return false };
        let read = pattern!(r"\w+\W* is (?:not )?null").replace_all(read, "");
        let is_read = |cell: &Cell| {
            !mask.times_after(0.0, &cell.value).is_empty()
                && (read.contains('*') || words_of(&read).any(|word| word.eq_ignore_ascii_case(&cell.column)))
        };
        !row.place.server.is_database() || row.all_cells().any(is_read)
    }

    /// Returns `true` if it expires or stores a time, and so could be a lease.
    pub(crate) fn is_timed(&self) -> bool {
        self.stores_time || !self.deadlines.is_empty()
    }
}

/// One change of a record.
#[derive(Default)]
struct Version {
    /// The index of the exchange that made the change.
    index: usize,
    /// The record before the change, or `None` if it was created.
    old: Option<Row>,
    /// The record after the change, or `None` if it was deleted.
    new: Option<Row>,
}

/// The state before and after each observed exchange, by its index.
type Observations = BTreeMap<usize, [State; 2]>;

/// The place and the key of a record.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct RecordId {
    place: Place,
    key: Vec<Cell>,
}

/// Returns the holds of one instance, in the order in which it takes them.
pub(crate) fn holds_in(observations: &Observations, mask: &Mask) -> Vec<Hold> {
    let mut records = BTreeMap::<RecordId, BTreeMap<usize, Version>>::new();
    for (&index, [before, after]) in observations {
        let changes = after.rows.minus(&before.rows);
        for (row, count) in changes.iter().filter(|(row, _)| row.place.server.is_store()) {
            let versions =
                records.entry(RecordId { place: row.place.clone(), key: row.key.clone() }).or_default();
            let version = versions.entry(index).or_insert(Version { index, ..Version::default() });
            if count > 0 {
                version.new = Some(row.clone());
            } else {
                version.old = Some(row.clone());
            }
        }
    }
    let mut holds = Vec::new();
    for versions in records.into_values() {
        let versions: Vec<_> = versions.into_values().collect();
        holds.extend(hold_of(&versions, observations, mask));
    }
    holds.extend(session_holds(observations));
    holds.sort_by_key(|hold| hold.from);
    holds
}

fn value<'r>(row: &'r Option<Row>, column: &str) -> Option<&'r str> {
    row.as_ref()?.value(column)
}

/// Returns the hold that the changes of one record amount to, or `None` if it is neither taken back nor
/// timed.
fn hold_of(versions: &[Version], observations: &Observations, mask: &Mask) -> Option<Hold> {
    let (first, last) = (versions.first()?, versions.last()?);
    let row = first.new.as_ref()?;
    let key = row.key.iter().map(|cell| cell.value.as_str()).collect::<Vec<_>>().join(", ");
    let mut hold = Hold {
        name: if row.place.server.is_database() {
            format!("{} row {key}", row.place.name)
        } else {
            row.place.name.clone()
        },
        row: Some(row.clone()),
        from: first.index,
        to: (last.index > first.index).then_some(last.index),
        is_created: first.old.is_none(),
        is_deleted: first.old.is_none() && last.new.is_none(),
        ..Hold::default()
    };
    // The seconds from a change to each time in a text.
    let times_in = |text: &str, version: &Version| {
        let [_, after] = &observations[&version.index];
        mask.times_after(after.time, text)
    };
    let is_future = |seconds: &f64| *seconds > DEADLINE_MIN;
    // The last of several changes ends the hold, so the earlier ones say what is held.
    for version in &versions[..(versions.len() - 1).max(1)] {
        let cells = version.new.iter().flat_map(Row::all_cells);
        let changed = cells.filter(|cell| value(&version.old, &cell.column) != Some(&cell.value));
        for Cell { column, value: text } in changed {
            let (deadlines, stamps): (Vec<f64>, Vec<f64>) =
                times_in(text, version).into_iter().partition(is_future);
            let final_text = value(&last.new, column);
            // A deadline that the job ends early is a release, as in `SET locked_until = now()`.
            let is_ended_early = !deadlines.is_empty()
                && final_text.is_none_or(|text| !times_in(text, last).iter().any(is_future));
            let is_restored =
                final_text.is_some() && final_text == value(&first.old, column) && is_flag_or_owner(text);
            hold.is_released |= hold.is_deleted || is_ended_early || is_restored;
            hold.is_stamped |= !stamps.is_empty();
            hold.stores_time |= hold.is_stamped || !deadlines.is_empty();
            if is_ended_early || is_restored || !stamps.is_empty() {
                hold.volatile.push(column.clone());
            }
            hold.deadlines.extend(deadlines.into_iter().map(rounded));
        }
    }
    let lifetimes = observations
        .values()
        .filter_map(|[_, state]| row.lifetime_names().find_map(|name| state.lifetimes.get(&name)));
    let expires = |state: &State| row.lifetime_names().any(|name| state.lifetimes.contains_key(&name));
    hold.expires_from =
        observations.range(hold.from..).find(|(_, [_, after])| expires(after)).map(|(index, _)| *index);
    hold.deadlines.extend(lifetimes.max().map(|lifetime| rounded(lifetime.as_secs_f64())));
    (hold.is_released || hold.is_timed()).then_some(hold)
}

/// Returns `true` for a value that could mark a lock, as in `locked = 1` or `owner = 'a'`. An amount that is
/// reserved and then freed, such as `reserved = 40`, is data.
fn is_flag_or_owner(text: &str) -> bool {
    text == "1" || text.parse::<f64>().is_err()
}

/// Returns the likely full length of a lease, from the seconds that were left when it was first read.
///
/// That reading is a little late, so the rounding leans upwards. Above 3 s it goes to whole seconds and makes
/// up for a delay of 0.8 s, so 29.3 becomes 30. A shorter lease goes up to the next tenth.
fn rounded(seconds: f64) -> Duration {
    Duration::from_secs_f64(if seconds > 3.0 {
        (seconds + 0.3).round()
    } else {
        (seconds * 10.0).ceil() / 10.0
    })
}

/// Returns a hold for each period in which a session has an advisory or named lock. Such a lock excludes
/// others by definition, and ends with its session at the latest.
fn session_holds(observations: &Observations) -> Vec<Hold> {
    let mut holds = Vec::<Hold>::new();
    for (&index, [_, after]) in observations {
        for hold in
            holds.iter_mut().filter(|hold| after.session_locks.iter().all(|lock| lock.name != hold.name))
        {
            hold.to.get_or_insert(index);
        }
        for SessionLock { name, .. } in &after.session_locks {
            if !holds.iter().any(|hold| hold.to.is_none() && hold.name == *name) {
                holds.push(Hold {
                    name: name.clone(),
                    from: index,
                    is_released: true,
                    blocks_rival: true,
                    ..Hold::default()
                });
            }
        }
    }
    holds
}
