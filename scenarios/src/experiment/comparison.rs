//! Shows what the overrides of a scenario (`--set`) change, by running a lock with and without them.
//!
//! A setting can stop one fault and still fail under a similar one. So the table has a line for the scenario's own
//! fault, one for each stronger fence, and further ones for *neighbouring* faults, such as a power loss in place of a
//! kill, and for the headline faults of a review.

use fencepost_checker::analysis::Line as Guarantee;
use fencepost_checker::history::FenceMode;
use fencepost_input::distinct::distinct;
use fencepost_models::catalogue::advice;
use fencepost_models::catalogue::facts::ServerFaults;
use fencepost_models::client::lock::LockInfo;

use crate::definition::fault::PAUSE;
use crate::definition::parameters::{DEPLOYMENT, Origin, Parameter};
use crate::definition::scenario::{Row, Scenario};
use crate::definition::selection::{RowFilter, Selection};
use crate::design::proof::{Proof, Theorem};
use crate::design::{Design, Test, refusal};
use crate::execution::row::RowResult;
use crate::execution::runner::{Options, Results, RunError, is_set, run_scenario};
use crate::experiment::fitting::scaled;
use crate::experiment::neighbours::{self, Side};
use crate::experiment::probe::Probe;
use crate::experiment::server_loss::with_kills;
use crate::file::builtin;
use crate::verdict::comparison::{Anomaly, Comparison, Condition, Line};

/// The most seeds of an experiment other than the scenario's own.
const SEEDS_MAX: u64 = 100;

impl Comparison {
    /// Compares the results of a scenario, whose rows `wanted` has selected, with those that it has without its
    /// overrides. Returns `None` if there are none, or if the runs are interrupted. `tick` is called after each run.
    ///
    /// # Errors
    /// [`RunError`].
    pub fn of(
        scenario: &Scenario,
        wanted: &RowFilter,
        results: &Results,
        options: &Options,
        tick: &(dyn Fn() + Sync),
    ) -> Result<Option<Comparison>, RunError> {
        let original = Scenario::parse(&scenario.name, &scenario.label, &scenario.source);
        let Some(original) = original.ok().filter(|_| scenario.is_modified()) else { return Ok(None) };
        let old_rows = Selection::of(&original, wanted).map(|selection| selection.rows).unwrap_or_default();
        let old_rows = old_rows.into_iter().map(|(row, _)| row).collect();
        let comparer = Comparer { scenario, original, old_rows, results, options, tick };
        Ok(Some(comparer.compare()?).filter(|_| !is_set(options.stop)))
    }
}

struct Comparer<'a> {
    scenario: &'a Scenario,
    /// The scenario without its overrides.
    original: Scenario,
    /// The rows that the same flags select in `original`.
    old_rows: Vec<Row>,
    results: &'a Results,
    options: &'a Options,
    tick: &'a (dyn Fn() + Sync),
}

/// A headline fault that is fitted to one side of the comparison.
struct Headline {
    side: Side,
    is_restart: bool,
}

impl Comparer<'_> {
    /// Builds the table. One lock gets all of its lines, and each other lock gets one.
    fn compare(&self) -> Result<Comparison, RunError> {
        let all = distinct(self.results.rows.iter().map(|result| result.row.lock));
        let (mut locks, mut unconcerned): (Vec<_>, Vec<_>) =
            all.into_iter().partition(|lock| self.concerns(lock));
        if locks.is_empty() {
            locks.push(unconcerned.remove(0));
        }
        // Each lock is compared under its weakest fence, and the one that has changed most gets the whole table.
        let mut weakest =
            Vec::from_iter(self.results.rows.iter().filter(|result| locks.contains(&result.row.lock)));
        weakest.dedup_by_key(|result| (result.row.lock, result.row.workload));
        let lines = weakest.iter().map(|result| self.line_of(result, Condition::Lock(result.row.lock)));
        let mut others = lines.collect::<Result<Vec<_>, _>>()?;
        // Among locks that have changed alike, the scenario's focus wins. The unlocked baseline comes last.
        let rank = |index: &usize| {
            let lock = weakest[*index].row.lock;
            let is_focus =
                self.scenario.focus().lock.is_some_and(|focus| self.scenario.placed(focus) == lock);
            (lock.is_unlocked(), !others[*index].has_changed(), !is_focus, others[*index].interest())
        };
        let position = (0..others.len()).min_by_key(rank).expect("a selection has a row");
        let row = weakest[position].row;
        let own = Line { condition: Condition::Own, ..others.remove(position) };
        others.retain(|line| line.after.as_ref().is_some_and(|result| result.row.workload == row.workload));

        let (seeds, mut lines) = (own.seeds().min(SEEDS_MAX), vec![own]);
        let fenced = Vec::from_iter(
            self.results.rows.iter().filter(|result| Row { fence: row.fence, ..result.row } == row),
        );
        // The first of them is `row` itself.
        for result in &fenced[1..] {
            lines.push(self.line_of(result, Condition::Fenced(result.row.fence))?);
        }
        let mut proof = None;
        if let Some(before) = self.before(row) {
            let after = self.after(&before, row);
            lines.extend(self.neighbours([&before, &after], seeds)?);
            let designs = [&before, &after].map(|side| self.design(side));
            if designs[0].settings() != designs[1].settings() || before.row.lock != row.lock {
                lines.extend(self.headlines(&designs, after.has_crash(), seeds)?);
            }
            proof = fenced.iter().find_map(|result| self.proof(&designs, result, &lines));
        }
        lines.extend(others);
        let title = self.original.title().to_string();
        Ok(Comparison { title, lines, fault_settings: self.fault_settings(row.lock), unconcerned, proof })
    }

    /// Returns `true` if an override applies to a lock.
    fn concerns(&self, lock: &'static LockInfo) -> bool {
        let row = self
            .results
            .rows
            .iter()
            .map(|result| result.row)
            .find(|row| row.lock == lock)
            .expect("it has a row");
        self.scenario.overrides.iter().any(|given| match given.known() {
            None => !self.fault_settings(lock).is_empty(),
            Some(_) if given.name == DEPLOYMENT => {
                self.before(row).is_none_or(|before| before.row.lock != lock)
            }
            Some(_) => {
                refusal(self.scenario, row, given).is_none()
                    && self.scenario.why_ignored(lock, &given.name).is_none()
            }
        })
    }

    /// Returns the overrides to which a lock's faults refer, and those that schedule an event.
    fn fault_settings(&self, lock: &'static LockInfo) -> Vec<String> {
        let mut referenced = Vec::new();
        for fault in self.scenario.faults_of(lock) {
            fault.map(|number| referenced.extend(number.parameter.clone()));
        }
        let of_fault = |given: &&Parameter| referenced.contains(&given.name) || is_event(lock, given);
        self.scenario
            .overrides
            .iter()
            .filter(of_fault)
            .map(|given| self.scenario.parameters.flag(&given.name))
            .collect()
    }

    /// Returns the row from which the overrides have made `row`, or `None` if it cannot run without them.
    fn before(&self, row: Row) -> Option<Side> {
        let old =
            self.old_rows.iter().find(|old| Row { lock: self.scenario.placed(old.lock), ..**old } == row)?;
        Some(Side { scenario: self.original.clone(), row: *old })
    }

    /// Returns `true` if `deployment` has moved a lock to one for which the file has other faults.
    fn is_swapped(&self, old: Row, new: Row) -> bool {
        self.scenario.faults_of(old.lock) != self.scenario.faults_of(new.lock)
    }

    /// Returns `row` with the overrides, under the faults and the load that it had `before`.
    fn after(&self, before: &Side, row: Row) -> Side {
        if !self.is_swapped(before.row, row) {
            return Side { scenario: self.scenario.clone(), row };
        }
        let old = self
            .scenario
            .parameters_of(before.row.lock)
            .iter()
            .filter(|given| given.origin != Origin::Default);
        let values = Vec::from_iter(old.map(|given| (given.name.as_str(), given.span)));
        let faults = self.scenario.faults_of(before.row.lock);
        Side { scenario: self.scenario.rescaled(row.lock, &values, faults, |span| span), row }
    }

    fn run(&self, side: &Side, seeds: u64) -> Result<RowResult, RunError> {
        let selection = Selection { rows: vec![(side.row, seeds)], first_seed: self.results.first_seed };
        Ok(run_scenario(&side.scenario, &selection, self.options, self.tick)?.rows.remove(0))
    }

    /// Returns the line of a result that has already run, paired with that of the same fault without the overrides.
    fn line_of(&self, after: &RowResult, condition: Condition) -> Result<Line, RunError> {
        let before = self.before(after.row).filter(|before| !self.is_swapped(before.row, after.row));
        let before = before.map(|side| self.run(&side, after.seeds)).transpose()?;
        Ok(Line { condition, before, after: Some(after.clone()) })
    }

    /// Runs both sides of a line, first without the overrides and then with them.
    fn line(&self, condition: Condition, sides: [Option<&Side>; 2], seeds: u64) -> Result<Line, RunError> {
        let [before, after] = sides.map(|side| side.map(|side| self.run(side, seeds)).transpose());
        Ok(Line { condition, before: before?, after: after? })
    }

    /// Runs the faults that differ slightly from the scenario's own.
    fn neighbours(&self, sides: [&Side; 2], seeds: u64) -> Result<Vec<Line>, RunError> {
        let ([before, after], mut lines) = (sides, Vec::new());
        if self.is_swapped(before.row, after.row) {
            let description = self.original.injects(before.row.lock);
            lines.push(self.line(Condition::Earlier(description), sides.map(Some), seeds)?);
        }
        let run = |condition: Condition| match sides.map(|side| side.under(&condition)) {
            [Some(before), Some(after)] => {
                self.line(condition, [Some(&before), Some(&after)], seeds).map(Some)
            }
            _ => Ok(None),
        };
        for condition in neighbours::conditions(sides) {
            lines.extend(run(condition)?);
        }
        // A fault can also be too large, as if a client's timeout then ends the job. So the first size that fails is
        // kept.
        let mut larger = None;
        for condition in neighbours::larger(sides) {
            let Some(line) = run(condition)? else { continue };
            let [_, failing_after] = line.runs(Anomaly::WrongData);
            let has_failed = failing_after > Some(0);
            if has_failed || larger.is_none() {
                larger = Some(line);
            }
            if has_failed {
                break;
            }
        }
        lines.extend(larger);
        Ok(lines)
    }

    /// Returns a side as a design: its lock's settings, and the value of each overridden parameter of the load.
    fn design(&self, Side { scenario, row }: &Side) -> Design {
        let mut design = Design::new(&Design::defaults(), *row).expect("the defaults override nothing");
        let parameters = scenario.parameters_of(row.lock);
        let is_kept = |given: &&Parameter| {
            let is_overridden = self.scenario.overridden().any(|name| *name == given.name);
            given.origin != Origin::Default
                && given.name != DEPLOYMENT
                && given.known().is_some_and(|known| known.is_of_design() || is_overridden)
                && !is_event(row.lock, given)
                && refusal(scenario, *row, given).is_none()
        };
        for given in parameters.iter().filter(is_kept) {
            design.scenario.set_to(&given.name, given.span).expect("a scenario has accepted the value");
        }
        design
    }

    /// Runs the headline faults, except the scenario's own. `has_crash` says whether a restart is among the neighbours.
    fn headlines(&self, designs: &[Design; 2], has_crash: bool, seeds: u64) -> Result<Vec<Line>, RunError> {
        let probes = designs.each_ref().map(|design| {
            let probe = Probe::new(design, self.options.stop).ok()?;
            let takeover = probe.outage(&PAUSE).ok()?;
            Some((design, takeover, probe))
        });
        let is_own =
            |test: &Test| builtin::find(test.name()).is_some_and(|own| own.source == self.scenario.source);
        let mut lines = Vec::new();
        for test in Test::FAULTS.into_iter().filter(|test| !is_own(test)) {
            let [before, after] = probes.each_ref().map(|probed| {
                let (design, takeover, probe) = probed.as_ref()?;
                let fitted = scaled(test, design, probe, *takeover).ok()?;
                // Without a replica, a restart stands in for the failover.
                let is_restart = fitted.lacks_replica;
                let killed = if is_restart { with_kills(&fitted, design).ok()? } else { None };
                let side = Side { scenario: killed.unwrap_or(fitted).scenario, row: design.row() };
                Some(Headline { side, is_restart })
            });
            let is_restart = after.as_ref().is_some_and(|after| after.is_restart);
            // A restart and a failover are different faults.
            let before = before.filter(|before| before.is_restart == is_restart);
            let sides = [&before, &after].map(|headline| headline.as_ref().map(|headline| &headline.side));
            match is_restart {
                true if has_crash => {}
                true => lines.push(self.line(Condition::Restart, sides, seeds)?),
                false => lines.push(self.line(Condition::Headline(test), sides, seeds)?),
            }
        }
        Ok(lines)
    }

    /// Returns the proof for the fence of `result`, if that is the first line's or the overrides have made it possible.
    fn proof(
        &self,
        designs: &[Design; 2],
        result: &RowResult,
        lines: &[Line],
    ) -> Option<(FenceMode, Theorem)> {
        let fence = result.row.fence;
        let changed_runs = || lines.iter().filter_map(|line| line.after.as_ref());
        let corrupts_data =
            changed_runs().any(|run| run.row.fence == fence && Anomaly::WrongData.runs(run) > Some(0));
        let has_bad_tokens = changed_runs().any(|run| run.contract.tokens == Guarantee::Broken);
        let [before, after] =
            designs.each_ref().map(|design| Design { row: Row { fence, ..design.row }, ..design.clone() });
        let is_first = lines[0].after.as_ref().is_some_and(|own| own.row.fence == fence);
        let is_news = is_first || Proof::of(&before, false, false).theorem().is_none();
        // The model has no faulty disk, old backup or flush.
        let is_covered = !ServerFaults::of(&self.scenario.run_config(result.row, 0)).can_be_wiped;
        let theorem = Proof::of(&after, corrupts_data, has_bad_tokens).theorem()?.clone();
        (is_news && is_covered).then_some((fence, theorem))
    }
}

/// Returns `true` if a setting schedules an event, which is a fault.
fn is_event(lock: &'static LockInfo, given: &Parameter) -> bool {
    advice::of(lock).any(|advice| advice.controls_event(&given.name))
}
