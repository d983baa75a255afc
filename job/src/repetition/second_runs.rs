//! Decides whether the second runs of two different instances do more than their first.
//!
//! For example, two customers may share no data on their first, free call, and race for one balance on the
//! next. An audit that starts from the prepared data sees only the free calls, and passes.

use std::collections::{BTreeMap, BTreeSet};

use crate::record::serial::SerialRun;
use crate::record::state::{Cell, Place};

/// The requests and the changes of one serial run, without their values.
struct Work<'s> {
    /// The fingerprints of its requests.
    requests: BTreeSet<&'s String>,
    /// The number of records that it has written in each place.
    written: BTreeMap<Place, i64>,
    /// The place and the key of each existing record that it has changed or deleted.
    replaced: BTreeSet<(Place, Vec<Cell>)>,
}

impl<'s> Work<'s> {
    fn of(runs: &'s [SerialRun], index: usize) -> Work<'s> {
        let (after, empty) = (&runs[index], SerialRun::default());
        let before = index.checked_sub(1).map_or(&empty, |earlier| &runs[earlier]);
        let changes = after.state.rows.minus(&before.state.rows);
        let mut written = BTreeMap::new();
        for (row, count) in changes.iter().filter(|(_, count)| *count > 0) {
            *written.entry(row.place.generalised()).or_default() += count;
        }
        Work {
            requests: after.exchanges.iter().map(|sent| &sent.id.fingerprint).collect(),
            written,
            replaced: changes.removed().map(|row| (row.place.clone(), row.key.clone())).collect(),
        }
    }

    /// Returns `true` if this run may have a race that the `first` run of its program has not.
    ///
    /// That is so if it writes and sends a new kind of request, changes another existing record, or writes
    /// more records in some place. Requests alone are not enough: the same ones can change other records, as
    /// when they have another ID or call a function.
    fn exceeds(&self, first: &Work<'_>) -> bool {
        !self.written.is_empty() && !self.requests.is_subset(&first.requests)
            || !self.replaced.is_subset(&first.replaced)
            || self.written.iter().any(|(place, count)| Some(count) > first.written.get(place))
    }
}

/// Returns the first runs after which the instances must race again, each as whether the job and whether its
/// rival has run. In `runs`, the two take turns. They are `interchangeable` if they differ only in their
/// placeholders. `has_later_stage` says that the search has already raced them after one run.
pub(super) fn first_runs_to_try(
    runs: &[SerialRun],
    interchangeable: bool,
    has_later_stage: bool,
) -> Vec<[bool; 2]> {
    let exceeds = |later, earlier| Work::of(runs, later).exceeds(&Work::of(runs, earlier));
    // Whichever instance goes second may update a record that the first has created for both, such as a
    // counter.
    let is_raced = |second| interchangeable && has_later_stage && !exceeds(second, 1);
    let differs =
        [0, 1].map(|first| first + 2 < runs.len() && exceeds(first + 2, first) && !is_raced(first + 2));
    let stages = [
        ([true, false], differs[0]),
        ([true, true], differs.contains(&true)),
        ([false, true], differs[1] && !(differs[0] && interchangeable)),
    ];
    stages.into_iter().filter(|(_, is_needed)| *is_needed).map(|(has_run, _)| has_run).collect()
}
