//! Tries fixes on the unmodified job: it applies each from outside, and audits the job again.

pub(crate) mod candidates;
mod constraint;

use std::time::{Duration, Instant};

use fencepost_scenarios::Exit;
use fencepost_scenarios::audit::Status;
use fencepost_scenarios::internal::job::{Condition, Fix, FixStatus, Job, JobAudit};

use self::candidates::Candidate;
use super::execution::bench::Bench;
use super::record::patch::Patch;
use super::record::serial::{Order, Serial};
use super::search::{Scope, Study, measure};
use super::servers::relay::Relays;
use super::variants::{Variant, measure_variants};
use crate::Error;

/// The time after which no alternative to a working fix is started.
const ALTERNATIVES_WITHIN: Duration = Duration::from_secs(15);

/// An audit that has failed, and the means to repeat it.
pub(crate) struct FixSearch<'s, 'a> {
    pub(crate) bench: &'s mut Bench<'a>,
    pub(crate) variants: &'a [Variant],
    pub(crate) studies: Vec<Study>,
    /// The condition under which the job has failed.
    pub(crate) condition: Condition,
}

struct Assessment {
    status: FixStatus,
    evidence: String,
    /// Whether the loser of a race fails with an error.
    has_errors: bool,
}

fn assessed(status: FixStatus, evidence: &str) -> Assessment {
    Assessment { status, evidence: evidence.to_owned(), has_errors: false }
}

impl FixSearch<'_, '_> {
    /// Tries the candidates in order. An error or a signal only leaves some of them untested.
    pub(crate) fn run(&mut self, job: &Job, candidates: Vec<Candidate>) -> Vec<Fix> {
        if !candidates.is_empty() {
            self.study_other_variants(job);
        }
        let (started, mut fixes, mut fallbacks) = (Instant::now(), Vec::<Fix>::new(), Vec::new());
        for candidate in candidates {
            let is_solved = fixes.iter().any(|fix| fix.status == FixStatus::Works);
            if is_solved && (started.elapsed() > ALTERNATIVES_WITHIN || self.bench.is_stopped()) {
                break;
            }
            let Assessment { status, evidence, has_errors } =
                self.attempt(job, &candidate).unwrap_or_else(|error| {
                    let cause = error.to_string().lines().next().unwrap_or_default().to_owned();
                    match error {
                        Error::Interrupted => assessed(FixStatus::Untested, "The search was stopped."),
                        _ => assessed(FixStatus::Untested, &format!("It could not be applied: {cause}.")),
                    }
                });
            // A constraint assumes something about the user's data, and an error needs more code. Both get an alternative.
            let is_fallback = has_errors || matches!(candidate.patch, Patch::Constraint { .. });
            let fix = match (&candidate.patch, status) {
                // The right key may be one that only the job's code can derive.
                (Patch::IdempotencyKey, FixStatus::Fails) => Fix {
                    evidence: format!("The audit's own key was not enough. {evidence}"),
                    ..candidate.fix
                },
                _ => Fix { status, evidence, ..candidate.fix },
            };
            if is_fallback { fallbacks.push(fix) } else { fixes.push(fix) }
        }
        [fixes, fallbacks].concat()
    }

    /// The audit has stopped at the first variant that failed, but a fix must keep the serial runs of each.
    fn study_other_variants(&mut self, job: &Job) {
        let (others, progress) = (&self.variants[self.studies.len()..], self.bench.operator.progress);
        if self.bench.has_distinct_instances() && !others.is_empty() {
            let studies =
                measure_variants(self.bench, others, &mut JobAudit::untested(job, None), |bench, audit| {
                    measure(bench, audit, Scope::Serial, progress)
                });
            // Without them, `attempt` calls no fix tested.
            self.studies.extend(studies.unwrap_or_default());
        }
    }

    fn attempt(
        &mut self,
        job: &Job,
        Candidate { patch, has_key, .. }: &Candidate,
    ) -> Result<Assessment, Error> {
        if self.bench.is_stopped() {
            return Err(Error::Interrupted);
        }
        self.bench.apply(patch, *has_key)?;
        // The audit cannot move the job's writes to the connection that has this lock.
        let session = matches!(patch, Patch::SessionLock { .. }).then_some(Condition::Session);
        // A job can give up only on a lock of its own, and each such wait takes seconds.
        let has_lock = self
            .studies
            .iter()
            .flat_map(|study| &study.profile.traces)
            .any(|trace| trace.locks().next().is_some());
        let scope = Scope::Decisive([
            session,
            (!has_lock && self.condition != Condition::Wait).then_some(Condition::Wait),
        ]);
        let (mut audit, progress) = (JobAudit::untested(job, None), self.bench.operator.progress);
        let studies = measure_variants(self.bench, self.variants, &mut audit, |bench, audit| {
            measure(bench, audit, scope, progress)
        })?;
        if let Some(message) = self.bench.relays.as_ref().and_then(Relays::error) {
            return Err(Error::Refused(message));
        }
        if self.studies.iter().zip(&studies).any(|(before, after)| !before.has_serial_runs_of(after)) {
            return Ok(assessed(FixStatus::Fails, "It changes what the job does even without a race."));
        }
        if studies.len() > self.studies.len() {
            return Ok(assessed(
                FixStatus::Untested,
                "Equal requests could not be run without it, for comparison.",
            ));
        }
        Ok(self.weigh(&audit))
    }

    fn weigh(&self, audit: &JobAudit) -> Assessment {
        if let Some(obstacle) = &audit.obstacle {
            return assessed(
                FixStatus::Untested,
                &format!("With it, the audit could not run. {}", obstacle.problem),
            );
        }
        if let Some(failure) = audit.failure() {
            let circumstance = failure.condition.circumstance();
            return match audit
                .results
                .iter()
                .any(|result| result.condition == self.condition && result.status == Status::Passed)
            {
                true => assessed(
                    FixStatus::Partial,
                    &format!("It prevents this race, but the job then fails {circumstance}."),
                ),
                false => assessed(FixStatus::Fails, &format!("The job still fails {circumstance}.")),
            };
        }
        if audit.exit() != Exit::AsExpected {
            let doubt = audit.results.iter().find(|result| audit.exit_of(result) == Exit::Inconclusive);
            let reason = doubt.map_or("", |result| &result.explanation);
            return assessed(FixStatus::Untested, &format!("With it, the audit was inconclusive. {reason}"));
        }
        let (errors, others): (Vec<_>, Vec<_>) =
            audit.results.iter().partition(|result| result.condition == Condition::Errors);
        let schedules: u64 = others.iter().map(|result| result.schedules).sum();
        let error = errors.iter().find_map(|result| result.finding.as_ref());
        let remark =
            error.map(|finding| format!(" The caller must handle an error: in a race, {}", finding.message));
        let absent = others
            .iter()
            .find(|result| result.condition == self.condition && result.status == Status::NotTested);
        let caveat = absent.map(|result| {
            format!(" The condition `{}` no longer arose. {}", self.condition.name(), result.explanation)
        });
        let remarks = String::from_iter(caveat.into_iter().chain(remark));
        let evidence = format!("With it, the job passed every schedule ({schedules}).{remarks}");
        Assessment { status: FixStatus::Works, evidence, has_errors: error.is_some() }
    }
}

impl Study {
    /// A change that refuses the second of two serial runs would pass any audit, and fix nothing.
    fn has_serial_runs_of(&self, other: &Study) -> bool {
        let ends_alike = |(order, serial): (&Order, &Serial)| {
            other.states.get(order).is_none_or(|own| own.ending == serial.ending)
        };
        self.states.iter().all(ends_alike)
            && self.profile.lens.disagreement([&self.states, &other.states]).is_empty()
    }
}
