//! Judges a file's expectations as far as the runs that were made can decide them.
//!
//! The expectations are written for the file's own rows, parameters and seeds, which flags can change:
//!
//! ```text
//! fewer seeds            a limit that is already exceeded fails, because more runs could not undo that
//! more seeds             a total other than zero is judged on the file's own seeds, and the rest on all
//! --set or an added row  exceeding a limit of the user's file is inconclusive
//! ```

use crate::definition::expectation::{Check, Comparison, Contract, Count, Measure, Relation};
use crate::definition::neighbourhood::{SHIFTED, STRETCHED};
use crate::definition::scenario::Scenario;
use crate::definition::selection::Selection;
use crate::execution::row::RowResult;
use crate::execution::runner::{Options, Results, RunError, is_set, run_scenario};
use crate::experiment::recurrence::search;
use crate::verdict::judge::{self, ExpectationSource, Failure};
use crate::verdict::requirement::Requirement;

/// Returns the file's expectations that `results` miss, including a failure that is marked as fixed and recurs in a
/// nearby run. An interruption of the further runs marks the results as interrupted.
///
/// # Errors
/// [`RunError`].
pub fn missed_expectations(
    scenario: &Scenario,
    results: &mut Results,
    options: &Options,
    progress: &(dyn Fn() + Sync),
) -> Result<Vec<Failure>, RunError> {
    let (own_rows, is_modified, first_seed) = (scenario.rows(), scenario.is_modified(), results.first_seed);
    let has_varied_faults = SHIFTED.contains(&first_seed) || STRETCHED.contains(&first_seed);
    let mut failures = Vec::new();
    for result in &results.rows {
        let is_changed = is_modified || has_varied_faults || !own_rows.contains(&result.row);
        // A built-in scenario invites other settings and locks, and its limits are not the user's.
        if results.interrupted || is_changed && scenario.is_builtin() {
            continue;
        }
        let own_seeds = scenario.seeds.of(result.row.lock);
        let is_complete = first_seed == 0 && result.seeds >= own_seeds;
        let assertions = Assertion::all(scenario, result);
        let has_more_seeds = first_seed + result.seeds > own_seeds;
        let mut own_result = None;
        if is_complete && has_more_seeds && assertions.iter().any(Assertion::depends_on_seeds) {
            let selection = Selection { rows: vec![(result.row, own_seeds)], first_seed };
            let mut again = run_scenario(scenario, &selection, options, progress)?;
            results.interrupted |= again.interrupted;
            own_result = again.rows.pop();
        }
        let mut missed = Vec::new();
        for assertion in &assertions {
            let is_on_own_seeds = has_more_seeds && assertion.depends_on_seeds();
            let Some(judged) = (if is_on_own_seeds { own_result.as_ref() } else { Some(result) }) else {
                continue;
            };
            let counts = match is_changed {
                true => assertion.is_worse(judged, is_complete),
                false => is_complete || assertion.is_exceeded(judged),
            };
            let Some(mut failure) = assertion.failure(judged).filter(|_| counts) else { continue };
            if is_on_own_seeds {
                failure.found += &format!(" in the file's {own_seeds} seeds");
            }
            failure.is_broken &= !is_changed;
            missed.push(failure);
        }
        if is_complete && !is_changed {
            // A file that states `stuck_runs = 0` has already produced this very failure.
            missed.extend(judge::implied_failure(result).filter(|failure| !missed.contains(failure)));
            if missed.is_empty() {
                missed.extend(search(scenario, result, options, progress)?);
                results.interrupted |= is_set(options.stop);
            }
        }
        failures.append(&mut missed);
    }
    Ok(failures)
}

/// One key of an `[[expect]]` table.
enum Assertion<'a> {
    Check(&'a Check),
    Bound(Measure, Comparison),
}

impl<'a> Assertion<'a> {
    fn all(scenario: &'a Scenario, result: &RowResult) -> Vec<Self> {
        let checks = scenario.expectations_of(result.row).flat_map(|expectation| &expectation.checks);
        let bounds = scenario.bounds_of(result.row).map(|(measure, bound)| Assertion::Bound(measure, bound));
        checks.map(Assertion::Check).chain(bounds).collect()
    }

    fn failure(&self, result: &RowResult) -> Option<Failure> {
        let by = ExpectationSource::File;
        match *self {
            Assertion::Check(check) => judge::failure(result, check, by),
            Assertion::Bound(measure, bound) => judge::unmet(result, &Requirement::bound(measure, bound), by),
        }
    }

    /// Returns `true` for a condition on a total that says more than whether it is zero.
    fn depends_on_seeds(&self) -> bool {
        match *self {
            Assertion::Check(&Check::Count(_, comparison))
            | Assertion::Bound(Measure::LocksLost | Measure::StuckRuns, comparison) => {
                // A comparison changes its result only beside its number.
                let Comparison { number, .. } = comparison;
                [number.max(1), number.saturating_add(1)]
                    .iter()
                    .any(|total| comparison.holds(*total) != comparison.holds(1))
            }
            _ => false,
        }
    }

    /// Returns `true` if the runs violate the assertion in a way that further runs could not undo.
    fn is_exceeded(&self, result: &RowResult) -> bool {
        match *self {
            Assertion::Check(Check::Count(count, limit)) => exceeds(result.tally(*count).total, *limit),
            Assertion::Check(Check::Blame(expected)) => {
                result.blamed().iter().any(|party| !expected.contains(party))
            }
            Assertion::Check(Check::Contract(expected)) => {
                *expected == Contract::Kept && !result.contract.broken().is_empty()
            }
            // Further runs can lower a median.
            Assertion::Bound(Measure::OutageP50Ms, _) => false,
            Assertion::Bound(measure, limit) => {
                result.measure(measure).is_some_and(|reading| exceeds(reading.value, limit))
            }
        }
    }

    /// Returns `true` if the runs are worse than the assertion allows. Better ones may be the aim of a changed setting.
    /// `is_complete` says that they have all of the file's seeds.
    fn is_worse(&self, result: &RowResult, is_complete: bool) -> bool {
        match *self {
            // The only count of which more is better.
            Assertion::Check(Check::Count(Count::JobsFinished, _)) => {
                is_complete && !self.is_exceeded(result)
            }
            Assertion::Bound(median @ Measure::OutageP50Ms, limit) => {
                is_complete && result.measure(median).is_some_and(|reading| exceeds(reading.value, limit))
            }
            _ => self.is_exceeded(result),
        }
    }
}

/// Returns `true` if neither `value` nor any greater one meets the comparison.
fn exceeds(value: u64, Comparison { relation, number }: Comparison) -> bool {
    match relation {
        Relation::Equal | Relation::AtMost => value > number,
        Relation::Below => value >= number,
        Relation::Above | Relation::AtLeast => false,
    }
}
