//! Tests fixes on the unmodified job: it applies each one from outside, and audits the job again.
//!
//! Advice that is chosen from the damage alone often misses the bug, so the report says that a fix works only
//! if the job has passed with it. `candidates` derives the fixes from the failed run, each with a [`Patch`]
//! that has the same effect as the change to the job's code. The testbed applies the patch: a relay edits the
//! job's requests, a constraint is added, or the endpoints drop repeated calls.
//!
//! # Example
//!
//! ```text
//! Failure     A and B both run SELECT balance FROM accounts WHERE id = 1, and A's UPDATE overwrites B's.
//! Candidate   Add FOR UPDATE to the read, in one transaction with the write.
//! Patch       The relay sends BEGIN before that SELECT, appends FOR UPDATE, and commits at the end.
//! New audit   B waits for A's row lock. Every schedule passes, and the serial runs end as before.
//! Status      Works
//! ```
//!
//! A fix is `Partial` if the failed condition passes but another one fails. It `Fails` if the job still fails
//! or behaves differently without a race, and is `Untested` if there is no verdict with it.

pub(crate) mod candidates;
mod constraint;

use std::time::{Duration, Instant};

use fencepost_scenarios::Exit;
use fencepost_scenarios::audit::Status;
use fencepost_scenarios::internal::job::{Condition, Fix, FixStatus, Job, JobAudit};

use self::candidates::Candidate;
use super::execution::testbed::Testbed;
use super::record::patch::Patch;
use super::record::serial::{Order, SerialRun};
use super::search::{Scope, SearchResult};
use super::servers::relay::Relays;
use super::variants::{Variant, audit_variants, search_on};
use crate::Error;

/// The time into the search after which no alternative to a working fix is started. Each takes about as long
/// as an audit that passes, and the user already has a fix.
const ALTERNATIVES_WITHIN: Duration = Duration::from_secs(15);

/// An audit that has failed, and the means to repeat it.
pub(crate) struct FixSearch<'s, 'a> {
    pub(crate) testbed: &'s mut Testbed<'a>,
    pub(crate) variants: &'a [Variant],
    /// The results without any fix, in the order of `variants`. Each fix is compared with their serial runs.
    pub(crate) search_results: Vec<SearchResult>,
    /// The condition under which the job has failed.
    pub(crate) condition: Condition,
}

/// The outcome of testing one fix.
struct Assessment {
    status: FixStatus,
    /// The sentences with which the report supports the status.
    evidence: String,
    /// Whether the loser of a race fails with an error.
    has_errors: bool,
}

fn assessed(status: FixStatus, evidence: &str) -> Assessment {
    Assessment { status, evidence: evidence.to_owned(), has_errors: false }
}

impl FixSearch<'_, '_> {
    /// Tries the candidates in order, and returns the fixes to report, with the fallbacks last. An error or a
    /// signal only leaves some of them untested.
    pub(crate) fn run(&mut self, job: &Job, candidates: Vec<Candidate>) -> Vec<Fix> {
        if !candidates.is_empty() {
            self.calibrate_other_variants(job);
        }
        let started = Instant::now();
        let mut fixes: Vec<Fix> = Vec::new();
        let mut fallbacks = Vec::new();
        let count = candidates.len();
        for (candidate, number) in candidates.into_iter().zip(1..) {
            let is_solved = fixes.iter().any(|fix| fix.status == FixStatus::Works);
            if is_solved && (started.elapsed() > ALTERNATIVES_WITHIN || self.testbed.is_stopped()) {
                break;
            }
            let Assessment { status, evidence, has_errors } = self
                .attempt(job, &candidate, &format!("trying fix {number} of up to {count}"))
                .unwrap_or_else(|error| {
                    let cause = error.to_string().lines().next().unwrap_or_default().to_owned();
                    match error {
                        Error::Interrupted => assessed(FixStatus::Untested, "The search was stopped."),
                        _ => assessed(FixStatus::Untested, &format!("It could not be applied: {cause}.")),
                    }
                });
            // A constraint assumes something about the user's data, and a caller that fails needs more code.
            // Such a fix is only a fallback: it does not end the search, even if it works.
            let is_fallback = has_errors || matches!(candidate.patch, Patch::Constraint { .. });
            let fix = match (&candidate.patch, status) {
                // The right key may be one that only the job's code can derive, so this fix stays untested.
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

    /// Records the serial runs of the variants that the audit has not reached.
    ///
    /// The audit stops at the first variant that fails, but a fix must keep the serial runs of each.
    fn calibrate_other_variants(&mut self, job: &Job) {
        let others = &self.variants[self.search_results.len()..];

        if self.testbed.has_distinct_instances() && !others.is_empty() {
            let search_results =
                audit_variants(self.testbed, others, &mut JobAudit::untested(job, None), |testbed, audit| {
                    search_on(testbed, audit, Scope::SerialOnly, "running the job alone", &mut |_, _| {})
                });
            // If those runs fail, `attempt` has nothing to compare with, and reports a fix as untested.
            self.search_results.extend(search_results.unwrap_or_default());
        }
    }

    /// Applies a candidate's patch, and repeats the conditions that decide the exit code.
    fn attempt(
        &mut self,
        job: &Job,
        Candidate { patch, has_key, .. }: &Candidate,
        stage: &str,
    ) -> Result<Assessment, Error> {
        if self.testbed.is_stopped() {
            return Err(Error::Interrupted);
        }
        self.testbed.apply(patch, *has_key)?;
        // The relay holds this lock on a connection of its own, and cannot move the job's writes there.
        // Ending that session would not show what the real fix does.
        let skipped_session = matches!(patch, Patch::SessionLock { .. }).then_some(Condition::Session);
        // A job can give up only on a lock of its own, and each such wait takes seconds.
        let has_lock = self
            .search_results
            .iter()
            .flat_map(|search_result| &search_result.profile.traces)
            .any(|trace| trace.locks().next().is_some());
        let skipped_wait = (!has_lock && self.condition != Condition::Wait).then_some(Condition::Wait);
        let scope = Scope::Fix { skipped: [skipped_session, skipped_wait], failed: self.condition };
        let mut audit = JobAudit::untested(job, None);

        let search_results = audit_variants(self.testbed, self.variants, &mut audit, |testbed, audit| {
            search_on(testbed, audit, scope, stage, &mut |_, _| {})
        })?;
        if let Some(message) = self.testbed.relays.as_ref().and_then(Relays::error) {
            return Err(Error::Refused(message));
        }
        let changes_serial_runs = self
            .search_results
            .iter()
            .zip(&search_results)
            .any(|(before, after)| !before.has_serial_runs_of(after));
        if changes_serial_runs {
            return Ok(assessed(FixStatus::Fails, "It changes what the job does even without a race."));
        }
        if search_results.len() > self.search_results.len() {
            return Ok(assessed(
                FixStatus::Untested,
                "Equal requests could not be run without it, for comparison.",
            ));
        }
        Ok(self.classify(&audit))
    }

    /// Turns the result of the audit with a fix into the status of that fix.
    fn classify(&self, audit: &JobAudit) -> Assessment {
        if let Some(obstacle) = &audit.obstacle {
            return assessed(
                FixStatus::Untested,
                &format!("With it, the audit could not run. {}", obstacle.problem),
            );
        }
        if let Some(failure) = audit.failure() {
            let circumstance = failure.condition.circumstance();
            let prevents_this_race = audit
                .results
                .iter()
                .any(|result| result.condition == self.condition && result.status == Status::Passed);
            return match prevents_this_race {
                true => assessed(
                    FixStatus::Partial,
                    &format!("It prevents this race, but the job then fails {circumstance}."),
                ),
                false => assessed(FixStatus::Fails, &format!("The job still fails {circumstance}.")),
            };
        }
        if audit.exit() != Exit::AsExpected {
            let inconclusive =
                audit.results.iter().find(|result| audit.exit_of(result) == Exit::Inconclusive);
            let reason = inconclusive.map_or("", |result| &result.explanation);
            return assessed(FixStatus::Untested, &format!("With it, the audit was inconclusive. {reason}"));
        }
        // The fix works. The evidence must still say if a caller fails with it, or if the condition that
        // failed could not be tested again.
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
        let remarks = caveat.into_iter().chain(remark).collect::<String>();
        let evidence = format!("With it, the job passed every schedule ({schedules}).{remarks}");
        Assessment { status: FixStatus::Works, evidence, has_errors: error.is_some() }
    }
}

impl SearchResult {
    /// Returns `true` if the serial runs of both results end in the same way and leave the same data.
    ///
    /// A change that refuses the second of two serial runs would pass any audit, and fix nothing.
    fn has_serial_runs_of(&self, other: &SearchResult) -> bool {
        let ends_alike = |(order, serial): (&Order, &SerialRun)| {
            other.serial_runs.get(order).is_none_or(|other_run| other_run.ending == serial.ending)
        };
        self.serial_runs.iter().all(ends_alike)
            && self.profile.normaliser.disagreement([&self.serial_runs, &other.serial_runs]).is_empty()
    }
}
