//! Evaluates expectations and requirements against results, and derives a scenario's exit status.
//!
//! An *expectation* comes from an `[[expect]]` table of the scenario's file, and a *requirement* from
//! `--require`. Each one that a row does not meet becomes a [`Failure`]: `lost_debits = 0` against a row that
//! lost three debits gives the key `lost_debits`, `0` as expected and `3` as found.

use fencepost_reports::exit::Exit;
use fencepost_reports::interval::Interval;

use crate::definition::expectation::{Check, Comparison, Contract, Measure, Property, Relation, blame_holds};
use crate::definition::fence_names::fence_name;
use crate::definition::scenario::{Row, Scenario};
use crate::execution::accepted::Accepted;
use crate::execution::row::{Example, Reading, RowResult};
use crate::execution::runner::Results;
use crate::verdict::requirement::{Compliance, Limit, Requirement};

/// An expectation or requirement that failed or is undecided.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Failure {
    /// The affected row.
    pub row: Row,
    /// The key of the expectation.
    pub key: String,
    /// The expected value, in the syntax of the file or flag.
    pub expected: String,
    /// The observed value.
    pub found: String,
    /// The first run that shows the failure, if a single run can.
    pub example: Option<Example>,
    /// Safety or liveness.
    pub property: Property,
    /// The source of the expectation.
    pub by: ExpectationSource,
    /// `true` if it failed, `false` if there are too few seeds to decide, an outage outlasted its run, or the
    /// expectation is written for other settings.
    pub is_broken: bool,
}

/// The source of an expectation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ExpectationSource {
    /// The scenario's file.
    File,
    /// `--require`.
    Requirement,
}

/// Returns the file's expectations that failed. Every file also expects liveness, unless it says otherwise.
pub fn expectations(scenario: &Scenario, results: &Results) -> Vec<Failure> {
    let mut failures = Vec::new();
    for row in &results.rows {
        for expectation in scenario.expectations_of(row.row) {
            for check in &expectation.checks {
                failures.extend(failure(row, check, ExpectationSource::File));
            }
        }
        let bounds = scenario.bounds_of(row.row).map(|(measure, bound)| Requirement::bound(measure, bound));
        failures.extend(bounds.filter_map(|bound| unmet(row, &bound, ExpectationSource::File)));
        // A file that states `stuck_runs = 0` has already produced this very failure.
        let unstated = implied_failure(row).filter(|failure| !failures.contains(failure));
        failures.extend(unstated);
    }
    failures
}

/// Returns the liveness failure of a row whose file does not expect one.
pub(crate) fn implied_failure(row: &RowResult) -> Option<Failure> {
    row.is_unexpectedly_stuck().then(|| liveness_failure(row, ExpectationSource::File))
}

/// Returns the requirements that failed or are undecided.
///
/// A stuck lock satisfies any limit on anomalies, so a liveness failure is reported too, unless a requirement
/// is about its effects.
pub fn requirements(required: &[Requirement], results: &Results) -> Vec<Failure> {
    let (accepted, by) = (Accepted::by_requirements(required), ExpectationSource::Requirement);
    let mut failures = Vec::new();
    for row in results.rows.iter().filter(|_| !required.is_empty()) {
        failures.extend(required.iter().filter_map(|requirement| unmet(row, requirement, by)));
        failures.extend(row.exceeds(accepted).then(|| liveness_failure(row, by)));
    }
    failures
}

/// Records in each row which liveness failures the requirements set limits for, as `stuck_runs<=1` does, so
/// that only those limits judge them. Without this, [`exit`] fails every liveness failure that the file does
/// not expect.
pub fn defer_to(required: &[Requirement], results: &mut Results) {
    results.rows.iter_mut().for_each(|row| row.required = Accepted::by_requirements(required));
}

/// Describes the liveness failures of a row that has some: as `stuck_runs` if the lock stayed stuck, and
/// otherwise as `liveness_failures`.
fn liveness_failure(row: &RowResult, by: ExpectationSource) -> Failure {
    let never_stuck =
        Requirement::bound(Measure::StuckRuns, Comparison { relation: Relation::Equal, number: 0 });
    unmet(row, &never_stuck, by).filter(|failure| failure.is_broken).unwrap_or_else(|| Failure {
        row: row.row,
        key: "liveness_failures".to_owned(),
        expected: "0".to_owned(),
        found: row.liveness_failures.to_string(),
        example: row.first_liveness_failure(),
        property: Property::Liveness,
        by,
        is_broken: true,
    })
}

/// Evaluates a requirement for one row. Returns `None` if it holds, and a failure if it is broken or
/// undecided.
pub(crate) fn unmet(row: &RowResult, requirement: &Requirement, by: ExpectationSource) -> Option<Failure> {
    let reading = requirement.subject.read(row);
    let outcome = reading.map_or(Compliance::Undecided, |reading| requirement.outcome(reading, row.seeds));
    let found = match (reading, requirement.limit) {
        (None, _) => "no measurement".to_owned(),
        (Some(reading), Limit::Total(_)) => reading.to_string(),
        (Some(Reading { runs, .. }), Limit::Rate(_)) => {
            let [low, high] = <[f64; 2]>::from(Interval::wilson(runs, row.seeds)).map(|rate| rate * 100.0);
            format!("{runs} of {} seeds: {low:.1}% to {high:.1}%", row.seeds)
        }
    };
    (outcome != Compliance::Held).then(|| Failure {
        row: row.row,
        key: requirement.subject.name().to_owned(),
        expected: requirement.limit.to_string(),
        found,
        example: reading.and_then(|reading| reading.example),
        property: requirement.subject.property(),
        by,
        is_broken: outcome == Compliance::Broken,
    })
}

/// Returns the exit status for these results.
///
/// The first that applies decides: an interruption, a finding that the checker could not explain (an internal
/// error), a safety failure, a liveness failure, and last anything undecided or untested.
pub fn exit(results: &Results, failures: &[Failure]) -> Exit {
    let broken = |property| failures.iter().any(|failure| failure.is_broken && failure.property == property);
    if results.interrupted {
        Exit::Interrupted
    } else if results.rows.iter().any(|row| row.first_unexplained.is_some()) {
        Exit::InternalError
    } else if broken(Property::Safety) {
        Exit::Safety
    } else if broken(Property::Liveness) || results.rows.iter().any(RowResult::is_unexpectedly_stuck) {
        Exit::Liveness
    } else if !failures.is_empty()
        || results.rows.is_empty()
        || results.rows.iter().any(RowResult::is_inconclusive)
    {
        Exit::Inconclusive
    } else {
        Exit::AsExpected
    }
}

/// Evaluates one assertion of an `[[expect]]` table for one row. Returns `None` if it holds.
pub(crate) fn failure(row: &RowResult, check: &Check, by: ExpectationSource) -> Option<Failure> {
    let (holds, found, example) = match check {
        Check::Count(count, comparison) => {
            let tally = row.tally(*count);
            (comparison.holds(tally.total), tally.total.to_string(), tally.first)
        }
        Check::Blame(expected) => {
            let blamed = row.blamed();
            let names: Vec<&str> = blamed.iter().map(|party| party.name()).collect();
            let found = if names.is_empty() { "nobody".to_owned() } else { names.join(", ") };
            let wrongly = blamed.iter().filter(|party| !expected.contains(party));
            let first = wrongly.filter_map(|party| row.first_blamed(*party)).min_by_key(|first| first.seed);
            (blame_holds(expected, &blamed, row.findings), found, first)
        }
        Check::Contract(expected) => {
            let found = contract(row);
            (found == *expected, found.name().to_owned(), None)
        }
    };
    (!holds).then(|| Failure {
        row: row.row,
        key: check.key().to_owned(),
        expected: check.expected(),
        found,
        example,
        property: check.property(),
        by,
        is_broken: true,
    })
}

fn contract(row: &RowResult) -> Contract {
    if row.contract.broken().is_empty() { Contract::Kept } else { Contract::Broken }
}

impl Failure {
    /// Formats the example's seed as a trailing clause, which is empty without an example.
    pub fn seed_clause(&self) -> String {
        // An outage figure belongs to one run, which need not be the first that exceeds the limit.
        let is_outage =
            matches!(Measure::named(&self.key), Some(Measure::OutageP50Ms | Measure::OutageMaxMs));
        let lead = if is_outage { "" } else { ", first" };
        self.example.map(|example| format!("{lead} in seed {}", example.seed)).unwrap_or_default()
    }

    /// Returns `true` if the file expects a count above zero, and the runs fell short of it.
    pub fn is_absence(&self) -> bool {
        Comparison::parse(&self.expected).is_ok_and(|expected| !expected.holds(0))
    }

    /// Formats the row: `redis, fence off, ledger`.
    pub fn row_name(&self) -> String {
        let Row { lock, fence, workload } = self.row;
        format!("{}, fence {}, {}", lock.name, fence_name(fence), workload.name)
    }
}
