//! Chooses the experiments of an audit, from the weakest condition to the strongest.

mod calibration;
mod decision;
mod later_runs;
mod leases;
mod next_run;
mod plan;
mod pruning;

use std::collections::BTreeMap;

use fencepost_scenarios::audit::Status;
use fencepost_scenarios::internal::job::{Condition, ConditionResult, Finding, Job, JobAudit, Schedule};

use self::calibration::{Calibration, Untestable};
use self::later_runs::one_sided_place;
use self::leases::Leases;
use self::plan::{sample, schedules_of, stages};
use self::pruning::AdjacentStops;
use super::comparison::crash::crash_of;
use super::comparison::footprint::Footprint;
use super::comparison::participation::writes;
use super::comparison::profile::Profile;
use super::comparison::trace::Trace;
use super::explanation::coverage::describe_coverage;
use super::explanation::explain_crash;
use super::explanation::tally::{Outcome, Tally};
use super::explanation::untested::{TimeSkip, inconclusive, unaccounted, without_trials};
use super::record::serial::SerialRuns;
use super::record::state::Place;
use super::record::{A, B, Record, ServerInfo, Trial, Wait};
use super::runner::{Abort, Experiment, Runner};
use crate::Error;

pub(crate) struct Search<'s> {
    runner: &'s mut dyn Runner,
    job: &'s Job,
    profile: Profile,
    serial_runs: SerialRuns,
    server_info: ServerInfo,
    /// The trials that have been run but not yet judged, by the key of their experiment.
    unjudged: BTreeMap<String, Trial>,
    /// What the rival did in each schedule without a fault that has passed or was pruned.
    footprints: Vec<(Schedule, Footprint)>,
    /// The place of a record that the prepared data lacks, and for which the instances therefore cannot race.
    unraced: Option<Place>,
    leases: Leases,
    time_skip: TimeSkip,
    crashes: Crashes,
    has_tried_waiter: bool,
    /// The number of runs since the calibration that could have shown unstable data.
    stable_runs: usize,
    /// The latest run of each schedule that did not pass or had a crash.
    suspects: BTreeMap<String, Record>,
    scope: Scope,
}

/// The schedules that a search runs.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Scope {
    /// Equivalent ones too.
    Exhaustive,
    Pruned,
    /// None. This gets the serial runs with which a fix is compared.
    SerialOnly,
    /// Only those that can change the exit code, without these conditions. A failure is not repeated. This tests a fix.
    Decisive([Option<Condition>; 2]),
}

/// What a search has learnt, for choosing and testing fixes.
pub(crate) struct SearchResult {
    pub(crate) profile: Profile,
    pub(crate) serial_runs: SerialRuns,
    /// The run behind the audit's failure.
    pub(crate) failed: Option<Record>,
}

/// The crashes in the schedules without a fault whose data was correct.
#[derive(Default)]
struct Crashes {
    schedules: u64,
    /// Whether the rival has once competed for the job's work. A crash at a lock or as the loser of a race counts.
    has_competed: bool,
    first: Option<Finding>,
}

/// Fills in an audit, each result as soon as it is known. Returns `None` if the job cannot be tested.
pub(crate) fn run_search(
    runner: &mut dyn Runner,
    audit: &mut JobAudit,
    scope: Scope,
    progress: &dyn Fn(u64, u64),
) -> Result<Option<SearchResult>, Error> {
    let job = &audit.job.clone();
    let Calibration { profile, serial_runs, server_info, unjudged, unraced } =
        match Calibration::run(runner, job) {
            Ok(calibration) => calibration,
            Err(Untestable::Fatal(error)) => return Err(error),
            Err(Untestable::Obstacle(obstacle)) => {
                audit.obstacle = Some(*obstacle);
                return Ok(None);
            }
        };
    let all = stages(&profile, job.has_rival());
    let only = audit.only.map(|schedule| locate(schedule, &all)).transpose()?;
    audit.requests = (
        all.iter().map(|(_, trace)| trace.exchanges.len()).sum(),
        all.iter().map(|(_, trace)| sample(trace).len()).sum(),
    );
    let (footprints, leases, crashes, has_tried_waiter, stable_runs) = Default::default();
    let mut search = Search {
        runner,
        job,
        profile,
        serial_runs,
        server_info,
        unjudged,
        unraced,
        footprints,
        leases,
        time_skip: TimeSkip::None,
        crashes,
        has_tried_waiter,
        stable_runs,
        suspects: BTreeMap::new(),
        scope,
    };
    let result = search.run(audit, only, progress);
    search.conclude_interleavings(audit);
    let failure = audit.failure().and_then(|result| result.finding.as_ref());
    let failed = failure.and_then(|finding| search.suspects.remove(&finding.schedule.to_string()));
    for finding in audit.results.iter_mut().flat_map(|result| &mut result.finding) {
        finding.schedule = search.profile.numbered(finding.schedule);
    }
    describe_coverage(audit, &search.profile, &search.serial_runs);
    let one_sided = one_sided_place(&search.profile).filter(|_| audit.failure().is_none());
    audit.notes.extend(one_sided.map(|Place { name, .. }| {
        format!(
            "One program creates a record in {name} that the other changes, so not every race for an existing record was \
             tested. If the first program also updates such records, add one to the prepared data."
        )
    }));
    result.map(|()| Some(SearchResult { profile: search.profile, serial_runs: search.serial_runs, failed }))
}

/// Finds the request that the user's schedule names.
fn locate(schedule: Schedule, stages: &[(Schedule, &Trace)]) -> Result<Schedule, Error> {
    let stage = stages.iter().find(|(base, _)| {
        (base.is_swapped, base.is_later_run) == (schedule.is_swapped, schedule.is_later_run)
    });
    let located = stage.and_then(|(_, trace)| {
        let Some(number) = schedule.stop else { return Some(schedule) };
        let stop = *trace.numbering().get(number)?;
        (schedule.condition != Condition::Expiry || !trace.expiries(stop).is_empty())
            .then_some(Schedule { stop: Some(stop), ..schedule })
    });
    let advice = "its requests have changed; run the audit without --schedule";
    located.ok_or_else(|| Error::Refused(format!("the job has no schedule {schedule}\n{advice}")))
}

impl Search<'_> {
    fn plan(&self, condition: Condition, only: Option<Schedule>) -> Vec<Schedule> {
        let contended = self.footprints.iter().filter(|(_, footprint)| footprint.wait == Some(Wait::Lock));
        let contended = Vec::from_iter(contended.map(|(schedule, _)| *schedule));
        let is_needless = |skipped: [_; 2]| {
            skipped.contains(&Some(condition))
                || condition != Condition::Order && !self.job.is_decisive(condition)
        };
        match only {
            _ if self.scope == Scope::SerialOnly => Vec::new(),
            _ if matches!(self.scope, Scope::Decisive(skipped) if is_needless(skipped)) => Vec::new(),
            Some(schedule) => Vec::from_iter((schedule.condition == condition).then_some(schedule)),
            None => schedules_of(&self.profile, self.job.has_rival(), condition, &contended),
        }
    }

    fn run(
        &mut self,
        audit: &mut JobAudit,
        only: Option<Schedule>,
        progress: &dyn Fn(u64, u64),
    ) -> Result<(), Error> {
        let mut finished = 0;
        for (index, condition) in Condition::ALL.into_iter().enumerate() {
            let schedules = self.plan(condition, only);
            let left: usize = Condition::ALL[index..].iter().map(|later| self.plan(*later, only).len()).sum();
            // Whatever breaks under a weak condition would break under the stronger ones too.
            let is_moot = audit.failure().is_some_and(|failure| {
                !condition.is_caution()
                    || failure.condition == Condition::Order && !self.job.required.contains(&condition)
            });
            audit.results[index] = if only.is_some() && schedules.is_empty() {
                ConditionResult::not_tested(condition, "Only one schedule was run.")
            } else if is_moot {
                ConditionResult::not_tested(condition, "A weaker condition already breaks the job.")
            } else {
                self.run_condition(condition, &schedules, &|done| {
                    progress(finished + done, finished + left as u64)
                })?
            };
            finished += schedules.len() as u64;
        }
        Ok(())
    }

    /// Completes `order`, and `errors`, which shares its runs.
    fn conclude_interleavings(&mut self, audit: &mut JobAudit) {
        let mut results = audit.results.iter_mut();
        let [Some(order), Some(errors)] = [Condition::Order, Condition::Errors]
            .map(|condition| results.find(|result| result.condition == condition))
        else {
            return;
        };
        let has_passed = order.status == Status::Passed;
        if let Some(reason) = self.gap_in_evidence().filter(|_| has_passed && audit.only.is_none()) {
            *order = inconclusive(Condition::Order, &reason);
        }
        let (schedules, finding) = (self.crashes.schedules, self.crashes.first.take());
        if has_passed || finding.is_some() {
            let status = if finding.is_some() { Status::Failed } else { Status::Passed };
            *errors = ConditionResult {
                condition: Condition::Errors,
                status,
                explanation: String::new(),
                schedules,
                finding,
            };
        }
    }

    /// Returns the reason why interleavings that all left correct data are no pass.
    fn gap_in_evidence(&self) -> Option<String> {
        let Crashes { has_competed, first, .. } = &self.crashes;
        let crash = first.as_ref().filter(|_| !has_competed);
        let reason = crash.map(|Finding { message, .. }| {
            format!("The rival fails in every schedule, so no race was tested. {message}")
        });
        let unraced = self.unraced.as_ref().map(|Place { name, .. }| {
            format!(
                "The first instance creates a record in {name}, and the second changes it. A race for an existing record was \
                 not tested, because a repeated instance leaves it alone. Create it with --schema, --setup or --prepare."
            )
        });
        reason.or(unraced).or_else(|| unaccounted(self.job, &self.profile, &self.server_info))
    }

    fn run_condition(
        &mut self,
        condition: Condition,
        schedules: &[Schedule],
        progress: &dyn Fn(u64),
    ) -> Result<ConditionResult, Error> {
        let mut tally = None::<Tally>;
        for (done, &schedule) in (0..).zip(schedules) {
            progress(done);
            if let Some(footprint) =
                self.equivalent(schedule).filter(|_| self.scope != Scope::Exhaustive && schedules.len() > 1)
            {
                self.footprints.push((schedule, footprint));
                continue;
            }
            let mut outcomes = self.run_schedule(schedule)?;
            // A slow moment on the machine must not make the result inconclusive.
            if matches!(outcomes.last(), Some(Outcome::Inconclusive(_, None) | Outcome::Unreached)) {
                outcomes = self.run_schedule(schedule)?;
            }
            // A run may well lack a request that changes no data, such as a renewal.
            let is_essential = schedule
                .stop
                .is_none_or(|stop| self.profile.has_written(&self.profile.trace(schedule).exchanges[stop]));
            for outcome in outcomes {
                if let (Outcome::Passed(trial, _), Condition::Order) = (&outcome, condition) {
                    self.learn_from(trial, schedule);
                }
                tally.get_or_insert_default().add(outcome, is_essential);
            }
            if tally.as_ref().is_some_and(Tally::is_settled) {
                break;
            }
        }
        Ok(tally.map_or_else(
            || without_trials(condition, &self.profile, &self.server_info, self.time_skip),
            |tally| tally.result(condition),
        ))
    }

    /// Returns the outcome of each experiment of a schedule, up to the first failure.
    fn run_schedule(&mut self, schedule: Schedule) -> Result<Vec<Outcome>, Error> {
        let mut decide_all = || {
            let Some(experiments) = self.experiments(schedule)? else { return Ok(vec![Outcome::Unreached]) };
            let mut outcomes = Vec::new();
            for experiment in experiments {
                if !matches!(outcomes.last(), Some(Outcome::Failed(_))) {
                    let outcome = self.decide(&experiment)?;
                    outcomes.push(self.revise_after_next_run(&experiment, outcome)?);
                }
            }
            Ok(outcomes)
        };
        decide_all().or_else(|abort| match abort {
            Abort::Fatal(error) => Err(error),
            Abort::Limit(problem, _) => Ok(vec![Outcome::Inconclusive(
                format!(
                    "In the schedule {}, an instance {problem}. If it is slow, raise --timeout.",
                    self.profile.numbered(schedule)
                ),
                None,
            )]),
        })
    }

    /// Runs an experiment unless it has a spare trial, and keeps the trial for the judge.
    fn probe(&mut self, experiment: &Experiment) -> Result<Option<&Trial>, Abort> {
        let key = experiment.key();
        if !self.unjudged.contains_key(&key) {
            self.unjudged
                .extend(self.runner.trial(&self.profile, experiment)?.map(|trial| (key.clone(), trial)));
        }
        Ok(self.unjudged.get(&key))
    }

    fn learn_from(&mut self, trial: &Trial, schedule: Schedule) {
        self.footprints.push((schedule, Footprint::of(trial)));
        self.crashes.schedules += 1;
        self.stable_runs += 1;
        // A later run says nothing about work that only the first one does.
        let [first, own] = [Schedule { is_later_run: false, ..schedule }, schedule]
            .map(|stage| writes(&Vec::from_iter(&self.profile.trace(stage).exchanges), &self.profile));
        let mut has_competed = first.is_subset(&own);
        for crash in [A, B]
            .into_iter()
            .filter_map(|instance| crash_of(&trial.record, instance, &self.profile, &self.serial_runs))
        {
            self.suspects.insert(schedule.to_string(), trial.record.clone());
            // For example, it has waited for A's commit, and then got a duplicate key or a serialization failure.
            // One that is refused while it creates its tables has not reached its work.
            let has_lost_race =
                crash.error.is_some_and(|sent| !sent.is_ddl()) && trial.notes.rival_wait.is_some();
            has_competed &= crash.instance == A || crash.is_at_lock || has_lost_race;
            self.crashes
                .first
                .get_or_insert_with(|| explain_crash(&crash, &trial.record, &self.profile, schedule));
        }
        self.crashes.has_competed |= has_competed;
    }

    fn footprint(&self, schedule: Schedule) -> Option<Footprint> {
        match schedule.stop {
            // No trace shows what a rival does after a run of its own.
            Some(0) if schedule.is_later_run && self.job.has_rival() => None,
            Some(0) => Some(Footprint::alone(self.profile.rival_trace(schedule))),
            _ => self
                .footprints
                .iter()
                .find(|(own, _)| *own == schedule)
                .map(|(_, footprint)| footprint.clone()),
        }
    }

    /// Returns the footprint of the stop before this one, if the two are the same experiment.
    fn equivalent(&self, schedule: Schedule) -> Option<Footprint> {
        let before = schedule.stop.filter(|_| schedule.condition == Condition::Order)?.checked_sub(1)?;
        let footprint = self.footprint(Schedule { stop: Some(before), ..schedule })?;
        let (profile, indirections) = (&self.profile, &self.server_info.indirections);
        let adjacent = AdjacentStops {
            profile,
            indirections,
            trace: profile.trace(schedule),
            index: before,
            rival: &footprint,
        };
        adjacent.commute().then_some(footprint)
    }
}
