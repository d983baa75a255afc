//! Audits two programs again after their first runs, if their second runs do something else.
//!
//! For example, two customers may share no data on their first, free call, and race for one balance on the next.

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

/// What the last instance of an order has done, without the values.
struct Work<'s> {
    requests: BTreeSet<&'s String>,
    /// The number of records that it has written in each place.
    written: BTreeMap<Place, i64>,
    /// The place and the key of each existing record that it has changed or deleted.
    replaced: BTreeSet<(Place, Vec<Cell>)>,
}

impl<'s> Work<'s> {
    fn of(order: &Order, serial_runs: &'s SerialRuns) -> Work<'s> {
        let (before, after) = (&serial_runs[&order.prefix(order.programs.len() - 1)], &serial_runs[order]);
        let (changes, mut written) = (after.state.rows.minus(&before.state.rows), BTreeMap::new());
        for (row, count) in changes.iter().filter(|(_, count)| *count > 0) {
            *written.entry(row.place.generalised()).or_default() += count;
        }
        Work {
            requests: after.exchanges.iter().map(|sent| &sent.id.fingerprint).collect(),
            written,
            replaced: changes.removed().map(|row| (row.place.clone(), row.key.clone())).collect(),
        }
    }

    /// The same requests can change other records, as when they have another ID or call a function.
    fn exceeds(&self, first: &Work<'_>) -> bool {
        !self.written.is_empty() && !self.requests.is_subset(&first.requests)
            || !self.replaced.is_subset(&first.replaced)
            || self.written.iter().any(|(place, count)| Some(count) > first.written.get(place))
    }
}

/// Returns whether the second run of the job does more than its first, and the same for its rival.
fn second_runs_differ(runner: &mut dyn Runner) -> Result<[bool; 2], Abort> {
    let (order, mut serial_runs) = (Order::of(&[0, 1, 0, 1]), SerialRuns::new());
    runner.run_into(&mut serial_runs, &order, Purpose::Compare)?;
    let work = |length| Work::of(&order.prefix(length), &serial_runs);
    Ok([1, 2].map(|first| work(first + 2).exceeds(&work(first))))
}

/// Adds the races of second runs to an audit that has not failed. Returns the search result of a failure.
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
    // Two instances of one program are interchangeable.
    let is_mirrored = differs[0] && !audit.job.has_rival();
    let stages = [
        ([true, false], differs[0]),
        ([true, true], differs.contains(&true)),
        ([false, true], differs[1] && !is_mirrored),
    ];
    let mut obstacle = None;
    for (has_run, _) in stages.into_iter().filter(|(_, is_needed)| *is_needed) {
        let mut own = JobAudit::untested(&audit.job, None);
        let search_results = audit_after_first_runs(has_run, testbed, variant, &mut own)?;
        // For example, one of the two is refused as a duplicate.
        if own.obstacle.is_some() {
            obstacle = own.obstacle;
            continue;
        }
        merge(&mut own, audit);
        *audit = own;
        if audit.failure().is_some() {
            return Ok(search_results);
        }
    }
    audit.notes.extend(obstacle.map(|obstacle| untested(&obstacle.problem)));
    Ok(Vec::new())
}

/// Fills in an audit of the data that one run of the job, of its rival or of both leaves.
pub(crate) fn audit_after_first_runs<'a>(
    has_run: [bool; 2],
    testbed: &mut Testbed<'a>,
    variant: &'a Variant,
    audit: &mut JobAudit,
) -> Result<Vec<SearchResult>, Error> {
    variant.select(testbed);
    let programs = [0, testbed.rival()]
        .into_iter()
        .zip(has_run)
        .filter_map(|(program, has_run)| has_run.then_some(program));
    let first_runs = Order::of(&Vec::from_iter(programs));
    if audit.only.is_some() {
        // No calibration has shown yet when an instance has finished.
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
    for finding in audit.results.iter_mut().flat_map(|result| &mut result.finding) {
        finding.schedule.has_run = has_run;
    }
    search_results
}
