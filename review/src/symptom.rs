//! Diagnoses an incident from its symptom: simulates each possible cause on the team's design, finds those that show
//! the symptom with the same timing, and tests a fix for each. The others stay in view unless the lease excludes them.
//!
//! A cause is staged in one or more *forms*, each a scenario. A *sighting* is an occurrence of the symptom in a run,
//! with its timing. A form can have a *control*, which lacks the cause: if that shows the symptom too, the cause is
//! masked.

pub mod report;
pub mod shortlist;

use std::cmp::Reverse;

use fencepost_checker::finding::FindingKind;
use fencepost_input::quantity::nanos;
use fencepost_models::harness::config::RunConfig;
use fencepost_models::harness::run::RunOutput;
use fencepost_reports::exit::Exit;
use fencepost_scenarios::definition::scenario::{Row, Scenario};
use fencepost_scenarios::design::Design;
use fencepost_scenarios::execution::row::SeedResult;
use fencepost_scenarios::execution::runner::{Options, RunError};
use fencepost_scenarios::failure::incident::{Incident, Symptom};
use fencepost_scenarios::failure::question::Answer;
use fencepost_scenarios::failure::reproduction::{Effect, Fix, Reproduction, candidates};
use fencepost_scenarios::failure::sighting::{Leeway, Misfit, Sighting, Timing, ordinary_wait_ns};
use fencepost_scenarios::failure::stage::{Form, Stage};
use fencepost_scenarios::failure::{Failure, deployment_during_job};
use fencepost_scenarios::file::change::Change;
use fencepost_scenarios::verdict::Case;
use fencepost_scenarios::verdict::trial::Baseline;
use rayon::ThreadPool;

use super::hunt::search::in_order;
use super::review::ReviewError;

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
    pub(crate) lease_ns: u64,
    /// The causes that the design leaves room for: the design itself, and then by their number of public reports.
    pub suspects: Vec<Suspect>,
    /// The number of runs of each experiment.
    pub seeds: u64,
    /// Whether the diagnosis was stopped before it had tried every cause.
    pub(crate) is_interrupted: bool,
}

/// A possible cause of an incident, and what its runs showed.
#[derive(Clone, Debug)]
pub struct Suspect {
    /// Its entry in the catalogue.
    pub failure: &'static Failure,
    /// The result of its runs.
    pub status: Status,
    /// The answers that it can give about the lock or about the two runs.
    pub signs: Vec<Answer>,
}

/// The result of simulating a cause. Only [`Status::RuledOut`] excludes it.
#[derive(Clone, Debug)]
pub enum Status {
    /// It showed the symptom with the incident's timing.
    Reproduced(Box<Reproduction>),
    /// It showed the symptom only with another timing.
    OtherTiming(Misfit),
    /// It showed the symptom only with another answer than the team's.
    OtherAnswer,
    /// It did not show the symptom.
    NoEffect,
    /// The incident recurs without it, so its effect is unknown.
    Masked,
    /// Its fault never fired, or no client obtained the lock.
    Untested,
    /// The simulator cannot stage it for this design.
    NotSimulated,
    /// The lease excludes it, by this bound.
    RuledOut(Misfit),
}

impl Suspect {
    /// Returns the run in which it reproduced the incident, if it did.
    pub fn run(&self) -> Option<&Reproduction> {
        if let Status::Reproduced(run) = &self.status { Some(run) } else { None }
    }

    /// Returns the failure that was diagnosed in that run.
    pub fn mechanism(&self) -> Option<&'static Failure> {
        Failure::of(self.run()?.mechanism?)
    }

    /// Returns `true` if this is the design itself, without a fault or a further mistake.
    pub fn is_design(&self) -> bool {
        self.failure.is_design()
    }
}

/// What one run shows.
struct Observation {
    sightings: Vec<Sighting>,
    /// Whether a write was lost, overwritten or doubled.
    is_damaged: bool,
    /// Whether every fault fired, and a client obtained the lock.
    is_tested: bool,
    has_finished_job: bool,
}

/// The runs of one scenario, by seed.
type Runs = Vec<Observation>;

/// The form of a cause that has reproduced the incident best.
struct Match<'a> {
    form: &'a Form,
    runs: Runs,
    /// The most severe sighting with the incident's timing, and the seed of its run.
    sighting: Sighting,
    seed: u64,
}

/// Runs the experiments of one diagnosis.
struct Investigator {
    stage: Stage,
    leeway: Leeway,
    pool: ThreadPool,
    seeds: u64,
}

impl Diagnosis {
    /// Diagnoses an incident. `progress` receives each cause before it is tested, with the share of those before it.
    /// An interruption keeps the results so far.
    ///
    /// # Errors
    /// [`ReviewError`].
    pub fn run(
        design: &Design,
        incident: Incident,
        options: &Options,
        progress: &dyn Fn(&Failure, f64),
    ) -> Result<Diagnosis, ReviewError> {
        let investigator = Investigator::new(design, incident, options)?;
        let (stage, mut suspects, mut is_interrupted) = (&investigator.stage, Vec::new(), false);
        let causes = Vec::from_iter(Failure::causes_of(incident.symptom));
        for (position, &&failure) in causes.iter().enumerate() {
            // If this is how the design fails as it is, the suspect for the design already reports it.
            let is_covered_by = |other: &Suspect| other.is_design() && other.mechanism() == Some(failure);
            if !(failure.applies)(stage) || suspects.iter().any(is_covered_by) {
                continue;
            }
            progress(failure, position as f64 / causes.len() as f64);
            match investigator.examine(failure) {
                Err(ReviewError::Interrupted) => {
                    is_interrupted = true;
                    break;
                }
                status => suspects.extend(investigator.suspect(failure, status?)),
            }
        }
        suspects.sort_by_cached_key(|suspect| {
            (!suspect.is_design(), Reverse(suspect.failure.frequency(incident.symptom)))
        });
        Ok(Diagnosis {
            design: stage.design.clone(),
            incident,
            lease_ns: nanos(stage.probe.lease).unsigned_abs(),
            suspects,
            seeds: investigator.seeds,
            is_interrupted,
        })
    }

    /// Returns the causes that reproduce the incident, each with its run.
    pub(crate) fn reproduced(&self) -> impl Iterator<Item = (&Suspect, &Reproduction)> {
        self.suspects.iter().filter_map(|suspect| Some((suspect, suspect.run()?)))
    }

    /// States that the real servers refuse the lease that the team has given, if they do.
    pub fn refusal(&self) -> Option<String> {
        let lock = self.design.row.lock;
        self.design.scenario.limited_lease(lock).filter(|_| lock.profile().rejects_other_leases)
    }

    /// Returns the exit status. It is never a pass: either a failure was reproduced, or the incident is unexplained.
    pub fn exit(&self) -> Exit {
        match self.incident.symptom {
            _ if self.is_interrupted => Exit::Interrupted,
            _ if self.reproduced().next().is_none() => Exit::Inconclusive,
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

    /// Returns a cause with the answers that it can give. Returns `None` if it cannot lead to this symptom.
    fn suspect(&self, failure: &'static Failure, status: Status) -> Option<Suspect> {
        let Stage { design, incident, .. } = &self.stage;
        // Every other cause is a way in which a sound design still fails.
        if failure.is_design() && matches!(status, Status::NoEffect) {
            return None;
        }
        let mut suspect = Suspect { failure, status, signs: Vec::new() };
        suspect.signs = failure.signs(design, incident.symptom, suspect.run());
        (!suspect.signs.is_empty() || incident.symptom == Symptom::LosesLock).then_some(suspect)
    }

    /// Simulates one cause in each of its forms.
    fn examine(&self, failure: &Failure) -> Result<Status, ReviewError> {
        let (forms, timing) = (failure.forms(&self.stage), failure.timing);
        let (mut misfits, mut is_tested, mut is_masked) = (Vec::new(), false, false);
        let mut best: Option<Match<'_>> = None;
        for form in &forms {
            // A rare form would give a rare fix, so it counts only if the ordinary one does not fit.
            if best.is_some() && form.is_mid_operation {
                break;
            }
            let mut runs = self.run(&form.scenario, form.row)?;
            // A form's faults can cause a short outage of their own, which is no sighting of the cause.
            let is_own = |sighting: &Sighting| {
                sighting.to_ns.zip(form.incidental_ns).is_none_or(|(ns, incidental)| ns > incidental)
            };
            runs.iter_mut().for_each(|run| run.sightings.retain(is_own));
            is_tested |= runs.iter().any(|run| run.is_tested);
            let sightings = runs.iter().flat_map(|run| &run.sightings);
            misfits.extend(sightings.filter_map(|sighting| self.misfit(timing, *sighting)));
            let Some((sighting, seed)) = self.best_sighting(timing, &runs) else { continue };
            if best.as_ref().is_some_and(|best| rank(best.sighting) <= rank(sighting)) {
                continue;
            }
            let control =
                form.control.as_ref().map(|control| self.run(control, form.control_row)).transpose()?;
            match control.and_then(|runs| self.best_sighting(timing, &runs)) {
                // An outage that the cause makes much longer is still its doing.
                Some((without_cause, _)) if !self.is_much_longer(sighting, without_cause) => is_masked = true,
                _ => best = Some(Match { form, runs, sighting, seed }),
            }
            // Forms with an incidental outage only try to provoke the cause. Others can make its outage longer.
            let is_final =
                !self.stage.is_outage() || form.incidental_ns.is_some() || sighting.to_ns.is_none();
            if best.is_some() && is_final {
                break;
            }
        }
        let bound = timing.bound(&self.stage.incident, self.leeway, &misfits);
        Ok(match (best, bound, nearest(&misfits)) {
            (Some(best), ..) => Status::Reproduced(Box::new(self.explain(failure, &best)?)),
            _ if is_masked => Status::Masked,
            (_, Some(bound), _) => Status::RuledOut(bound),
            (_, _, Some(misfit)) => Status::OtherTiming(misfit),
            _ if is_tested => Status::NoEffect,
            _ if forms.is_empty() => Status::NotSimulated,
            _ => Status::Untested,
        })
    }

    /// Diagnoses the run that has reproduced the incident, and tests the changes that may fix it.
    fn explain(&self, failure: &Failure, best: &Match<'_>) -> Result<Reproduction, ReviewError> {
        let Match { form, ref runs, sighting, seed } = *best;
        let (scenario, timing) = (&form.scenario, failure.timing);
        let config = scenario.run_config(form.row, seed);
        let (result, output) = self.stage.probe.run(&config)?;
        let case = Case::simulated(Baseline::new(scenario, &config, &result), &output);
        let symptom = self.stage.incident.symptom;
        let is_relevant = |kind| match symptom {
            Symptom::TwoHolders => kind == FindingKind::Overlap,
            _ => !symptom.is_outage(),
        };
        let finding =
            case.finding(None).map(|(_, finding)| finding).filter(|finding| is_relevant(finding.kind));
        let finding = finding.or(case.analysis.findings.iter().find(|finding| is_relevant(finding.kind)));
        let mut proposal = candidates(&case, finding, timing, sighting, &self.stage.design, symptom);
        // If the form's settings only stand in for the team's, changing them is no fix.
        proposal.changes.retain(|change| !failure.has_stand_in || matches!(change, Change::Fence(_)));
        let mut fixes = Vec::new();
        for change in proposal.changes {
            let changed =
                change.apply(scenario, form.row).filter(|(changed, row)| changed.conflict(*row).is_none());
            let Some((changed, row)) = changed else { continue };
            let effect = self.effect(runs, &self.run(&changed, row)?, sighting).map(|effect| match effect {
                Effect::Prevents if self.stage.hides_brief_outages(&config) => {
                    Effect::Shortens(ordinary_wait_ns(&config))
                }
                effect => effect,
            });
            // Only the storage sees the order of writes. A client's check can pass these runs, and still come too
            // early.
            let effect =
                effect.filter(|effect| *effect != Effect::Protects || matches!(change, Change::Fence(_)));
            fixes.extend(effect.map(|effect| Fix { change, effect }));
        }
        // A fix is dropped if a part of it achieves about as much.
        let all = fixes.clone();
        fixes.retain(|fix| !all.iter().any(|other| fix.pads(other)));
        fixes.sort_by_key(|fix| (fix.effect, fix.change.size()));
        let fits = |run: &&Observation| {
            run.sightings.iter().any(|sighting| self.misfit(timing, *sighting).is_none())
        };
        Ok(Reproduction {
            sighting,
            scenario: scenario.clone(),
            row: form.row,
            seed,
            runs: runs.iter().filter(fits).count() as u64,
            is_mid_operation: form.is_mid_operation,
            has_overlap: result.analysis.counts.double_holders > 0,
            mechanism: proposal.mechanism,
            settings: proposal.settings,
            fixes,
        })
    }

    /// Compares the runs with a change to those without it. One that keeps a fault from firing, or the work from
    /// finishing, achieves nothing.
    fn effect(&self, before: &Runs, after: &Runs, sighting: Sighting) -> Option<Effect> {
        let is_evaded = |(before, after): (&Observation, &Observation)| {
            before.is_tested && !(after.is_tested && after.has_finished_job)
        };
        if before.iter().zip(after).any(is_evaded) {
            return None;
        }
        let is_damaged = |runs: &Runs| runs.iter().any(|run| run.is_damaged);
        let remaining = after.iter().flat_map(|run| &run.sightings).copied();
        match remaining.min_by_key(|sighting| rank(*sighting)) {
            _ if is_damaged(after) && !is_damaged(before) => None,
            None => after.iter().any(|run| run.is_tested).then_some(Effect::Prevents),
            Some(worst) if self.is_much_longer(sighting, worst) => worst.to_ns.map(Effect::Shortens),
            Some(_) => (is_damaged(before) && !is_damaged(after)).then_some(Effect::Protects),
        }
    }

    /// Returns `true` if both are outages, `other` ends, and `one` never does or is more than twice as long.
    fn is_much_longer(&self, one: Sighting, other: Sighting) -> bool {
        self.stage.incident.symptom.is_outage()
            && other.to_ns.is_some_and(|ns| one.to_ns.is_none_or(|long| long / 2 > ns))
    }

    fn misfit(&self, timing: Timing, sighting: Sighting) -> Option<Misfit> {
        sighting.misfit(timing, &self.stage.incident, self.leeway)
    }

    /// Returns the most severe of the sightings that have the incident's timing, with its seed.
    fn best_sighting(&self, timing: Timing, runs: &Runs) -> Option<(Sighting, u64)> {
        let mut fitting = Vec::new();
        for (run, seed) in runs.iter().zip(0..) {
            for &sighting in &run.sightings {
                if self.misfit(timing, sighting).is_none() {
                    fitting.push((sighting, seed));
                }
            }
        }
        fitting.into_iter().min_by_key(|(sighting, _)| rank(*sighting))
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
        let has_fired = !output.faults_fired.contains(&false);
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
    let longest = misfits.iter().filter(|misfit| matches!(misfit, Misfit::EndsSooner(_))).max();
    longest.or(misfits.iter().min()).copied()
}

/// Returns the wait for the lock after a deployment has stopped its holder. It is `None` if that was not tested, and
/// `Some(None)` if the lock passed on at once.
pub(crate) fn deployment_outage(
    design: &Design,
    options: &Options,
) -> Result<Option<Option<Sighting>>, ReviewError> {
    let investigator = Investigator::new(design, Incident::of(Symptom::Stuck), options)?;
    // A deployment nearly always finds the holder in its job, so a review does not try the instants between requests.
    let Some(form) = deployment_during_job(&investigator.stage) else { return Ok(None) };
    if !design.has_lock() || !form.can_run() {
        return Ok(None);
    }
    let runs = investigator.run(&form.scenario, form.row)?;
    if !runs.iter().any(|run| run.is_tested || !run.sightings.is_empty()) {
        return Ok(None);
    }
    let longest = runs.into_iter().flat_map(|run| run.sightings).min_by_key(|sighting| rank(*sighting));
    Ok(Some(longest))
}
