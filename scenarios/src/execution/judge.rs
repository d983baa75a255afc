//! Evaluates expectations and requirements against results.

use crate::definition::expectation::{Check, Contract, Property, blame_holds};
use crate::definition::scenario::{Row, Scenario, fence_name};
use crate::execution::exit::Exit;
use crate::execution::requirement::{Limit, Outcome};
use crate::execution::row::{Example, RowResult};
use crate::execution::runner::Results;

pub use crate::execution::requirement::{Requirement, RequirementError};

pub use crate::compat::judge::*;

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
    /// `true` if it failed, `false` if there are too few seeds to decide.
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

/// Returns the file's expectations that failed.
pub fn expectations(scenario: &Scenario, results: &Results) -> Vec<Failure> {
    let mut failures = Vec::new();
    for row in &results.rows {
        for expectation in scenario.expectations_of(row.row) {
            for check in &expectation.checks {
                failures.extend(failure(row, check, ExpectationSource::File));
            }
        }
    }
    failures
}

/// Returns the requirements that failed or are undecided.
pub fn requirements(required: &[Requirement], results: &Results) -> Vec<Failure> {
    let each = results.rows.iter().flat_map(|row| required.iter().map(move |requirement| (row, requirement)));
    each.filter_map(|(row, requirement)| unmet(row, requirement)).collect()
}

fn unmet(row: &RowResult, requirement: &Requirement) -> Option<Failure> {
    let outcome = requirement.outcome(row);
    let tally = row.tally(requirement.count);
    let found = match requirement.limit {
        Limit::Total(_) => tally.total.to_string(),
        Limit::Rate(_) => {
            let [low, high] = <[f64; 2]>::from(row.interval(requirement.count)).map(|rate| rate * 100.0);
            format!("{} of {} seeds: {low:.1}% to {high:.1}%", tally.seeds, row.seeds)
        }
    };
    (outcome != Outcome::Held).then(|| Failure {
        row: row.row,
        key: requirement.count.name().to_owned(),
        expected: requirement.limit.to_string(),
        found,
        example: tally.first,
        property: requirement.count.property(),
        by: ExpectationSource::Requirement,
        is_broken: outcome == Outcome::Broken,
    })
}

/// Returns the exit status for these results.
pub fn exit(results: &Results, failures: &[Failure]) -> Exit {
    let broken = |property| failures.iter().any(|failure| failure.is_broken && failure.property == property);
    if results.interrupted {
        Exit::Interrupted
    } else if results.rows.iter().any(|row| row.first_unexplained.is_some()) {
        Exit::OurFault
    } else if broken(Property::Safety) {
        Exit::Safety
    } else if broken(Property::Liveness) {
        Exit::Liveness
    } else if !failures.is_empty() || results.rows.iter().any(RowResult::is_inconclusive) {
        Exit::Inconclusive
    } else {
        Exit::AsExpected
    }
}

fn failure(row: &RowResult, check: &Check, by: ExpectationSource) -> Option<Failure> {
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
    /// Formats the row: `redis, fence off, ledger`.
    pub fn row_name(&self) -> String {
        let Row { lock, fence, workload } = self.row;
        format!("{}, fence {}, {}", lock.name, fence_name(fence), workload.name)
    }
}
