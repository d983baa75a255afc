//! Tells from an instance's requests and its ending whether it has done its work.

use std::collections::BTreeSet;

use super::profile::Profile;
use crate::job::record::exchange::{Exchange, commits};
use crate::job::record::state::Row;
use crate::job::record::{A, Program, Record};

/// Whether an instance has to be part of the serial order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Participation {
    /// It failed, or saw that it had nothing to do. For example, it was refused the lock and exited with 0.
    Optional,
    /// It reported success after a write was rejected, or after only some of its writes. For example, its `UPDATE`
    /// matched no row, which it may or may not have noticed.
    Indeterminate,
    /// It has done all its work, even if it then failed. For example, it committed, and its release raised an error.
    Required,
}

/// An instance of a trial, as a serial order has to account for it.
#[derive(Clone, Copy)]
pub(crate) struct TrialInstance {
    pub(crate) program: Program,
    pub(crate) participation: Participation,
}

/// The writes of one instance that were not rolled back.
pub(crate) struct WriteAttempts<'e> {
    pub(crate) written: Vec<&'e Exchange>,
    /// Those that have had no effect, such as an `UPDATE` that matched no row.
    pub(crate) rejected: Vec<&'e Exchange>,
}

/// Returns the requests that were not rolled back.
pub(crate) fn committed<'e>(exchanges: &[&'e Exchange]) -> impl Iterator<Item = &'e Exchange> {
    exchanges.iter().zip(commits(exchanges)).filter(|it| it.1.is_some()).map(|it| *it.0)
}

/// Returns the fingerprints of the writes that have taken effect.
pub(crate) fn writes(exchanges: &[&Exchange], profile: &Profile) -> BTreeSet<String> {
    committed(exchanges).filter(|it| profile.has_written(it)).map(|it| it.id.fingerprint.clone()).collect()
}

/// Returns the writes that have taken effect, and those that were rejected.
pub(crate) fn write_attempts<'e>(exchanges: &[&'e Exchange], profile: &Profile) -> WriteAttempts<'e> {
    let (written, rejected) =
        committed(exchanges).filter(|it| profile.writes.contains(it)).partition(|it| profile.has_written(it));
    WriteAttempts { written, rejected }
}

/// Returns `true` if A has not made all its writes, so that a later run may have to finish its work.
pub(crate) fn has_left_work(record: &Record, profile: &Profile) -> bool {
    let done = writes(&record.of(A), profile);
    let mut work =
        profile.write_sets.iter().filter(|write_set| write_set.program == record.instances[A].program);
    // A script's response need not show that it refused, but the task then stays in a place that a lone run clears.
    let cleared = profile.traces.iter().flat_map(|trace| &trace.holds).filter(|hold| hold.is_deleted);
    let remains =
        |row: &Row| record.state.rows.added().any(|left| (&left.place, &left.key) == (&row.place, &row.key));
    !record.has_succeeded(A) && record.resumption().is_none()
        || cleared.flat_map(|hold| &hold.row).any(remains)
        || !work.all(|write_set| write_set.fingerprints.is_subset(&done))
}

impl Participation {
    pub(crate) fn of(
        program: Program,
        exchanges: &[&Exchange],
        has_succeeded: bool,
        profile: &Profile,
    ) -> Participation {
        let WriteAttempts { written, rejected } = write_attempts(exchanges, profile);
        let is_all_work = |fingerprints: BTreeSet<&String>| {
            let mut work = profile.write_sets.iter().filter(|write_set| write_set.program == program);
            work.any(|write_set| {
                write_set.fingerprints.iter().all(|fingerprint| fingerprints.contains(fingerprint))
            })
        };
        if !has_succeeded {
            // A job can commit and then fail in its release. Row counts prove that it did.
            let is_proven = is_all_work(
                written.iter().filter(|it| it.summary.is_row_count).map(|it| &it.id.fingerprint).collect(),
            );
            let has_compensated = exchanges.iter().any(|it| it.summary.is_row_count && !profile.knows(it));
            return if is_proven && !has_compensated {
                Participation::Required
            } else {
                Participation::Optional
            };
        }
        match (is_all_work(written.iter().map(|it| &it.id.fingerprint).collect()), written.is_empty()) {
            (true, _) => Participation::Required,
            (false, _) if profile.is_locked_out(exchanges) && rejected.is_empty() => Participation::Optional,
            (false, true) if !is_all_work(rejected.iter().map(|it| &it.id.fingerprint).collect()) => {
                Participation::Optional
            }
            (false, _) => Participation::Indeterminate,
        }
    }
}
