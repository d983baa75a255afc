//! Searches the neighbourhood of a failure that is marked as fixed, because a changed timing can hide it from
//! one schedule.
//!
//! An `[[expect]]` table with `fixed = true` is a regression test. If the file's own seeds pass, `scenario`
//! and `suite` run the next 100 seeds, then 100 whose faults are shifted, and for a safety failure 100 whose
//! faults are stretched. The first run that shows the failure again fails the file.
//! `definition::neighbourhood` varies the faults by the seed, so `replay --seed` reproduces that run.

use std::ops::Range;

use fencepost_checker::{Analysis, Finding};
use rayon::iter::{IntoParallelIterator, ParallelIterator};

use crate::definition::expectation::{Check, Measure, Property};
use crate::definition::neighbourhood::{SEEDS, SHIFTED, STRETCHED};
use crate::definition::reproduction::Fixed;
use crate::definition::scenario::{Row, Scenario};
use crate::execution::row::{Example, RowResult, party_of};
use crate::execution::runner::{Options, RunError, run_and_cross_check};
use crate::verdict::judge::{self, ExpectationSource, Failure};
use crate::verdict::requirement::Requirement;

/// Returns the seeds to search after a row's `own` number of seeds. There are none if nothing is marked as
/// fixed.
fn seeds(scenario: &Scenario, row: Row, own: u64) -> Vec<Range<u64>> {
    let mut seeds = Vec::new();
    if scenario.fixed_failures(row).next().is_some() {
        seeds.extend([own..own + SEEDS, SHIFTED]);
    }
    seeds.extend(scenario.fixed_failures(row).any(is_stretched).then_some(STRETCHED));
    seeds
}

/// Returns `true` if larger faults can show the failure. They prolong any outage, so they say nothing about
/// liveness.
fn is_stretched(fixed: &Fixed) -> bool {
    fixed.checks.iter().any(|check| check.property() == Property::Safety)
}

/// Returns the number of runs in a complete search of a row.
pub fn nearby_runs(scenario: &Scenario, row: Row) -> u64 {
    SEEDS * seeds(scenario, row, 0).len() as u64
}

/// Returns the first nearby run of a row that shows a failure which the file marks as fixed.
pub(super) fn search(
    scenario: &Scenario,
    result: &RowResult,
    options: &Options,
    progress: &(dyn Fn() + Sync),
) -> Result<Option<Failure>, RunError> {
    let seeds: Vec<_> = seeds(scenario, result.row, result.seeds).into_iter().flatten().collect();
    if seeds.is_empty() {
        return Ok(None);
    }
    let try_seed = |seed| {
        let found = recurrence(scenario, result.row, seed, options).transpose();
        progress();
        found
    };
    let pool = options.pool(seeds.len() as u64)?;
    // The first failure in seed order counts, so the result does not depend on the threads.
    pool.install(|| seeds.into_par_iter().find_map_first(try_seed)).transpose()
}

/// Runs one seed, and returns the first of the fixed failures that it shows.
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
    result.add(&run, linearizability, &liveness);
    let mut failures =
        scenario.fixed_failures(row).filter(|fixed| !STRETCHED.contains(&seed) || is_stretched(fixed));
    Ok(failures.find_map(|fixed| {
        anomaly(fixed, &result, &run.analysis, seed).or_else(|| stall(fixed, &result, seed))
    }))
}

/// Returns the safety failure of a single run, if one of the same parties is blamed for it. A larger fault
/// can defeat even a correct lock, and that is not the failure that was fixed.
fn anomaly(fixed: &Fixed, result: &RowResult, analysis: &Analysis, seed: u64) -> Option<Failure> {
    let is_culprit =
        |party| fixed.culprits.is_empty() || fixed.culprits.iter().any(|culprit| party_of(*culprit) == party);
    fixed.checks.iter().filter(|check| check.property() == Property::Safety).find_map(|check| {
        let failure = judge::failure(result, check, ExpectationSource::File)?;
        let is_counted = |finding: &Finding| matches!(check, Check::Count(count, _) if count.counts(finding));
        let position = analysis
            .findings
            .iter()
            .position(|finding| is_counted(finding) && is_culprit(finding.blame.party()));
        // The contract and some counts have no findings of their own, so the blame of the whole run decides.
        let is_same = match analysis.findings.iter().any(is_counted) {
            true => position.is_some(),
            false => analysis.blame.iter().next().is_none() || analysis.blame.iter().any(is_culprit),
        };
        is_same.then_some(Failure {
            example: Some(Example { seed, finding: position.map(|index| index + 1) }),
            ..failure
        })
    })
}

/// Returns the liveness failure of a single run. A moved fault can delay or cost jobs with any lock, so the
/// run must fail liveness as a whole, unless the file limits the outage itself.
fn stall(fixed: &Fixed, result: &RowResult, seed: u64) -> Option<Failure> {
    let (by, has_failed) = (ExpectationSource::File, result.liveness_failures > 0);
    let checks = fixed.checks.iter().filter(|check| has_failed && check.property() == Property::Liveness);
    let bounds = fixed.bounds.iter().filter(|(measure, _)| has_failed || *measure == Measure::OutageMaxMs);
    let bounds =
        bounds.filter_map(|&(measure, bound)| judge::unmet(result, &Requirement::bound(measure, bound), by));
    let mut failures = checks.filter_map(|check| judge::failure(result, check, by)).chain(bounds);
    let failure = failures.find(|failure| failure.is_broken && !STRETCHED.contains(&seed))?;
    Some(Failure { example: Some(Example::of(seed)), ..failure })
}
