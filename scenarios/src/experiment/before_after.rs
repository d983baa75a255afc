//! Finds what `--set` has changed, by running the same seeds without it.

use fencepost_models::catalogue;
use fencepost_models::client::lock::LockInfo;

use super::undersized::check_fault_sizes;
use crate::definition::expectation::Count;
use crate::definition::parameters::Parameter;
use crate::definition::scenario::{Row, Scenario};
use crate::definition::selection::Selection;
use crate::execution::row::RowResult;
use crate::execution::runner::{Options, Results, RunError, run_scenario};
use crate::syntax::distinct::distinct;
use crate::verdict::trial::Goal;
use crate::verdict::{Standing, Verdicts, is_stalled};

/// The failing runs that a remedy must remove. A setting without any effect does that at most once in 32 attempts.
const FAILURES_MIN: u64 = 5;

/// The results of a scenario without its overrides, and what those have done to each lock.
#[derive(Clone, Debug, Default)]
pub struct BeforeAfter {
    /// Each row with its earlier result, whose lock differs if `deployment` has moved it.
    before: Vec<(Row, RowResult)>,
    /// The locks that failed before the overrides, and no longer do.
    pub effects: Vec<(&'static LockInfo, SettingsEffect)>,
}

/// The reason why a lock no longer fails.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SettingsEffect {
    /// These settings of the lock or its client stop the failure.
    Remedy(Vec<String>),
    /// These settings save the data. Holders still overlap, but the store that they share with the lock stops a stale one.
    RemedyForData(Vec<String>),
    /// The failure is gone, but work stalls or is left unfinished, which may be the only reason.
    Stalls,
    /// The failure returns with a larger fault, as this clause says.
    FaultTooSmall(String),
    /// These settings of the fault or the load suffice to hide the failure.
    MilderTest(Vec<String>),
    /// So few runs failed that the difference may be chance.
    TooFewFailures,
}

impl BeforeAfter {
    /// Runs the seeds of `after` again without the scenario's overrides. It is empty if there are none, or if the runs
    /// are interrupted. `tick` is called after each of those runs.
    ///
    /// # Errors
    /// [`RunError`].
    pub fn of(
        scenario: &Scenario,
        after: &Results,
        options: &Options,
        tick: &(dyn Fn() + Sync),
    ) -> Result<BeforeAfter, RunError> {
        if !scenario.is_modified() {
            return Ok(BeforeAfter::default());
        }
        let before = rerun(scenario, &[], after, options, tick)?;
        let (verdicts, mut effects) = (Verdicts::of(scenario, after), Vec::new());
        for lock in distinct(after.rows.iter().map(|result| result.row.lock)) {
            let own = || verdicts.locks().iter().filter(|verdict| verdict.lock == lock);
            let goal = if own().all(|verdict| verdict.is_clean) {
                Goal::Exclusion
            } else if own().all(|verdict| verdict.standing == Standing::Guarded && !verdict.has_wrong_data())
            {
                Goal::Data
            } else {
                continue;
            };
            let rows = Vec::from_iter(after.rows.iter().filter(|result| result.row.lock == lock).cloned());
            let effect = match failing_runs(&before, lock, goal) {
                0 => None,
                _ if rows.iter().any(|row| row.liveness_failures > 0) => None,
                _ if rows.iter().any(is_stalled) => Some(SettingsEffect::Stalls),
                failures => effect(scenario, Results { rows, ..*after }, goal, failures, options)?,
            };
            effects.extend(effect.map(|effect| (lock, effect)));
        }
        Ok(BeforeAfter { before, effects })
    }

    /// Returns the result of a row without the overrides, or `None` if it cannot run without them.
    pub fn before(&self, row: Row) -> Option<&RowResult> {
        self.before.iter().find(|(own, _)| *own == row).map(|(_, result)| result)
    }
}

/// Explains why one lock now meets a goal, which `failures` runs missed before. Returns `None` if it was interrupted.
fn effect(
    scenario: &Scenario,
    mut after: Results,
    goal: Goal,
    mut failures: u64,
    options: &Options,
) -> Result<Option<SettingsEffect>, RunError> {
    let lock = after.rows[0].row.lock;
    let applies = |given: &&Parameter| given.known().is_none_or(|known| known.is_set_by(lock.family));
    let (design, test): (Vec<_>, Vec<_>) = scenario
        .overrides
        .iter()
        .filter(applies)
        .partition(|given| given.known().is_some_and(|known| known.is_of_design()));
    let [design, test] = [design, test]
        .map(|all| Vec::from_iter(all.iter().map(|given| format!("{}={}", given.name, given.written))));
    if design.is_empty() {
        let is_certain = failures >= FAILURES_MIN;
        return Ok(Some(if is_certain {
            SettingsEffect::MilderTest(test)
        } else {
            SettingsEffect::TooFewFailures
        }));
    }
    if !test.is_empty() {
        let control = rerun(scenario, &test, &after, options, &|| {})?;
        failures = failing_runs(&control, lock, goal);
        if failures == 0 {
            return Ok((!control.is_empty()).then_some(SettingsEffect::MilderTest(test)));
        }
    }
    after.rows.truncate(1);
    check_fault_sizes(scenario, None, &mut after, options)?;
    Ok((!after.interrupted).then(|| match after.rows[0].small_fault_note() {
        Some(note) => SettingsEffect::FaultTooSmall(note.to_owned()),
        None if failures < FAILURES_MIN => SettingsEffect::TooFewFailures,
        None if goal == Goal::Data => SettingsEffect::RemedyForData(design),
        None => SettingsEffect::Remedy(design),
    }))
}

/// Runs the rows of `after` with only these overrides. It leaves out the rows that need the others.
fn rerun(
    scenario: &Scenario,
    settings: &[String],
    after: &Results,
    options: &Options,
    tick: &(dyn Fn() + Sync),
) -> Result<Vec<(Row, RowResult)>, RunError> {
    let other = Scenario::parse(&scenario.name, &scenario.label, &scenario.source).ok();
    let other =
        other.and_then(|mut other| settings.iter().all(|flag| other.set(flag).is_ok()).then_some(other));
    let Some(other) = other else { return Ok(Vec::new()) };
    let earlier = |&RowResult { row, seeds, .. }: &RowResult| {
        let unplaced =
            catalogue::lock(row.lock.client_name()).into_iter().chain(scenario.locks.iter().copied());
        let mut moved = unplaced.filter(|lock| *lock != row.lock && scenario.placed(lock) == row.lock);
        let old = Row { lock: moved.next().map_or(row.lock, |lock| other.placed(lock)), ..row };
        (other.supports(old.lock, old.fence) && other.conflict(old).is_none()).then_some((row, (old, seeds)))
    };
    let (own, rows): (Vec<Row>, _) = after.rows.iter().filter_map(earlier).unzip();
    if own.is_empty() {
        return Ok(Vec::new());
    }
    let results = run_scenario(&other, &Selection { rows, first_seed: after.first_seed }, options, tick)?;
    Ok(if results.interrupted { Vec::new() } else { own.into_iter().zip(results.rows).collect() })
}

/// Returns the number of runs with a lock's most frequent failure. Rows share their seeds, so they are not added.
fn failing_runs(rows: &[(Row, RowResult)], lock: &LockInfo, goal: Goal) -> u64 {
    let runs = |result: &RowResult| {
        let of_lock = result.tally(Count::DoubleHolders).seeds.max(result.liveness_failures);
        let of_data = [Count::LostDebits, Count::DoubleDebits, Count::PhantomDebits]
            .map(|count| result.tally(count).seeds);
        of_data.into_iter().fold(if goal == Goal::Data { 0 } else { of_lock }, u64::max)
    };
    rows.iter().filter(|(row, _)| row.lock == lock).map(|(_, result)| runs(result)).max().unwrap_or(0)
}
