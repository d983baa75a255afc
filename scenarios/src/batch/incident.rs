//! Diagnoses an incident from its symptom: simulates each possible cause on the team's design, keeps those that show the
//! symptom with the same timing, and tests a fix for each.

use fencepost_checker::finding::FindingKind;
use fencepost_models::harness::config::RunConfig;
use fencepost_models::harness::run::RunOutput;
use rayon::ThreadPool;

use super::hunt::search::in_order;
use super::review::{Design, ReviewError};
use crate::advice::incident::candidates;
use crate::advice::remedy::worthwhile_ns;
use crate::definition::incident::{Incident, Suspect, Symptom};
use crate::definition::scenario::{Row, Scenario};
use crate::execution::exit::Exit;
use crate::execution::row::SeedResult;
use crate::execution::runner::{Options, RunError};
use crate::experiment::suspect::{Form, Stage};
use crate::file::change::Change;
use crate::syntax::quantity::nanos;
use crate::verdict::attribution::NeededSetting;
use crate::verdict::incident::{Leeway, Misfit, Sighting, ordinary_wait_ns};
use crate::verdict::trial::Baseline;
use crate::verdict::{Case, Cause};

/// The runs of each form of a cause, of its control and of each change.
const SEEDS: u64 = 6;
/// An outage hardly depends on the seed, and its runs are long.
const OUTAGE_SEEDS: u64 = 2;

/// The causes that can and cannot explain an incident.
#[derive(Clone, Debug)]
pub struct Diagnosis {
    /// The design, with the workload that was simulated.
    pub design: Design,
    /// What the team saw.
    pub incident: Incident,
    /// The lease that the service grants, in nanoseconds. Zero if the lock has none.
    pub lease_ns: u64,
    /// The causes that reproduce the incident, the most ordinary first.
    pub explanations: Vec<Explanation>,
    /// The causes that show the symptom only with another timing.
    pub ruled_out: Vec<(Suspect, Misfit)>,
    /// The causes that were simulated, and did not show the symptom.
    pub harmless: Vec<Suspect>,
    /// The causes whose effect is unknown, because the incident recurs without them.
    pub masked: Vec<Suspect>,
    /// The causes that could not be simulated to the end, or whose fault never fired.
    pub untested: Vec<Suspect>,
    /// The number of runs of each experiment.
    pub seeds: u64,
    /// Whether the diagnosis was stopped before it had tried every cause.
    pub is_interrupted: bool,
}

/// A cause that reproduces an incident.
#[derive(Clone, Debug)]
pub struct Explanation {
    /// The cause that was staged.
    pub suspect: Suspect,
    /// The timing of the run that is most like the incident.
    pub sighting: Sighting,
    /// The scenario of that run.
    pub scenario: Scenario,
    /// Its lock, fence and workload.
    pub row: Row,
    /// Its seed.
    pub seed: u64,
    /// The number of runs that reproduce the incident.
    pub runs: u64,
    /// The diagnosis of that run, if there is one.
    pub mechanism: Option<Cause>,
    /// The team's settings that a failure without any fault needs.
    pub settings: Vec<NeededSetting>,
    /// The changes that help although the cause remains, the most effective first.
    pub fixes: Vec<Fix>,
}

/// A change that was tested on every run of a cause.
#[derive(Clone, Debug)]
pub struct Fix {
    /// The change.
    pub change: Change,
    /// What it achieves.
    pub effect: Effect,
}

impl Fix {
    /// Returns `true` if this fix adds changes to `smaller`, and achieves little or nothing more.
    fn pads(&self, smaller: &Fix) -> bool {
        self.change.extends(&smaller.change)
            && match smaller.effect {
                Effect::Shortens(ns) => self.effect >= Effect::Shortens(worthwhile_ns(ns)),
                effect => self.effect >= effect,
            }
    }
}

/// What a change achieves.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Effect {
    /// The symptom is gone.
    Prevents,
    /// The outage ends after at most this many nanoseconds.
    Shortens(u64),
    /// The symptom remains, but the data stays correct.
    Protects,
}

/// What one run shows.
struct Observation {
    sightings: Vec<Sighting>,
    is_damaged: bool,
    /// Whether every fault fired, and a client obtained the lock.
    is_tested: bool,
    has_finished_job: bool,
}

/// The runs of one scenario, by seed.
type Runs = Vec<Observation>;

struct Investigator {
    stage: Stage,
    leeway: Leeway,
    pool: ThreadPool,
    seeds: u64,
}

impl Diagnosis {
    /// Diagnoses an incident. `progress` receives each cause before it is tested. An interruption keeps the results so far.
    ///
    /// # Errors
    /// [`ReviewError`].
    pub fn run(
        design: &Design,
        incident: Incident,
        options: &Options,
        progress: &dyn Fn(Suspect),
    ) -> Result<Diagnosis, ReviewError> {
        let investigator = Investigator::new(design, incident, options)?;
        let mut diagnosis = Diagnosis {
            design: investigator.stage.design.clone(),
            incident,
            lease_ns: nanos(investigator.stage.probe.lease).unsigned_abs(),
            explanations: Vec::new(),
            ruled_out: Vec::new(),
            harmless: Vec::new(),
            masked: Vec::new(),
            untested: Vec::new(),
            seeds: investigator.seeds,
            is_interrupted: false,
        };
        for suspect in incident.suspects() {
            progress(suspect);
            match investigator.examine(suspect, &mut diagnosis) {
                Err(ReviewError::Interrupted) => diagnosis.is_interrupted = true,
                result => result?,
            }
            if diagnosis.is_interrupted {
                break;
            }
        }
        // A clock that is off by less than a lease makes a node late, although it cannot end that lease.
        if diagnosis.explanations.iter().any(|it| it.suspect == Suspect::LateNode) {
            diagnosis.ruled_out.retain(|it| it.0 != Suspect::ClientClock);
            diagnosis.harmless.retain(|it| *it != Suspect::ClientClock);
        }
        let expiry_ns = investigator.leeway.expiry_ns;
        let work_ns = design.sets("work").then(|| design.parameters().work().high.unsigned_abs());
        diagnosis
            .explanations
            .sort_by_key(|it| it.sighting.precedence(it.suspect, &incident, expiry_ns, work_ns));
        Ok(diagnosis)
    }

    /// Returns the exit status. It is never a pass: either a failure was reproduced, or the incident is unexplained.
    pub fn exit(&self) -> Exit {
        match self.incident.symptom {
            _ if self.is_interrupted => Exit::Interrupted,
            _ if self.explanations.is_empty() => Exit::Inconclusive,
            symptom if symptom.is_outage() => Exit::Liveness,
            _ => Exit::Safety,
        }
    }
}

impl Investigator {
    fn new(design: &Design, incident: Incident, options: &Options) -> Result<Investigator, ReviewError> {
        let seeds = if incident.symptom.is_outage() { OUTAGE_SEEDS } else { SEEDS };
        let pool = options.pool(seeds).map_err(RunError::from)?;
        let stage = Stage::new(design, incident, options.stop)?;
        Ok(Investigator { leeway: stage.leeway(), stage, pool, seeds })
    }

    /// Tests one cause, and files it under its result.
    fn examine(&self, suspect: Suspect, diagnosis: &mut Diagnosis) -> Result<(), ReviewError> {
        let forms = self.stage.forms(suspect);
        let (mut misfits, mut is_tested, mut is_masked) = (Vec::new(), false, false);
        let mut best: Option<(&Form, Runs, Sighting, u64)> = None;
        for form in &forms {
            let mut runs = self.run(&form.scenario, form.row)?;
            let is_own = |it: &Sighting| {
                it.to_ns.zip(form.incidental_ns).is_none_or(|(ns, incidental)| ns > incidental)
            };
            runs.iter_mut().for_each(|it| it.sightings.retain(is_own));
            is_tested |= runs.iter().any(|it| it.is_tested);
            misfits
                .extend(runs.iter().flat_map(|it| &it.sightings).filter_map(|it| self.misfit(suspect, *it)));
            let Some((sighting, seed)) = self.likest(suspect, &runs) else { continue };
            if best.as_ref().is_some_and(|it| rank(it.2) <= rank(sighting)) {
                continue;
            }
            let control = form.control.as_ref().map(|it| self.run(it, form.control_row)).transpose()?;
            match control.and_then(|it| self.likest(suspect, &it)) {
                // An outage that the cause makes much longer is still its doing.
                Some((own, _)) if !self.is_much_longer(sighting, own) => is_masked = true,
                _ => best = Some((form, runs, sighting, seed)),
            }
            // Forms with an incidental outage only try to provoke the cause. Others can make its outage longer.
            if best.is_some() && (!self.stage.incident.symptom.is_outage() || form.incidental_ns.is_some()) {
                break;
            }
        }
        match (best, nearest(&misfits)) {
            (Some((form, runs, sighting, seed)), _) => {
                diagnosis.explanations.push(self.explain(suspect, form, &runs, (sighting, seed))?);
            }
            _ if is_masked => diagnosis.masked.push(suspect),
            (_, Some(misfit)) => diagnosis.ruled_out.push((suspect, misfit)),
            _ if is_tested => diagnosis.harmless.push(suspect),
            _ => diagnosis.untested.extend((!forms.is_empty()).then_some(suspect)),
        }
        Ok(())
    }

    fn explain(
        &self,
        suspect: Suspect,
        form: &Form,
        runs: &Runs,
        (sighting, seed): (Sighting, u64),
    ) -> Result<Explanation, ReviewError> {
        let (design, scenario) = (&self.stage.design, &form.scenario);
        let config = scenario.run_config(form.row, seed);
        let (result, output) = self.stage.probe.run(&config)?;
        let case = Case::simulated(Baseline::new(scenario, &config, &result), &output);
        let is_relevant = |kind| match self.stage.incident.symptom {
            Symptom::TwoHolders => kind == FindingKind::Overlap,
            symptom => !symptom.is_outage(),
        };
        let finding = case.finding(None).map(|it| it.1).filter(|it| is_relevant(it.kind));
        let finding = finding.or(case.analysis.findings.iter().find(|it| is_relevant(it.kind)));
        let proposal = candidates(&case, finding, suspect, self.stage.incident.symptom, design);
        let mut fixes = Vec::new();
        for change in proposal.changes {
            let changed = change.apply(scenario, form.row).filter(|(it, row)| it.conflict(*row).is_none());
            let Some((changed, row)) = changed else { continue };
            let effect = self.effect(runs, &self.run(&changed, row)?, sighting).map(|it| match it {
                Effect::Prevents if self.stage.hides_brief_outages(&config) => {
                    Effect::Shortens(ordinary_wait_ns(&config))
                }
                effect => effect,
            });
            // Only the storage sees the order of writes. A client's check can pass these runs, and still come too early.
            let effect = effect.filter(|it| *it != Effect::Protects || matches!(change, Change::Fence(_)));
            fixes.extend(effect.map(|effect| Fix { change, effect }));
        }
        let all = fixes.clone();
        fixes.retain(|fix| !all.iter().any(|other| fix.pads(other)));
        fixes.sort_by_key(|it| (it.effect, it.change.size()));
        let fits = |it: &&Observation| it.sightings.iter().any(|it| self.misfit(suspect, *it).is_none());
        Ok(Explanation {
            suspect,
            sighting,
            scenario: scenario.clone(),
            row: form.row,
            seed,
            runs: runs.iter().filter(fits).count() as u64,
            mechanism: proposal.mechanism,
            settings: proposal.settings,
            fixes,
        })
    }

    /// Compares the runs with a change to those without it. One that keeps a fault from firing, or the work from
    /// finishing, achieves nothing.
    fn effect(&self, before: &Runs, after: &Runs, sighting: Sighting) -> Option<Effect> {
        if before
            .iter()
            .zip(after)
            .any(|(before, after)| before.is_tested && !(after.is_tested && after.has_finished_job))
        {
            return None;
        }
        let is_damaged = |runs: &Runs| runs.iter().any(|it| it.is_damaged);
        match after.iter().flat_map(|it| &it.sightings).copied().min_by_key(|it| rank(*it)) {
            _ if is_damaged(after) && !is_damaged(before) => None,
            None => after.iter().any(|it| it.is_tested).then_some(Effect::Prevents),
            Some(worst) if self.is_much_longer(sighting, worst) => worst.to_ns.map(Effect::Shortens),
            Some(_) => (is_damaged(before) && !is_damaged(after)).then_some(Effect::Protects),
        }
    }

    fn is_much_longer(&self, one: Sighting, other: Sighting) -> bool {
        self.stage.incident.symptom.is_outage()
            && other.to_ns.is_some_and(|ns| one.to_ns.is_none_or(|long| long / 2 > ns))
    }

    fn misfit(&self, suspect: Suspect, sighting: Sighting) -> Option<Misfit> {
        sighting.misfit(suspect, &self.stage.incident, self.leeway)
    }

    /// Returns the sighting that fits the incident best, with its seed.
    fn likest(&self, suspect: Suspect, runs: &Runs) -> Option<(Sighting, u64)> {
        let all =
            runs.iter().zip(0..).flat_map(|(run, seed)| run.sightings.iter().map(move |it| (*it, seed)));
        all.filter(|it| self.misfit(suspect, it.0).is_none()).min_by_key(|it| rank(it.0))
    }

    fn run(&self, scenario: &Scenario, row: Row) -> Result<Runs, ReviewError> {
        let observe = |seed: &u64| {
            let config = scenario.run_config(row, *seed);
            Some(self.stage.probe.run(&config).map(|run| self.observe(scenario, &config, &run)))
        };
        Ok(in_order(&self.pool, &Vec::from_iter(0..self.seeds), observe)
            .into_iter()
            .collect::<Result<_, _>>()?)
    }

    fn observe(
        &self,
        scenario: &Scenario,
        config: &RunConfig,
        (result, output): &(SeedResult, RunOutput),
    ) -> Observation {
        let (case, counts) =
            (Case::simulated(Baseline::new(scenario, config, result), output), &result.analysis.counts);
        let has_fired = !output.struck.contains(&false);
        Observation {
            sightings: if has_fired {
                Sighting::all(self.stage.incident.symptom, &case, config, self.stage.design.sets("work"))
            } else {
                Vec::new()
            },
            is_damaged: counts.lost_debits + counts.destroyed_updates + counts.double_debits > 0,
            is_tested: has_fired && !result.analysis.acquire_ns.is_empty(),
            has_finished_job: counts.jobs_finished > 0,
        }
    }
}

/// Orders sightings from the most severe: the earliest second holder, or the longest outage.
fn rank(sighting: Sighting) -> (u64, u64) {
    (sighting.from_ns, sighting.to_ns.map_or(0, |ns| u64::MAX - ns))
}

/// Returns the misfit that comes closest to the incident.
fn nearest(misfits: &[Misfit]) -> Option<Misfit> {
    let longest = misfits.iter().filter(|it| matches!(it, Misfit::EndsSooner(_))).max();
    longest.or(misfits.iter().min()).copied()
}

/// Returns the wait for the lock after a deployment has stopped its holder. It is `None` if that was not tested, and
/// `Some(None)` if the lock passed on at once.
pub(super) fn deployment_outage(
    design: &Design,
    options: &Options,
) -> Result<Option<Option<Sighting>>, ReviewError> {
    let investigator = Investigator::new(design, Incident::of(Symptom::Stuck), options)?;
    let form = investigator.stage.forms(Suspect::Deployment).pop().filter(|_| design.has_lock());
    let runs = form.map(|form| investigator.run(&form.scenario, form.row)).transpose()?;
    let runs = runs.filter(|runs| runs.iter().any(|run| run.is_tested || !run.sightings.is_empty()));
    Ok(runs.map(|runs| runs.into_iter().flat_map(|run| run.sightings).min_by_key(|sighting| rank(*sighting))))
}
