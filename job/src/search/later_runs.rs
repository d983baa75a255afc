//! Decides whether the instances must also race on the data that an earlier run has left.
//!
//! A first run can hide a race. If it inserts a wallet, B waits for that insert and the data is correct. Once
//! the wallet exists, nothing holds B back, and both can update it from the same balance.
//!
//! The rules compare the traces of the calibration. `plan` adds a stage for each program that needs one, and
//! the search reports the races that even such a stage cannot reach.

use std::collections::BTreeSet;

use crate::comparison::profile::Profile;
use crate::comparison::trace::Trace;
use crate::record::serial::{Order, SerialRuns};
use crate::record::state::{Place, Row};
use crate::record::{JOB, Program, RIVAL};
use crate::runner::{Abort, Purpose, Runner};

/// The traces that show how a program's first run differs from a later one.
struct Runs<'p> {
    /// The program on the prepared data.
    first: &'p Trace,
    /// The other instance on the prepared data.
    predecessor: &'p Trace,
    /// The program after that predecessor.
    later: &'p Trace,
}

/// Returns the runs of the job and, if it has a rival, those of the rival.
fn runs_of(profile: &Profile) -> Vec<Runs<'_>> {
    // Each serial order has left two traces. Without a rival, the only order is paired with itself.
    let orders = || profile.traces.chunks(2);
    let pairs = orders().zip(orders().rev());
    pairs.map(|(own, other)| Runs { first: &own[0], predecessor: &other[0], later: &other[1] }).collect()
}

/// Returns the fingerprints of the requests that change the data.
fn effects(trace: &Trace) -> BTreeSet<&String> {
    trace.effective_requests().map(|sent| &sent.id.fingerprint).collect()
}

impl<'p> Runs<'p> {
    /// Returns the place of a compared record that the predecessor creates and the later run changes.
    ///
    /// The record is no lock, and the predecessor has not merely updated it: an update also removes a row
    /// with the same key.
    fn inherited(&self, profile: &Profile) -> Option<&'p Place> {
        let is_inherited = |row: &&Row| {
            let locks = self.later.locks().filter_map(|lock| lock.row.as_ref());
            let mut updated_or_locks = self.predecessor.changes.removed().chain(locks);
            profile.normaliser.selection.apply(row).is_some()
                && self.predecessor.changes.added().any(|added| added == *row)
                && updated_or_locks.all(|other| (&other.place, &other.key) != (&row.place, &row.key))
        };
        self.later.changes.removed().find(is_inherited).map(|row| &row.place)
    }

    /// Returns the place of an inherited record, unless the same requests create and change it, as an upsert
    /// does.
    fn created_on_demand(&self, profile: &Profile) -> Option<&'p Place> {
        self.inherited(profile).filter(|_| effects(self.first) != effects(self.later))
    }

    /// Returns `true` if a write that only the first run needs may lock the rival out of one that each run
    /// makes. For example, `INSERT … ON CONFLICT DO NOTHING` holds a lock until the commit only if it
    /// inserts.
    fn has_one_time_lock(&self) -> bool {
        let (exchanges, commits) = (&self.first.exchanges, self.first.commits());
        let [first, later] = [self.first, self.later].map(effects);
        (0..exchanges.len()).any(|index| {
            let fingerprint = &exchanges[index].id.fingerprint;
            let is_one_time =
                exchanges[index].is_ddl() || first.contains(fingerprint) && !later.contains(fingerprint);
            let commit = commits[index].unwrap_or(index);
            let mut rest_of_transaction = exchanges[index + 1..commit + 1].iter();
            is_one_time && rest_of_transaction.any(|sent| later.contains(&sent.id.fingerprint))
        })
    }
}

/// Returns `true` if a later run of a program could race in a way that its first run cannot.
pub(crate) fn has_later_path(profile: &Profile, program: Program) -> bool {
    let programs = runs_of(profile);
    let Some(runs) = programs.get(program) else { return false };
    // This counts only without a rival. After another program, other requests are to be expected.
    let has_other_requests = programs.len() == 1 && !effects(runs.later).is_subset(&effects(runs.first));
    // Even the same request can take other locks once the row exists, as when it calls a function.
    let has_transaction = runs.later.exchanges.iter().any(|sent| sent.summary.is_in_transaction);
    has_other_requests
        || runs.created_on_demand(profile).is_some()
        || has_transaction && runs.inherited(profile).is_some()
        || runs.has_one_time_lock()
}

/// Returns the place of a record that only one of two programs creates, and that the other changes.
///
/// No schedule stops the creator once that record exists, so the report asks for one in the prepared data.
pub(crate) fn one_sided_place(profile: &Profile) -> Option<&Place> {
    let [job, rival] = &runs_of(profile)[..] else { return None };
    job.inherited(profile).xor(rival.inherited(profile))
}

/// Returns the place of a record for which the job and its rival cannot race once it exists.
///
/// One of them must run first to create it, and neither changes it when it is repeated, as with two deposits
/// that each have a reference. The search then calls `order` inconclusive.
pub(crate) fn unraced_place(runner: &mut dyn Runner, profile: &Profile) -> Result<Option<Place>, Abort> {
    let places: Vec<_> = runs_of(profile).iter().map(|runs| runs.created_on_demand(profile)).collect();
    let [Some(place), Some(_)] = places[..] else { return Ok(None) };
    for program in [JOB, RIVAL] {
        let (twice, mut serial_runs) = (Order::of(&[program, program]), SerialRuns::default());
        runner.run_into(&mut serial_runs, &twice, Purpose::Compare)?;
        let changes = serial_runs[&twice].state.rows.minus(&serial_runs[&twice.prefix(1)].state.rows);
        if changes.iter().any(|(row, _)| row.place == *place) {
            return Ok(None);
        }
    }
    Ok(Some(place.clone()))
}
