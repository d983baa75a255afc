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
    pub(crate) studies: &'s [Study],
    /// The condition under which the job has failed.
    pub(crate) condition: Condition,
    pub(crate) progress: &'s dyn Fn(u64, u64),
}

impl FixSearch<'_, '_> {
    /// Tries the candidates in order. An error or a signal only leaves some of them untested.
    pub(crate) fn run(&mut self, job: &Job, candidates: Vec<Candidate>) -> Vec<Fix> {
        let (started, mut fixes, mut constraints, mut is_solved) =
            (Instant::now(), Vec::new(), Vec::new(), false);
        for Candidate { fix, patch } in candidates {
            if is_solved && (started.elapsed() > ALTERNATIVES_WITHIN || self.bench.is_stopped()) {
                break;
            }
            let (status, evidence) = self.attempt(job, &patch).unwrap_or_else(|error| match error {
                Error::Interrupted => (FixStatus::Untested, "The search was stopped.".to_owned()),
                error => (
                    FixStatus::Untested,
                    format!(
                        "It could not be applied: {}.",
                        error.to_string().lines().next().unwrap_or_default()
                    ),
                ),
            });
            let (status, evidence) = match (&patch, status) {
                // The right key may be one that only the job's code can derive.
                (Patch::IdempotencyKey, FixStatus::Fails) => {
                    (FixStatus::Untested, format!("The audit's own key was not enough. {evidence}"))
                }
                _ => (status, evidence),
            };
            // A constraint rests on an assumption about the user's data, so an alternative is listed before it.
            let is_constraint = matches!(patch, Patch::Constraint { .. });
            is_solved |= status == FixStatus::Works && !is_constraint;
            if is_constraint { &mut constraints } else { &mut fixes }.push(Fix { status, evidence, ..fix });
        }
        [fixes, constraints].concat()
    }

    fn attempt(&mut self, job: &Job, patch: &Patch) -> Result<(FixStatus, String), Error> {
        if self.bench.is_stopped() {
            return Err(Error::Interrupted);
        }
        self.bench.apply(patch)?;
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
        let mut audit = JobAudit::untested(job, None);
        let studies = measure_variants(self.bench, self.variants, &mut audit, |bench, audit| {
            measure(bench, audit, scope, self.progress)
        })?;
        if let Some(message) = self.bench.relays.as_ref().and_then(Relays::error) {
            return Err(Error::Refused(message));
        }
        if self.studies.iter().zip(&studies).any(|(before, after)| !before.has_serial_runs_of(after)) {
            return Ok((FixStatus::Fails, "It changes what the job does even without a race.".to_owned()));
        }
        Ok(self.weigh(&audit))
    }

    fn weigh(&self, audit: &JobAudit) -> (FixStatus, String) {
        if let Some(obstacle) = &audit.obstacle {
            return (FixStatus::Untested, format!("With it, the audit could not run. {}", obstacle.problem));
        }
        let is_mended = audit
            .results
            .iter()
            .any(|result| result.condition == self.condition && result.status == Status::Passed);
        match audit.failure() {
            Some(failure) if is_mended => (
                FixStatus::Partial,
                format!(
                    "It prevents this race, but the job then fails {}.",
                    failure.condition.circumstance()
                ),
            ),
            Some(failure) => {
                (FixStatus::Fails, format!("The job still fails {}.", failure.condition.circumstance()))
            }
            None if audit.exit() == Exit::AsExpected => {
                let (errors, others): (Vec<_>, Vec<_>) =
                    audit.results.iter().partition(|result| result.condition == Condition::Errors);
                let schedules: u64 = others.iter().map(|result| result.schedules).sum();
                let errors = errors
                    .iter()
                    .flat_map(|result| &result.finding)
                    .map(|finding| format!(" In a race, {}", finding.message));
                (
                    FixStatus::Works,
                    format!(
                        "With it, the job passed every schedule ({schedules}).{}",
                        String::from_iter(errors)
                    ),
                )
            }
            None => (FixStatus::Untested, "With it, the audit was inconclusive.".to_owned()),
        }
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
