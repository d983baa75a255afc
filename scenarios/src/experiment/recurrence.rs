//! Searches the neighbourhood of a failure that is marked as fixed, because a changed timing can hide it from one schedule.

use std::ops::Range;

use fencepost_checker::{Analysis, Finding};
use rayon::iter::{IntoParallelIterator, ParallelIterator};

use crate::definition::expectation::{Check, Measure, Property};
use crate::definition::neighbourhood::{SEEDS, SHIFTED, STRETCHED};
use crate::definition::reproduction::Fixed;
use crate::definition::scenario::{Row, Scenario};
use crate::execution::row::{Example, RowResult, party_of};
use crate::execution::runner::{Options, Results, RunError, is_set, run_and_cross_check};
use crate::verdict::judge::{self, ExpectationSource, Failure};
use crate::verdict::requirement::Requirement;

/// Returns the seeds to search after a row's own.
fn seeds(scenario: &Scenario, row: Row, own: u64) -> Vec<Range<u64>> {
    let mut seeds = Vec::new();
    if scenario.fixed_failures(row).next().is_some() {
        seeds.extend([own..own + SEEDS, SHIFTED]);
    }
    seeds.extend(scenario.fixed_failures(row).any(is_stretched).then_some(STRETCHED));
    seeds
}

/// Returns `true` if larger faults can show the failure. They prolong any outage, so they say nothing about liveness.
fn is_stretched(fixed: &Fixed) -> bool {
    fixed.checks.iter().any(|it| it.property() == Property::Safety)
}

/// Returns the number of runs in a complete search of a row.
pub fn nearby_runs(scenario: &Scenario, row: Row) -> u64 {
    SEEDS * seeds(scenario, row, 0).len() as u64
}

/// Returns the file's expectations that failed. For a row that meets them, returns the first nearby run that shows a
/// failure which the file marks as fixed. An interruption of that search marks the results as interrupted.
///
/// # Errors
/// [`RunError`].
pub fn expectations_with_search(
    scenario: &Scenario,
    results: &mut Results,
    options: &Options,
    progress: &(dyn Fn() + Sync),
) -> Result<Vec<Failure>, RunError> {
    let mut failures = judge::expectations(scenario, results);
    for row in &results.rows {
        let seeds = Vec::from_iter(seeds(scenario, row.row, row.seeds).into_iter().flatten());
        if seeds.is_empty() || failures.iter().any(|it| it.row == row.row) {
            continue;
        }
        let try_seed = |seed| {
            let found = recurrence(scenario, row.row, seed, options).transpose();
            progress();
            found
        };
        let pool = options.pool(seeds.len() as u64)?;
        failures.extend(pool.install(|| seeds.into_par_iter().find_map_first(try_seed)).transpose()?);
        results.interrupted |= is_set(options.stop);
    }
    Ok(failures)
}

fn recurrence(
    scenario: &Scenario,
    row: Row,
    seed: u64,
    options: &Options,
) -> Result<Option<Failure>, RunError> {
    let mut config = scenario.run_config(row, seed);
    (config.make_fence, config.engine) = (options.make_fence, options.engine);
    let checked = run_and_cross_check(&config, options.stop);
    let checked = checked.map_err(|contradiction| RunError::Contradiction { row, seed, contradiction })?;
    let Some((liveness, run, linearizability)) = checked else { return Ok(None) };
    let mut result = RowResult::empty(scenario, row);
    result.add(&run, linearizability, Some(&liveness));
    let mut fixed = scenario.fixed_failures(row).filter(|it| !STRETCHED.contains(&seed) || is_stretched(it));
    Ok(fixed.find_map(|it| anomaly(it, &result, &run.analysis, seed).or_else(|| stall(it, &result, seed))))
}

/// Returns the safety failure of a single run, if one of the same parties is blamed for it.
fn anomaly(fixed: &Fixed, result: &RowResult, analysis: &Analysis, seed: u64) -> Option<Failure> {
    let is_culprit =
        |party| fixed.culprits.is_empty() || fixed.culprits.iter().any(|it| party_of(*it) == party);
    fixed.checks.iter().filter(|it| it.property() == Property::Safety).find_map(|check| {
        let failure = judge::failure(result, check, ExpectationSource::File)?;
        let is_counted = |it: &Finding| matches!(check, Check::Count(count, _) if count.counts(it));
        let finding = analysis.findings.iter().position(|it| is_counted(it) && is_culprit(it.blame.party()));
        // The contract and some counts have no findings of their own.
        let is_same = match analysis.findings.iter().any(is_counted) {
            true => finding.is_some(),
            false => analysis.blame.iter().next().is_none() || analysis.blame.iter().any(is_culprit),
        };
        is_same.then_some(Failure {
            example: Some(Example { seed, finding: finding.map(|it| it + 1) }),
            ..failure
        })
    })
}

/// Returns the liveness failure of a single run. A moved fault can delay or cost jobs with any lock, so the run must fail
/// liveness as a whole, unless the file limits the outage itself.
fn stall(fixed: &Fixed, result: &RowResult, seed: u64) -> Option<Failure> {
    let (by, has_failed) = (ExpectationSource::File, result.liveness_failures > 0);
    let checks = fixed.checks.iter().filter(|it| has_failed && it.property() == Property::Liveness);
    let bounds = fixed.bounds.iter().filter(|(measure, _)| has_failed || *measure == Measure::OutageMaxMs);
    let bounds =
        bounds.filter_map(|&(measure, bound)| judge::unmet(result, &Requirement::bound(measure, bound), by));
    let mut failures = checks.filter_map(|it| judge::failure(result, it, by)).chain(bounds);
    let failure = failures.find(|it| it.is_broken && !STRETCHED.contains(&seed))?;
    Some(Failure { example: Some(Example::of(seed)), ..failure })
}
