//! Decides from an instance's requests and its ending whether it has done its work.
//!
//! A serial order may omit an instance that has not. The exit code alone cannot decide that: a job can commit
//! and then fail in its release, or be refused the lock and exit with 0. Nor may just any instance be
//! omitted, because a lost update leaves the same data as one run alone. So an instance's committed writes
//! are compared with those that its program makes in serial runs.

use std::collections::BTreeSet;

use super::profile::Profile;
use crate::record::exchange::{Exchange, commits};
use crate::record::state::Row;
use crate::record::{A, Program, Record};

/// The need for an instance to be part of the serial order, from the weakest to the strongest.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Participation {
    /// It failed, or saw that it had nothing to do. For example, it was refused the lock and exited with 0.
    Optional,
    /// It reported success after a write was rejected, or after only some of its writes. For example, its
    /// `UPDATE` matched no row, which it may or may not have noticed.
    Indeterminate,
    /// It has done all its work, even if it then failed. For example, it committed, and its release raised an
    /// error.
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
    /// Those that have taken effect.
    pub(crate) written: Vec<&'e Exchange>,
    /// Those that have had no effect, such as an `UPDATE` that matched no row.
    pub(crate) rejected: Vec<&'e Exchange>,
}

/// Returns the requests that were not rolled back.
pub(crate) fn committed<'e>(exchanges: &[&'e Exchange]) -> impl Iterator<Item = &'e Exchange> {
    exchanges.iter().zip(commits(exchanges)).filter(|(_, commit)| commit.is_some()).map(|(sent, _)| *sent)
}

/// Returns the fingerprints of the writes that have taken effect.
pub(crate) fn writes(exchanges: &[&Exchange], profile: &Profile) -> BTreeSet<String> {
    committed(exchanges)
        .filter(|sent| profile.has_written(sent))
        .map(|sent| sent.id.fingerprint.clone())
        .collect()
}

/// Returns the writes that have taken effect, and those that were rejected.
pub(crate) fn write_attempts<'e>(exchanges: &[&'e Exchange], profile: &Profile) -> WriteAttempts<'e> {
    let (written, rejected) = committed(exchanges)
        .filter(|sent| profile.writes.contains(sent))
        .partition(|sent| profile.has_written(sent));
    WriteAttempts { written, rejected }
}

/// Returns `true` if a database has aborted an instance's work with an error that no serial run gets, as it does to end
/// a deadlock. The refusal of a lock does not count.
pub(crate) fn is_aborted(exchanges: &[&Exchange], profile: &Profile) -> bool {
    let is_usual = |sent: &Exchange| {
        profile.solo_behaviour.repeats.contains_key(&(sent.id.fingerprint.clone(), sent.summary.answer))
    };
    let aborts = |sent: &&Exchange| {
        sent.server.is_database() && sent.is_error() && !sent.is_refused_row() && !is_usual(sent)
    };
    !profile.is_locked_out(exchanges) && exchanges.iter().any(aborts)
}

/// Returns `true` if A has not made all its writes, so that a later run may have to finish its work.
pub(crate) fn has_left_work(record: &Record, profile: &Profile) -> bool {
    let done = writes(&record.of(A), profile);
    let mut write_sets =
        profile.write_sets.iter().filter(|write_set| write_set.program == record.instances[A].program);
    // A script's response need not show that it refused, but the task then stays in a place that a lone run
    // clears.
    let cleared = profile.traces.iter().flat_map(|trace| &trace.holds).filter(|hold| hold.is_deleted);
    let remains =
        |row: &Row| record.state.rows.added().any(|left| (&left.place, &left.key) == (&row.place, &row.key));
    // There are three signs: A has failed without ever resuming, as after a kill; its task remains; or one of
    // its writes is missing.
    !record.has_succeeded(A) && record.resumption().is_none()
        || cleared.flat_map(|hold| &hold.row).any(remains)
        || !write_sets.all(|write_set| write_set.fingerprints.is_subset(&done))
}

impl Participation {
    /// Classifies an instance of `program` that has sent `exchanges`.
    pub(crate) fn of(
        program: Program,
        exchanges: &[&Exchange],
        has_succeeded: bool,
        profile: &Profile,
    ) -> Participation {
        let WriteAttempts { written, rejected } = write_attempts(exchanges, profile);
        // A first and a second run can make different writes. Either set is a whole piece of work.
        let is_all_work = |fingerprints: BTreeSet<&String>| {
            let mut write_sets = profile.write_sets.iter().filter(|write_set| write_set.program == program);
            write_sets.any(|write_set| {
                write_set.fingerprints.iter().all(|fingerprint| fingerprints.contains(fingerprint))
            })
        };
        if !has_succeeded {
            // A job can commit and then fail in its release. Row counts prove that it did.
            let counted = written.iter().filter(|sent| sent.summary.is_row_count);
            let is_proven = is_all_work(counted.map(|sent| &sent.id.fingerprint).collect());
            // A write that no serial run makes may have undone the work.
            let has_compensated =
                exchanges.iter().any(|sent| sent.summary.is_row_count && !profile.knows(sent));
            return if is_proven && !has_compensated {
                Participation::Required
            } else {
                Participation::Optional
            };
        }
        match (is_all_work(written.iter().map(|sent| &sent.id.fingerprint).collect()), written.is_empty()) {
            (true, _) => Participation::Required,
            // It was refused the lock, and at most wrote something incidental, such as a log entry.
            (false, _) if profile.is_locked_out(exchanges) && rejected.is_empty() => Participation::Optional,
            // It wrote nothing, and did not attempt all its writes either, so it saw that there was no work.
            (false, true) if !is_all_work(rejected.iter().map(|sent| &sent.id.fingerprint).collect()) => {
                Participation::Optional
            }
            // It made only some of its writes, or attempted all of them in vain.
            (false, _) => Participation::Indeterminate,
        }
    }
}
