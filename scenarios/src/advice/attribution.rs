//! Finds the causes of a failure by experiment. A cause is something whose removal stops the failure.
//!
//! Faults are removed from the drawn schedule, because removing one from the scenario would redraw the
//! others.
//!
//! A run can have several independent failures. An experiment therefore has only the faults that began before
//! the finding, and counts only the findings that come about in the same way.
//!
//! For a lost debit in a run with a pause and a slow link:
//!
//! ```text
//! no fault        0 of 8 seeds fail, so one failing seed counts as a reproduction
//! the pause       a seed fails      -> the pause is a cause
//! the slow link   no seed fails     -> the slow link is harmless
//! ```
//!
//! Each setting that is not at its default is then reset, and is named if the failure stops. `remedy` and the
//! reports use the resulting [`Attribution`].

use std::collections::BTreeMap;
use std::time::Duration;

use fencepost_checker::Finding;
use fencepost_checker::finding::{Blame, Party};
use fencepost_checker::history::{Event, Nemesis};
use fencepost_input::quantity::SECOND;
use fencepost_models::harness::config::{Reseed, RunConfig};

use crate::definition::parameters::{DEPLOYMENT, Origin, Parameter};
use crate::definition::scenario::{Row, Scenario};
use crate::execution::rerun::{Rerun, SEEDS, reseeded};
use crate::verdict::Case;
use crate::verdict::attribution::{Attribution, NeededSetting};
use crate::verdict::symptom::Symptom;
use crate::verdict::trial::Baseline;

/// The number of failing seeds from which a failure counts as common: half of an experiment.
const COMMON: u64 = SEEDS / 2;
/// The failing seeds that a fault must add, if some fail without any fault. It is a margin against the chance
/// failures that a shifted timing brings.
const EXCESS: u64 = 3;
/// The most groups of faults that are sought. Each costs another minimisation.
const GROUPS_MAX: usize = 3;
/// The limit on the work of all experiments, in history entries. It gives a long run fewer repetitions.
const BUDGET: u64 = 4_000_000;
/// The limit on the number of runs in all experiments, however short they are.
const RUNS_MAX: u64 = 600;
/// The work of an idle server in one second, in history entries. Heartbeats take time to simulate, but leave
/// no entries.
const HEARTBEATS: u64 = 10;

/// The parameters that only size a run, or choose its servers. They are never named as a cause, because less
/// work makes any failure rarer.
const LOAD: [&str; 7] = ["clients", "jobs", "limit", "amount", "balance", "idling", DEPLOYMENT];

/// Some of a schedule's faults, by their ascending positions.
type Subset = Vec<usize>;

/// The result of one experiment.
struct Tally {
    /// The number of seeds that showed the symptom.
    failures: u64,
    /// The parties that are blamed for any finding.
    parties: Vec<Party>,
    /// Whether all faults fired in some run.
    has_fired: bool,
}

/// The experiments on one run. Each method returns `None` once the budget is used up.
struct Experiments<'a> {
    /// The original run, whose schedule the subsets refer to.
    run: Baseline<'a>,
    symptom: Symptom,
    /// The number of failing seeds that count as a reproduction.
    threshold: u64,
    runs_left: u64,
    /// The result of [`reproduces`](Self::reproduces) for each subset that has been tried.
    reproductions: BTreeMap<Subset, bool>,
}

impl Experiments<'_> {
    /// Runs `base` with some of the faults, until `enough` seeds have failed.
    fn tally(&mut self, base: &RunConfig, subset: &[usize], enough: u64) -> Option<Tally> {
        let faults: Vec<_> = subset.iter().map(|index| self.run.config.faults[*index].clone()).collect();
        let mut tally = Tally { failures: 0, parties: Vec::new(), has_fired: false };
        for config in reseeded(&RunConfig { faults, ..base.clone() }).take(SEEDS as usize) {
            if tally.failures == enough {
                break;
            }
            self.runs_left = self.runs_left.checked_sub(1)?;
            let run = Rerun::of(config)?;
            tally.failures += u64::from(self.symptom.shows_in(&run));
            tally.parties.extend(run.result.analysis.findings.iter().map(|finding| finding.blame.party()));
            tally.has_fired |= !run.result.fired.contains(&false);
        }
        Some(tally)
    }

    /// Returns `true` if these faults alone make enough seeds fail.
    fn reproduces(&mut self, subset: &[usize]) -> Option<bool> {
        if let Some(known) = self.reproductions.get(subset) {
            return Some(*known);
        }
        let reproduces = self.tally(self.run.config, subset, self.threshold)?.failures == self.threshold;
        self.reproductions.insert(subset.to_vec(), reproduces);
        Some(reproduces)
    }

    /// Removes faults for as long as the failure recurs, as delta debugging does. It starts with half of them
    /// at once, because a schedule can be long, and ends when no single fault can be removed.
    fn minimise(&mut self, mut subset: Subset) -> Option<Subset> {
        let mut chunk = subset.len().div_ceil(2);
        loop {
            let (length, mut end) = (subset.len(), subset.len());
            while end > 0 {
                let start = end.saturating_sub(chunk);
                let rest = [&subset[..start], &subset[end..]].concat();
                if self.reproduces(&rest)? {
                    subset = rest;
                }
                end = start;
            }
            if chunk == 1 && subset.len() == length {
                return Some(subset);
            }
            chunk = chunk.div_ceil(2);
        }
    }

    /// Returns minimal groups of faults that each reproduce the failure.
    ///
    /// Any further group lacks a fault of each one that is known. After finding a group, the search therefore
    /// goes on without each of its faults in turn.
    fn groups(&mut self, all: &[usize]) -> Option<Vec<Subset>> {
        let mut groups: Vec<Subset> = Vec::new();
        let mut pending = vec![all.to_vec()];
        while let Some(subset) = pending.pop().filter(|_| groups.len() < GROUPS_MAX) {
            let known = groups.iter().find(|group| group.iter().all(|fault| subset.contains(fault)));
            let group = match known.cloned() {
                Some(group) => group,
                None if self.reproduces(&subset)? => {
                    groups.push(self.minimise(subset.clone())?);
                    groups.last()?.clone()
                }
                None => continue,
            };
            for omitted in &group {
                pending.push(subset.iter().copied().filter(|fault| fault != omitted).collect());
            }
        }
        groups.sort();
        Some(groups)
    }

    /// Resets one setting after another to its default, and returns those without which `faults` no longer
    /// reproduce the failure. A setting that proves harmless stays reset for the later experiments.
    fn settings(&mut self, faults: &[usize]) -> Option<Vec<NeededSetting>> {
        let Baseline { scenario, config, .. } = self.run;
        let row = Row { lock: config.lock, fence: config.fence, workload: config.workload };
        let is_candidate = |given: &&Parameter| {
            given.origin != Origin::Default && given.known().is_some() && !LOAD.contains(&&*given.name)
        };
        let (mut current, mut needed): (Scenario, _) = (scenario.clone(), Vec::new());
        for given in scenario.parameters_of(row.lock).iter().filter(is_candidate) {
            let reset = current.with_default(&given.name);
            let default = reset.parameters_of(row.lock).get(&given.name)?.clone();
            if default.span == given.span || reset.conflict(row).is_some() {
                continue;
            }
            let RunConfig { reseed, make_fence, .. } = *config;
            let base = RunConfig { reseed, make_fence, ..reset.run_config(row, config.seed) };
            match self.tally(&base, faults, self.threshold)? {
                Tally { failures, .. } if failures == self.threshold => current = reset,
                // A setting that only lets a run last until its faults is no cause.
                Tally { has_fired: false, .. } => {}
                _ => needed.push(NeededSetting { given: given.clone(), default: default.written }),
            }
        }
        Some(needed)
    }
}

impl Attribution {
    /// Finds the causes of `finding`, or of the lack of progress if there is none. Returns `None` if nothing
    /// went wrong, or if the run cannot be repeated often enough.
    pub fn of(case: &Case<'_>, finding: Option<&Finding>) -> Option<Attribution> {
        let run = case.run?;
        // The budget must allow for two whole experiments: one without faults, and one with them.
        let servers = case.header.nodes.len().saturating_sub(case.header.workers.len()) as u64;
        let seconds = case.analysis.end_ns / SECOND.unsigned_abs();
        let run_cost = case.entries.len() as u64 + seconds * servers * HEARTBEATS;
        let runs_left = Some((BUDGET / run_cost.max(1)).min(RUNS_MAX)).filter(|runs| *runs >= 2 * SEEDS)?;
        let symptom = Symptom::of(case, finding)?;
        // The empty schedule is the control, so it never counts as a reproduction.
        let reproductions = BTreeMap::from([(Vec::new(), false)]);
        let mut experiments = Experiments { run, symptom, threshold: 1, runs_left, reproductions };

        // Step 1: run the seeds without any fault.
        let at_rest = experiments.tally(run.config, &[], SEEDS)?;
        let failures_at_rest = at_rest.failures;
        if failures_at_rest > 0 {
            experiments.threshold = failures_at_rest + EXCESS;
        }

        // Step 2: find the groups of faults that add to those failures.
        let all: Subset = (0..run.config.faults.len()).collect();
        let earlier = finding.map_or(Some(all.clone()), |finding| faults_before(run, finding))?;
        // Among so few seeds, chance alone can add `EXCESS` failures to a common one.
        let groups = if failures_at_rest < COMMON { experiments.groups(&earlier)? } else { Vec::new() };
        if groups.is_empty() {
            // The failure needs no fault, so one failing seed reproduces it. If none failed without a fault
            // either, the scenario does not describe this run.
            experiments.threshold = (failures_at_rest > 0).then_some(1)?;
        }

        // Step 3: find the settings that the first group needs. A rare failure can vanish by chance when a
        // setting is reset, so it is not examined.
        let first = groups.first().cloned().unwrap_or_default();
        let Tally { failures, parties, .. } = match first.is_empty() {
            true => at_rest,
            false => experiments.tally(run.config, &first, COMMON)?,
        };
        let is_rare = failures < COMMON;
        let settings = if is_rare { Vec::new() } else { experiments.settings(&first).unwrap_or_default() };

        // A fault may still explain this run if the others fail without one only now and then.
        let is_harmless = |index: &usize| {
            groups.iter().all(|group| !group.contains(index))
                && !(groups.is_empty() && is_rare && earlier.contains(index))
        };
        let harmless: Subset = all.into_iter().filter(is_harmless).collect();
        let faults = |subset: &[usize]| -> Vec<_> {
            subset.iter().map(|index| run.config.faults[*index].clone()).collect()
        };
        let fired: Subset = harmless.iter().copied().filter(|index| run.result.fired[*index]).collect();
        Some(Attribution {
            causes: groups.iter().map(|group| faults(group)).collect(),
            harmless: faults(&fired),
            settings,
            seeds: SEEDS,
            failures_at_rest,
            is_rare,
            cleared: if harmless.is_empty() { Vec::new() } else { effects(case, &harmless) },
            reblamed: finding.filter(|_| !fired.is_empty()).and_then(|finding| reblamed(finding, &parties)),
        })
    }
}

/// Returns the faults that began before a finding. No fault begins after a run is reseeded, so these are the
/// faults that fire in a run that is reseeded just after the finding.
fn faults_before(run: Baseline<'_>, finding: &Finding) -> Option<Subset> {
    let at = Duration::from_nanos(finding.time_ns + 1);
    let reseed = run.config.reseed.filter(|reseed| reseed.at < at).or(Some(Reseed { at, seed: 1 }));
    let result = Rerun::of(RunConfig { reseed, ..run.config.clone() })?.result;
    Some((0..run.config.faults.len()).filter(|position| result.fired[*position]).collect())
}

/// Moves the blame of a finding to a party that is still blamed without the harmless faults. `parties` are
/// those. Returns `None` if the finding's own party is among them, or none of its other blames is.
fn reblamed(finding: &Finding, parties: &[Party]) -> Option<Finding> {
    let recurs = |blame: Blame| parties.contains(&blame.party());
    let position =
        finding.also.iter().position(|(_, blame)| recurs(*blame)).filter(|_| !recurs(finding.blame))?;
    let mut finding = finding.clone();
    let (_, blame) = finding.also.remove(position);
    finding.blame = blame;
    Some(finding)
}

/// Returns the indices of the entries that these faults have caused, in ascending order.
fn effects(case: &Case<'_>, faults: &[usize]) -> Vec<u64> {
    let direct = case.notes().effects.into_iter().filter(|(_, fault)| faults.contains(fault));
    let mut effects: Vec<_> = direct.map(|(entry, _)| entry).collect();
    // A process exits some time after its SIGTERM, and that exit is an effect of the same fault.
    let mut stopping = Vec::new();
    for entry in case.entries {
        match entry.event {
            Event::Nemesis(Nemesis::Terminate { node }) if effects.contains(&entry.index) => {
                stopping.push(node)
            }
            Event::Nemesis(Nemesis::Exit { node }) if stopping.contains(&node) => {
                stopping.retain(|other| *other != node);
                effects.push(entry.index);
            }
            _ => {}
        }
    }
    effects.sort_unstable();
    effects
}
