//! Finds what `--set` has changed, by running the same seeds without it.
//!
//! A lock that stops failing has not necessarily been fixed. A shorter `pause` only makes the test milder,
//! and a longer `lease` helps only until the pause grows too. Control runs therefore add the overrides by
//! [`Role`], weakest reason first, and the role with which the failure stops decides the [`SettingsEffect`]
//! that `fencepost scenario` prints.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;

use fencepost_models::client::lock::{DataPlacement, LockInfo};
use fencepost_models::internal::{DATA, advice};

use super::undersized::check_fault_sizes;
use super::varied_faults::{Outcome, Variation, vary_faults};
use crate::definition::parameters::Parameter;
use crate::definition::scenario::{Row, Scenario};
use crate::definition::selection::{RowFilter, Selection};
use crate::execution::row::RowResult;
use crate::execution::runner::{Options, Results, RunError, run_scenario};
use crate::syntax::distinct::distinct;
use crate::syntax::quantity::Kind;
use crate::verdict::trial::Goal;
use crate::verdict::{Standing, Verdicts, is_stalled};

/// The fewest failing runs that a remedy must remove. A setting without any effect removes that many by
/// chance at most once in 32 attempts.
const FAILURES_MIN: u64 = 5;

/// The results of a scenario without its overrides, and what those have done to each lock.
#[derive(Clone, Debug, Default)]
pub struct BeforeAfter {
    /// Each row with its result without the overrides.
    before: Vec<ControlRow>,
    /// The locks that failed before the overrides, and no longer do.
    pub effects: Vec<LockEffect>,
}

/// What the overrides have done to one lock.
#[derive(Clone, Debug)]
pub struct LockEffect {
    /// The lock as it is with all overrides.
    pub lock: &'static LockInfo,
    /// The property that now holds. If it is [`Goal::Data`], the lock can still fail.
    pub goal: Goal,
    /// The reason why it holds.
    pub effect: SettingsEffect,
}

/// The result of a row in a run with fewer overrides.
#[derive(Clone, Debug)]
struct ControlRow {
    /// The row as it is with all overrides.
    row: Row,
    /// The result, whose own row has another lock if `deployment` has moved it.
    result: RowResult,
}

/// The reason why a lock no longer fails.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SettingsEffect {
    /// These settings of the lock or its client stop the failure.
    Remedy(Vec<String>),
    /// These settings save the data. Holders can still overlap, but the store that they share with the lock
    /// stops a stale one.
    RemedyForData(Vec<String>),
    /// The failure is gone, but work stalls or is left unfinished, which may be the only reason.
    Stalls,
    /// These settings stop the failure, but perhaps only for jobs and faults of this length.
    DependsOnTiming(Vec<String>),
    /// The failure returns with a larger fault, as this clause says.
    FaultTooSmall(String),
    /// With these settings, the failure returns when the fault is varied in this way.
    FailsWhenVaried(Vec<String>, Variation),
    /// The runs with a varied fault could not have shown the failure, as this clause says.
    UntestedWhenVaried(String),
    /// These settings of the fault or the load suffice to hide the failure.
    MilderTest(Vec<String>),
    /// These settings removed only this many failing runs, so the difference may be chance.
    TooFewFailures(Vec<String>, u64),
}

impl BeforeAfter {
    /// Runs the seeds of `after`, which `wanted` has selected, again without the scenario's overrides. It is
    /// empty if there are none, or if the runs are interrupted. `tick` is called after each of those runs.
    ///
    /// # Errors
    /// [`RunError`].
    pub fn of(
        scenario: &Scenario,
        wanted: &RowFilter,
        after: &Results,
        options: &Options,
        tick: &(dyn Fn() + Sync),
    ) -> Result<BeforeAfter, RunError> {
        if !scenario.is_modified() {
            return Ok(BeforeAfter::default());
        }
        let controls = Controls { scenario, wanted, options };
        let before = controls.run(&[], after, tick)?;
        let (verdicts, mut effects) = (Verdicts::of(scenario, after), Vec::new());
        for lock in distinct(after.rows.iter().map(|result| result.row.lock)) {
            let own = || verdicts.locks().iter().filter(|verdict| verdict.lock == lock);
            // Only a lock that has stopped failing, or whose store has kept the data correct, is explained.
            let goal = if own().all(|verdict| verdict.is_clean) {
                Goal::Exclusion
            } else if own().all(|verdict| verdict.standing == Standing::Guarded && !verdict.has_wrong_data())
            {
                Goal::Data
            } else {
                continue;
            };
            let rows: Vec<_> = after.rows.iter().filter(|result| result.row.lock == lock).cloned().collect();
            let effect = match failing_runs(&before, lock, goal) {
                0 => continue,
                _ if rows.iter().any(|row| row.liveness_failures > 0) => continue,
                _ if rows.iter().any(is_stalled) => Some(SettingsEffect::Stalls),
                _ => controls.explain(&before, Results { rows, ..*after }, goal)?,
            };
            // A varied fault can show an overlap that the file's own fault did not.
            let goal =
                if matches!(effect, Some(SettingsEffect::RemedyForData(_))) { Goal::Data } else { goal };
            effects.extend(effect.map(|effect| LockEffect { lock, goal, effect }));
        }
        Ok(BeforeAfter { before, effects })
    }

    /// Keeps only the effects that still hold in `all`, which has more rows or seeds than were compared.
    #[must_use]
    pub fn confirmed_by(&self, all: &Results) -> BeforeAfter {
        let rows: Vec<_> =
            all.rows.iter().map(|result| ControlRow { row: result.row, result: result.clone() }).collect();
        let mut confirmed = self.clone();
        confirmed.effects.retain(|effect| failing_runs(&rows, effect.lock, effect.goal) == 0);
        confirmed
    }

    /// Returns the result of a row without the overrides, or `None` if it cannot run without them.
    pub fn before(&self, row: Row) -> Option<&RowResult> {
        self.before.iter().find(|control| control.row == row).map(|control| &control.result)
    }
}

/// The subject of an override, from the weakest reason for a clean result to the strongest.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Role {
    /// The fault, the load or the environment.
    Test,
    /// A duration or a count in the lock or its client, which some job or fault can exceed.
    Threshold,
    /// The way in which the lock or its client works.
    Mechanism,
}

impl Role {
    fn of(given: &Parameter, lock: &'static LockInfo) -> Role {
        // `idling` only changes how a run is simulated.
        match given.known().filter(|known| known.is_of_design() && known.name != "idling") {
            None => Role::Test,
            // This exposes the data to the fault, so it is never a remedy.
            Some(known) if known.name == DATA.name && given.written == "shared" => Role::Test,
            // An event that a setting schedules is a fault.
            Some(known) if advice::of(lock).any(|advice| advice.controls_event(known.name)) => Role::Test,
            Some(known) if matches!(known.kind, Kind::Choice(_)) => Role::Mechanism,
            Some(_) => Role::Threshold,
        }
    }
}

/// The runs of a scenario with only some of its overrides.
struct Controls<'a> {
    scenario: &'a Scenario,
    wanted: &'a RowFilter,
    options: &'a Options,
}

impl Controls<'_> {
    /// Explains why one lock now meets a goal that it missed before. Returns `None` if a control did not run.
    fn explain(
        &self,
        before: &[ControlRow],
        after: Results,
        goal: Goal,
    ) -> Result<Option<SettingsEffect>, RunError> {
        let lock = after.rows[0].row.lock;
        let applies = |given: &&Parameter| given.known().is_none_or(|known| known.is_set_by(lock.family));
        let overrides: Vec<_> = self.scenario.overrides.iter().filter(applies).collect();
        let flags = |roles: RangeInclusive<Role>| -> Vec<_> {
            let chosen = overrides.iter().filter(|given| roles.contains(&Role::of(given, lock)));
            chosen.map(|given| format!("{}={}", given.name, given.written)).collect()
        };
        // The settings are added role by role, until the failure stops. The last role needs no control,
        // because `after` is the run with all of them.
        let mut roles: BTreeSet<_> = overrides.iter().map(|given| Role::of(given, lock)).collect();
        let Some(mut decisive) = roles.pop_last() else { return Ok(None) };
        let mut last_failing = before.to_vec();
        for role in roles {
            let control = self.run(&flags(Role::Test..=role), &after, &|| {})?;
            match failing_runs(&control, lock, goal) {
                _ if control.is_empty() => return Ok(None),
                0 => {
                    decisive = role;
                    break;
                }
                _ => last_failing = control,
            }
        }
        // Any change of the design may only have outgrown the fault, as more frequent renewals do with a short
        // pause. One row is enough to find that out.
        if decisive != Role::Test {
            let mut first = Results { rows: after.rows[..1].to_vec(), ..after };
            check_fault_sizes(self.scenario, None, &mut first, self.options)?;
            if first.interrupted {
                return Ok(None);
            } else if let Some(note) = first.rows[0].small_fault_note() {
                return Ok(Some(SettingsEffect::FaultTooSmall(note.to_owned())));
            }
        }
        // A server that still loses grants has only been too slow to admit a second holder.
        let is_exposed = lock.data != DataPlacement::WithLock
            && after.rows.iter().any(|row| !row.contract.broken().is_empty());
        let mut design = flags(Role::Threshold..=decisive);
        // Of several switches, only those that the failure depends on get the credit.
        for switch in flags(Role::Mechanism..=decisive) {
            let rest: Vec<_> = design.iter().filter(|flag| **flag != switch).cloned().collect();
            // The last switch stays, because the thresholds alone did not stop the failure.
            if rest.len() > flags(Role::Threshold..=Role::Threshold).len() {
                let control =
                    self.run(&[flags(Role::Test..=Role::Test), rest.clone()].concat(), &after, &|| {})?;
                let is_as_good = |(without, with): (&ControlRow, &RowResult)| {
                    let without = &without.result;
                    without.contract == with.contract && !is_stalled(without) && !without.is_inconclusive()
                };
                if control.len() == after.rows.len()
                    && failing_runs(&control, lock, goal) == 0
                    && control.iter().zip(&after.rows).all(is_as_good)
                {
                    design = rest;
                }
            }
        }
        let failures = failing_runs(&last_failing, lock, goal);
        Ok(Some(match decisive {
            _ if failures < FAILURES_MIN => {
                SettingsEffect::TooFewFailures(flags(decisive..=decisive), failures)
            }
            Role::Test => SettingsEffect::MilderTest(flags(Role::Test..=Role::Test)),
            Role::Threshold => SettingsEffect::DependsOnTiming(design),
            Role::Mechanism if is_exposed => SettingsEffect::DependsOnTiming(design),
            Role::Mechanism => {
                let failing = last_failing.iter().filter(|control| control.row.lock == lock);
                let blamed: Vec<_> = failing.flat_map(|control| control.result.blamed()).collect();
                let Some(outcome) = vary_faults(self.scenario, &after.rows, &blamed, self.options)? else {
                    return Ok(None);
                };
                let had_wrong_data = failing_runs(&last_failing, lock, Goal::Data) >= FAILURES_MIN;
                match outcome {
                    Outcome::NoFailure if goal != Goal::Data => SettingsEffect::Remedy(design),
                    Outcome::NoFailure => SettingsEffect::RemedyForData(design),
                    Outcome::StoreKeepsData(_) if had_wrong_data => SettingsEffect::RemedyForData(design),
                    Outcome::Inconclusive(reason) => SettingsEffect::UntestedWhenVaried(reason),
                    Outcome::StoreKeepsData(variation) | Outcome::Fails(variation) => {
                        SettingsEffect::FailsWhenVaried(design, variation)
                    }
                }
            }
        }))
    }

    /// Runs the rows of `after` with only these overrides. It leaves out the rows that need the others.
    fn run(
        &self,
        settings: &[String],
        after: &Results,
        tick: &(dyn Fn() + Sync),
    ) -> Result<Vec<ControlRow>, RunError> {
        let Some((other, selection)) = self.with_only(settings) else { return Ok(Vec::new()) };
        // Pair each row with the one from which the overrides have made it, and keep its number of seeds.
        let (mut later_rows, mut rows) = (Vec::new(), Vec::new());
        for &RowResult { row, seeds, .. } in &after.rows {
            let becomes_row = |old: &Row| Row { lock: self.scenario.placed(old.lock), ..*old } == row;
            if let Some(old) = selection.rows.iter().map(|(old, _)| *old).find(becomes_row) {
                later_rows.push(row);
                rows.push((old, seeds));
            }
        }
        if later_rows.is_empty() {
            return Ok(Vec::new());
        }
        let results = run_scenario(&other, &Selection { rows, ..selection }, self.options, tick)?;
        if results.interrupted {
            return Ok(Vec::new());
        }
        Ok(later_rows.into_iter().zip(results.rows).map(|(row, result)| ControlRow { row, result }).collect())
    }

    /// Parses the scenario again with only these overrides. Returns `None` if it is invalid without the
    /// others.
    fn with_only(&self, settings: &[String]) -> Option<(Scenario, Selection)> {
        let mut other =
            Scenario::parse(&self.scenario.name, &self.scenario.label, &self.scenario.source).ok()?;
        settings.iter().try_for_each(|flag| other.set(flag)).ok()?;
        let selection = Selection::of(&other, self.wanted).ok()?;
        Some((other, selection))
    }
}

/// Returns the number of runs with a lock's most frequent failure. Rows share their seeds, so they are not
/// added.
fn failing_runs(rows: &[ControlRow], lock: &LockInfo, goal: Goal) -> u64 {
    let runs = |result: &RowResult| {
        let of_lock = result.runs_with_lock_failure().max(result.liveness_failures);
        result.runs_with_wrong_data().max(if goal == Goal::Data { 0 } else { of_lock })
    };
    let own = rows.iter().filter(|control| control.row.lock == lock);
    own.map(|control| runs(&control.result)).max().unwrap_or(0)
}
