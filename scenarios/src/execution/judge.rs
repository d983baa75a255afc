//! Holds results against what was expected of them.

use crate::definition::expectation::{Check, Contract, Property, blame_holds};
use crate::definition::scenario::{Row, Scenario, fence_name};
use crate::execution::exit::Exit;
use crate::execution::requirement::{Limit, Outcome};
use crate::execution::row::{Example, RowResult};
use crate::execution::runner::Results;

pub use crate::execution::requirement::{Requirement, RequirementError};

/// Something that was expected and did not hold, or of which nobody can tell whether it does.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Failure {
    /// Where it was found.
    pub row: Row,
    /// The key of the expectation.
    pub key: String,
    /// What was expected, as the file or the flag writes it.
    pub expected: String,
    /// What was found instead, as a count or a rate.
    pub found: String,
    /// The first run that shows it, if one run can.
    pub example: Option<Example>,
    /// Whether harm was done, or work left undone.
    pub property: Property,
    /// Whether the scenario's file expected it, or `--require`.
    pub by: Expecter,
    /// Whether it is broken, or nobody can tell with so few seeds.
    pub is_broken: bool,
}

/// Who expected something.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Expecter {
    /// The scenario's file.
    File,
    /// `--require`.
    Requirement,
}

/// Everything in the scenario's file that did not hold.
pub fn expectations(scenario: &Scenario, results: &Results) -> Vec<Failure> {
    let mut failures = Vec::new();
    for row in &results.rows {
        for expectation in scenario.expectations_of(row.row) {
            for check in &expectation.checks {
                failures.extend(failure(row, check, Expecter::File));
            }
        }
    }
    failures
}

/// Every requirement that did not hold, or of which nobody can tell.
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
        by: Expecter::Requirement,
        is_broken: outcome == Outcome::Broken,
    })
}

/// What a program that ends with these results tells its caller.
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

fn failure(row: &RowResult, check: &Check, by: Expecter) -> Option<Failure> {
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
    /// `redis, fence off, ledger`.
    pub fn row_name(&self) -> String {
        let Row { lock, fence, workload } = self.row;
        format!("{}, fence {}, {}", lock.name, fence_name(fence), workload.name)
    }
}
