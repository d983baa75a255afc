//! Audits two programs again after their first runs, if their second runs do something else.
//!
//! For example, two customers may share no data on their first, free call, and race for one balance on the
//! next. An audit that starts from the prepared data sees only the free calls, and passes.
//!
//! After such an audit, [`audit_second_runs`] runs both programs twice in turn, and compares each second run
//! with its first. If one does more, the first runs join the prepared data and the search is repeated, up to
//! three times: after the job, after both, and after the rival.

use std::collections::{BTreeMap, BTreeSet};
use std::slice;

use fencepost_scenarios::internal::job::{JobAudit, Obstacle};

use super::execution::testbed::Testbed;
use super::record::serial::{Order, SerialRuns};
use super::record::state::{Cell, Place};
use super::runner::{Abort, Purpose, Runner};
use super::search::{Scope, SearchResult, run_search};
use super::variants::{Variant, audit_variants, merge};
use crate::Error;

/// The requests and the changes of the last instance of an order, without their values.
struct Work<'s> {
    /// The fingerprints of its requests.
    requests: BTreeSet<&'s String>,
    /// The number of records that it has written in each place.
    written: BTreeMap<Place, i64>,
    /// The place and the key of each existing record that it has changed or deleted.
    replaced: BTreeSet<(Place, Vec<Cell>)>,
}

impl<'s> Work<'s> {
    fn of(order: &Order, serial_runs: &'s SerialRuns) -> Work<'s> {
        let (before, after) = (&serial_runs[&order.prefix(order.programs.len() - 1)], &serial_runs[order]);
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

/// Returns, for the job and then for its rival, whether its second run does more than its first.
fn second_runs_differ(runner: &mut dyn Runner) -> Result<[bool; 2], Abort> {
    let (order, mut serial_runs) = (Order::of(&[0, 1, 0, 1]), SerialRuns::new());
    runner.run_into(&mut serial_runs, &order, Purpose::Compare)?;
    let work = |length| Work::of(&order.prefix(length), &serial_runs);
    // The first runs end the prefixes of length 1 and 2, and each second run comes two places later.
    Ok([1, 2].map(|first| work(first + 2).exceeds(&work(first))))
}

/// Adds the races of second runs to an audit that has not failed.
///
/// Returns the search results if one of them fails, and otherwise none. A stage that cannot be tested only
/// adds a note.
pub(crate) fn audit_second_runs<'a>(
    testbed: &mut Testbed<'a>,
    variant: &'a Variant,
    audit: &mut JobAudit,
) -> Result<Vec<SearchResult>, Error> {
    let untested =
        |reason: &str| format!("Not every race of a second run was tested. After a first run: {reason}");
    variant.select(testbed);
    let differs = match second_runs_differ(testbed) {
        Ok(differs) => differs,
        Err(Abort::Fatal(error)) => return Err(error),
        Err(Abort::Limit(problem, _)) => {
            audit.notes.push(untested(&format!("An instance {problem}.")));
            return Ok(Vec::new());
        }
    };
    // If the user gave no rival, `variants` has made one from the job with other values. The two are then
    // interchangeable, so the third stage would repeat the first.
    let is_mirrored = differs[0] && !audit.job.has_rival();
    // Each stage says whether the job and its rival have run before, and whether the stage is needed.
    let stages = [
        ([true, false], differs[0]),
        ([true, true], differs.contains(&true)),
        ([false, true], differs[1] && !is_mirrored),
    ];
    let mut obstacle = None;
    for (has_run, _) in stages.into_iter().filter(|(_, is_needed)| *is_needed) {
        let mut stage_audit = JobAudit::untested(&audit.job, None);
        let search_results = audit_after_first_runs(has_run, testbed, variant, &mut stage_audit)?;
        // The programs cannot be repeated, as when one is refused as a duplicate. Another stage may still
        // work.
        if stage_audit.obstacle.is_some() {
            obstacle = stage_audit.obstacle;
            continue;
        }
        merge(&mut stage_audit, audit);
        *audit = stage_audit;
        if audit.failure().is_some() {
            return Ok(search_results);
        }
    }
    audit.notes.extend(obstacle.map(|obstacle| untested(&obstacle.problem)));
    Ok(Vec::new())
}

/// Fills in an audit that starts from the data left by one run of the job, of its rival or of both, as
/// `has_run` says.
pub(crate) fn audit_after_first_runs<'a>(
    has_run: [bool; 2],
    testbed: &mut Testbed<'a>,
    variant: &'a Variant,
    audit: &mut JobAudit,
) -> Result<Vec<SearchResult>, Error> {
    variant.select(testbed);
    let programs: Vec<_> = [0, testbed.rival()]
        .into_iter()
        .zip(has_run)
        .filter_map(|(program, has_run)| has_run.then_some(program))
        .collect();
    let first_runs = Order::of(&programs);
    if audit.only.is_some() {
        // A single schedule is being replayed, so no calibration has shown yet when an instance has finished.
        testbed.serial(&first_runs, Purpose::WarmUp).map_err(Abort::into_error)?;
    }
    match testbed.start_from(first_runs) {
        Ok(()) => {}
        Err(Error::Interrupted) => return Err(Error::Interrupted),
        // A setup need not be repeatable, as when it creates a role.
        Err(error) => {
            let cause = error.to_string().lines().next().unwrap_or_default().to_owned();
            let problem = format!("The data could not be prepared again: {cause}.");
            audit.obstacle = Some(Obstacle { problem, ..Obstacle::default() });
            return Ok(Vec::new());
        }
    }
    let progress = testbed.operator.progress;
    let search_results = audit_variants(testbed, slice::from_ref(variant), audit, |testbed, audit| {
        run_search(testbed, audit, Scope::Pruned, progress)
    });
    // A replay of the finding must start from the same data.
    for finding in audit.results.iter_mut().flat_map(|result| &mut result.finding) {
        finding.schedule.has_run = has_run;
    }
    search_results
}
