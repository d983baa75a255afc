//! The records that could be locks or leases: those that the job takes back, and those that expire or hold a time.
//!
//! These are only candidates. A lock is one that has deterred a rival, and a lease is one whose end has let a rival in.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use crate::job::record::mask::Mask;
use crate::job::record::state::{Cell, Place, Row, SessionLock, State};

/// A record or a session's lock that may keep other instances out.
#[derive(Default)]
pub(crate) struct Hold {
    pub(crate) name: String,
    /// The record as the job first writes it. A session's lock has none.
    pub(crate) row: Option<Row>,
    /// The index of the exchange with which it appears, and of the last one that changes it after that.
    pub(crate) from: usize,
    pub(crate) to: Option<usize>,
    /// Whether the job takes it back.
    pub(crate) is_released: bool,
    /// Whether it makes a rival wait or give up.
    pub(crate) blocks_rival: bool,
    /// Whether the job creates the record, and whether it also deletes it.
    pub(crate) is_created: bool,
    pub(crate) is_deleted: bool,
    /// Its time to live, and the distance of each future time in it.
    pub(crate) deadlines: BTreeSet<Duration>,
    /// Whether it holds the time of its writing, and whether it holds any time.
    pub(crate) is_stamped: bool,
    pub(crate) stores_time: bool,
    /// The columns that say only whether and since when it is held.
    pub(crate) volatile: Vec<String>,
}

impl Hold {
    pub(crate) fn covers(&self, stop: usize) -> bool {
        self.from < stop && self.to.is_none_or(|to| stop <= to)
    }

    pub(crate) fn is_lock(&self) -> bool {
        self.is_released && self.blocks_rival
    }

    pub(crate) fn is_of_session(&self) -> bool {
        self.row.is_none()
    }

    pub(crate) fn is_timed(&self) -> bool {
        self.stores_time || !self.deadlines.is_empty()
    }
}

/// One change of a record.
#[derive(Default)]
struct Version {
    index: usize,
    old: Option<Row>,
    new: Option<Row>,
}

type Observations = BTreeMap<usize, [State; 2]>;

pub(crate) fn holds_in(observations: &Observations, mask: &Mask) -> Vec<Hold> {
    let mut records = BTreeMap::<(Place, Vec<Cell>), BTreeMap<usize, Version>>::new();
    for (&index, [before, after]) in observations {
        for (row, count) in
            after.rows.minus(&before.rows).iter().filter(|(row, _)| row.place.server.is_store())
        {
            let versions = records.entry((row.place.clone(), row.key.clone())).or_default();
            let Version { old, new, .. } =
                versions.entry(index).or_insert(Version { index, ..Version::default() });
            *if count > 0 { new } else { old } = Some(row.clone());
        }
    }
    let of_records = records
        .into_values()
        .filter_map(|all| hold_of(&Vec::from_iter(all.into_values()), observations, mask));
    let mut holds = Vec::from_iter(of_records.chain(session_holds(observations)));
    holds.sort_by_key(|hold| hold.from);
    holds
}

fn value<'r>(row: &'r Option<Row>, column: &str) -> Option<&'r str> {
    row.as_ref()?.value(column)
}

fn hold_of(versions: &[Version], observations: &Observations, mask: &Mask) -> Option<Hold> {
    let (first, last) = (versions.first()?, versions.last()?);
    let row = first.new.as_ref()?;
    let key = Vec::from_iter(row.key.iter().map(|cell| cell.value.as_str())).join(", ");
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
    let ahead = |text: &str, version: &Version| mask.times_after(observations[&version.index][1].time, text);
    let is_future = |seconds: &f64| *seconds > 1.0;
    for version in &versions[..(versions.len() - 1).max(1)] {
        let written = version.new.iter().flat_map(Row::all_cells);
        for Cell { column, value: text } in
            written.filter(|Cell { column, value: text }| value(&version.old, column) != Some(text))
        {
            let (deadlines, stamps): (Vec<f64>, Vec<f64>) =
                ahead(text, version).into_iter().partition(is_future);
            let end = value(&last.new, column);
            // A deadline that the job ends early is a release, as in `SET locked_until = now()`.
            let is_pulled_back =
                !deadlines.is_empty() && end.is_none_or(|end| !ahead(end, last).iter().any(is_future));
            let is_restored = end.is_some() && end == value(&first.old, column) && is_flag_or_owner(text);
            hold.is_released |= hold.is_deleted || is_pulled_back || is_restored;
            hold.is_stamped |= !stamps.is_empty();
            hold.stores_time |= hold.is_stamped || !deadlines.is_empty();
            hold.volatile
                .extend((is_pulled_back || is_restored || !stamps.is_empty()).then(|| column.clone()));
            hold.deadlines.extend(deadlines.into_iter().map(rounded));
        }
    }
    let lifetimes = observations
        .values()
        .filter_map(|[_, state]| row.lifetime_names().find_map(|name| state.lifetimes.get(&name)));
    hold.deadlines.extend(lifetimes.max().map(|lifetime| rounded(lifetime.as_secs_f64())));
    (hold.is_released || hold.is_timed()).then_some(hold)
}

/// An amount that is reserved and then freed, such as `reserved = 40`, is data. `locked = 1` and `owner = 'a'` are not.
fn is_flag_or_owner(text: &str) -> bool {
    text == "1" || text.parse::<f64>().is_err()
}

/// Allows for a first reading that is a little late.
fn rounded(seconds: f64) -> Duration {
    Duration::from_secs_f64(if seconds > 3.0 {
        (seconds + 0.3).round()
    } else {
        (seconds * 10.0).ceil() / 10.0
    })
}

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
