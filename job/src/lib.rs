//! Audits an unmodified program for races.
//!
//! Two instances of the program, A and B, run against temporary servers. Proxies hold each request, so the
//! audit decides whose request goes next. A concurrent run passes if it leaves the data of some serial run of
//! the same instances, so the user writes no specification.
//!
//! # Example
//!
//! A job reads a balance of 100, and writes it back less 10.
//!
//! ```text
//! serial run         A reads 100, writes 90. B reads 90, writes 80.         balance = 80
//! schedule order:2   A reads 100, and is held before its second request.
//!                    B reads 100, writes 90. A resumes, writes 90.          balance = 90
//! ```
//!
//! Both instances have written and succeeded, so only the serial run of both can explain this one, and its
//! data differs. The audit repeats the schedule, reports a lost update, and then tests fixes such as `FOR
//! UPDATE`.
//!
//! # Modules
//!
//! - `settings` has the job's flags and its file, `result` the verdict as plain data, and `report` its words.
//! - `attempt` conducts one audit. It runs the search for each of the job's `variants`, and `repetition` runs
//!   it again on the data of earlier runs. `memory` checks that a service's cache has hidden nothing.
//! - `search` chooses the runs, and gets them from a `runner`: real servers, or a `recording`.
//! - `execution` runs instances on the `servers`, which hold the data and the requests, and leaves a `record`
//!   of each run.
//! - `comparison` judges those records, and `explanation` words the result.
//! - `cause` varies a failed run to find the responsible read, and the source lines of its requests.
//! - `fix` repeats the search after a failure, with changes that are made from outside the job.
//! - `guard` keeps the job from the user's servers and files throughout, and `operator` is the way to the user.
//!
//! This file is the entry point. It redacts everything that leaves the audit.

mod attempt;
mod cause;
mod comparison;
pub mod error;
mod execution;
mod explanation;
mod fix;
mod guard;
mod memory;
mod operator;
mod record;
mod recording;
pub(crate) mod redact;
mod repetition;
pub mod report;
pub mod result;
mod runner;
mod search;
mod servers;
pub mod settings;
mod variants;

use std::time::Instant;

use fencepost_input::secrets::Secrets;
use fencepost_servers::process::Error as ProcessError;

use attempt::Attempt;
use error::Error;
use execution::testbed::Testbed;
use guard::{Guard, without_views};
pub use operator::Operator;
use result::contact::{Access, Contact};
use result::{JobAudit, Obstacle};
use servers::schema::Schema;
use settings::{Job, Schedule};
use variants::variants_of;

/// An audit of one job.
pub struct JobAuditor<'a> {
    job: &'a Job,
    schemas: Vec<Schema>,
    guard: Guard,
    secrets: Secrets,
}

impl<'a> JobAuditor<'a> {
    /// Prepares an audit, and runs nothing.
    ///
    /// # Errors
    /// Fails if a schema cannot be read, or if the job is to be isolated and cannot be watched.
    pub fn new(job: &'a Job) -> Result<Self, Error> {
        let schemas: Vec<Schema> =
            job.schema_paths().into_iter().map(|path| Schema::read(path, job)).collect::<Result<_, _>>()?;
        // The job's secrets are learnt before the guard reads its settings. Among those, a password that the
        // command repeats would pass for an ordinary word.
        let mut secrets = Secrets::inherited().clone();
        redact::learn_job(job, &mut secrets);
        Ok(JobAuditor { job, guard: Guard::new(job, &schemas, &mut secrets)?, schemas, secrets })
    }

    /// Returns the reason why the job cannot be watched, if it cannot.
    pub fn unwatched(&self) -> Option<&str> {
        self.guard.unwatched()
    }

    /// Returns the job file, the SQL files, and the files that those include.
    pub fn inputs(&self) -> impl Iterator<Item = &std::path::PathBuf> {
        self.schemas.iter().flat_map(Schema::files).chain(&self.job.file)
    }

    /// Returns the secrets that have been found so far.
    pub fn secrets(&self) -> &Secrets {
        &self.secrets
    }

    /// Audits the job under every condition, or under `only` one schedule. The result and the error are
    /// redacted.
    ///
    /// # Errors
    /// Fails if a server that the job needs is missing, or if the data cannot be prepared.
    pub fn run(&mut self, only: Option<Schedule>, operator: &Operator<'_>) -> Result<JobAudit, Error> {
        let mut audit = self.run_guarded(only, operator).map_err(|error| self.redacted(error))?;
        if let Some(obstacle) = &mut audit.obstacle
            && audit.servers.is_empty()
            && self.guard.obstacle().is_none()
            && let Some(advice) = self.guard.advice_on_privileges(self.job)
        {
            obstacle.advice = format!("{advice} {}", obstacle.advice);
        }
        publish(&mut audit, &self.guard, &mut self.secrets);
        Ok(audit)
    }

    /// Attempts the audit, and does so again if the job turns out to need other files than its views have.
    ///
    /// If the guard has stopped the audit, the results are discarded, and it reports only the reason.
    fn run_guarded(&mut self, only: Option<Schedule>, operator: &Operator<'_>) -> Result<JobAudit, Error> {
        let untested = JobAudit::untested(self.job, only);
        let deadline = self.job.budget.and_then(|budget| Instant::now().checked_add(budget));
        while self.guard.obstacle().is_none() {
            let (result, is_final) = match self.attempt(untested.clone(), operator, deadline) {
                Ok((audit, is_final)) => (Ok(audit), is_final),
                Err(error) => (Err(error), false),
            };
            let has_refusal = !self.guard.refused_writes().is_empty()
                || self.guard.contacts().iter().any(Contact::limits_the_test);
            let unprepared = |problem: &str, output| {
                let problem = format!("The job could not be prepared: {problem}.");
                Ok(JobAudit {
                    obstacle: Some(Obstacle { problem, output, ..Obstacle::default() }),
                    ..untested.clone()
                })
            };
            match result {
                // Nothing in the runs that follow a failure changes it.
                Ok(mut audit) if is_final => {
                    audit.notes.extend(self.guard.obstacle().map(|obstacle| obstacle.problem));
                    return Ok(audit);
                }
                // The loop ends, and the obstacle replaces the result.
                _ if self.guard.obstacle().is_some() => {}
                _ if self.guard.take_restart() => {}
                // The setup or the service may be sound, and have failed only because of the refusal.
                Err(Error::Process(ProcessError::Failed { problem, tail })) if has_refusal => {
                    return unprepared(&problem, tail);
                }
                Err(Error::Refused(message) | Error::Process(ProcessError::Unsupported(message)))
                    if has_refusal =>
                {
                    let mut lines = message.lines().map(str::to_owned);
                    return unprepared(&lines.next().unwrap_or_default(), lines.collect());
                }
                result => return result,
            }
        }
        Ok(JobAudit { obstacle: self.guard.obstacle(), ..untested })
    }

    /// Starts new servers, reaches a verdict on them, and after a failure explains it and tries fixes. Also returns
    /// whether it has gone on to those runs.
    fn attempt(
        &mut self,
        audit: JobAudit,
        operator: &Operator<'_>,
        deadline: Option<Instant>,
    ) -> Result<(JobAudit, bool), Error> {
        let guard = &self.guard;
        let variants = &variants_of(self.job, audit.only);
        let mut testbed =
            Testbed::start(&variants[0].job, &self.schemas, guard, operator, &mut self.secrets)?;
        testbed.deadline = deadline;
        let mut attempt = Attempt { testbed, variants };
        let (mut audit, search_results) = attempt.judge(&audit)?;
        if let Some(failure) = audit.failure() {
            guard.doubt_failure();
            if !guard.is_halted() {
                (operator.fail)(failure.condition.circumstance());
            }
        }
        // Each further run could repeat an effect at an address that the user has not agreed to.
        let is_contained = guard.contacts().iter().all(|contact| contact.access != Access::Unchecked);
        let may_run = is_contained && !guard.is_halted();
        let evidence = attempt.explain(&mut audit, &search_results, may_run);
        if may_run {
            audit.fixes = attempt.try_fixes(&audit, search_results, evidence, |fixes, secrets| {
                let (mut verdict, mut secrets) =
                    (JobAudit { fixes: fixes.to_vec(), ..audit.clone() }, secrets.clone());
                publish(&mut verdict, guard, &mut secrets);
                (operator.announce)(&verdict, &secrets);
            });
        }
        let is_final = may_run && audit.failure().is_some();
        Ok((audit, is_final))
    }

    /// Redacts an error. It ends the audit without a report, so it also names the addresses that were
    /// reached.
    fn redacted(&mut self, error: Error) -> Error {
        if matches!(error, Error::Interrupted) {
            return error;
        }
        let mut message = without_views(&error.to_string());
        if matches!(error, Error::Process(ProcessError::Failed { .. })) {
            message.extend(self.guard.advice_on_privileges(self.job).map(|advice| format!("\n{advice}")));
        }
        for contact in self.guard.contacts().iter().filter(|contact| contact.is_reached()) {
            message += &format!("\nBefore that, a connection was made to {contact}.");
        }
        self.secrets.redact_all(vec![&mut message]);
        Error::Refused(message)
    }
}

/// Adds the connections that the guard has seen to an audit, and redacts it.
fn publish(audit: &mut JobAudit, guard: &Guard, secrets: &mut Secrets) {
    audit.unwatched = guard.unwatched().map(str::to_owned);
    audit.contacts = guard.contacts();
    audit.refused_writes = guard.refused_writes();
    redact::job_audit(audit, secrets, without_views);
}
