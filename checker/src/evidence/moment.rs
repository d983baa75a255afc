//! Totally ordered timestamps.

use crate::history::Entry;

/// An entry's position in the total order of a history.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Moment {
    /// True time since the start of the run, in nanoseconds.
    pub time_ns: u64,
    /// The [`Entry::index`], which breaks ties.
    pub index: u64,
}

impl Moment {
    pub(crate) fn of(entry: &Entry) -> Self {
        Moment { time_ns: entry.time_ns, index: entry.index }
    }

    /// Returns a moment that sorts after every entry at or before `time_ns`.
    pub(crate) fn end(time_ns: u64) -> Self {
        Moment { time_ns, index: u64::MAX }
    }
}
