//! Tests an unmodified program: runs two instances of it behind proxies, and compares the data with that of serial runs.
//!
//! An audit has four stages. `servers` hold the data and the requests, and `execution` runs instances on them and leaves a
//! `record` of each run. `comparison` judges those records, and `explanation` words the result. The `search` chooses the
//! runs, and gets them from a `lab`: real servers, or a `recording`. The `guard` keeps the job from other servers throughout.

mod comparison;
mod execution;
mod explanation;
mod guard;
mod lab;
mod record;
mod recording;
mod search;
mod servers;

use std::sync::atomic::{AtomicBool, Ordering};

use fencepost_logs::internal::Secrets;
use fencepost_scenarios::internal::job::{
    Access, Condition, ConditionResult, Contact, Job, JobAudit, Obstacle, Schedule,
};

use crate::{Error, ProcessError, redact};
use execution::LiveLab;
use execution::bench::Bench;
use guard::Guard;
use recording::{RECORD_TO, Recording};
use search::measure;
use servers::schema::Schema;

/// The user's side of a running audit.
pub struct Operator<'a> {
    /// Ends the audit early once it is set.
    pub stop: &'a AtomicBool,
    /// Gets the numbers of finished and planned runs.
    pub progress: &'a dyn Fn(u64, u64),
    /// Returns `true` if the job may reach an address outside the audit.
    pub ask: &'a dyn Fn(&Contact) -> bool,
}

/// An audit of one job.
pub struct JobAuditor<'a> {
    job: &'a Job,
    schemas: Vec<Schema>,
    guard: Guard,
    secrets: Secrets,
}

impl<'a> JobAuditor<'a> {
    /// Prepares an audit, and runs nothing. Unless it `can_ask`, [`Operator::ask`] is never called.
    ///
    /// # Errors
    /// Fails if a schema cannot be read, or if the job is to be isolated and its connections cannot be watched.
    pub fn new(job: &'a Job, can_ask: bool) -> Result<Self, Error> {
        let schemas: Vec<Schema> =
            job.schema_paths().into_iter().map(Schema::read).collect::<Result<_, _>>()?;
        // Among the guard's settings, a password that the command repeats would pass for an ordinary word.
        let mut secrets = Secrets::inherited().clone();
        redact::learn_job(job, &mut secrets);
        Ok(JobAuditor { job, guard: Guard::new(job, &schemas, can_ask, &mut secrets)?, schemas, secrets })
    }

    /// Returns the reason why the job's connections cannot be watched, if they cannot.
    pub fn unwatched(&self) -> Option<&str> {
        self.guard.unwatched()
    }

    /// Returns the secrets that have been found so far.
    pub fn secrets(&self) -> &Secrets {
        &self.secrets
    }

    /// Audits the job under every condition, or under `only` one schedule. The result and the error are redacted.
    ///
    /// # Errors
    /// Fails if a server that the job needs is missing, or if the data cannot be prepared.
    pub fn run(&mut self, only: Option<Schedule>, operator: &Operator<'_>) -> Result<JobAudit, Error> {
        let mut audit = self.run_guarded(only, operator).map_err(|error| self.redacted(error))?;
        audit.unwatched = self.unwatched().map(str::to_owned);
        audit.contacts = self.guard.contacts();
        redact::job_audit(&mut audit, &mut self.secrets);
        Ok(audit)
    }

    /// Starts again after each question, and discards the results of a job that has tried to reach a database.
    fn run_guarded(&mut self, only: Option<Schedule>, operator: &Operator<'_>) -> Result<JobAudit, Error> {
        let results = Condition::ALL.map(|it| ConditionResult::not_tested(it, "The audit ended before it."));
        let untested =
            JobAudit { job: self.job.clone(), only, results: results.to_vec(), ..JobAudit::default() };
        while self.guard.obstacle().is_none() {
            let result = self.attempt(untested.clone(), operator);
            let is_stopped = || operator.stop.load(Ordering::Relaxed);
            match (result, self.guard.questions().first()) {
                _ if self.guard.obstacle().is_some() => {}
                (_, Some(question)) if !is_stopped() => self.guard.decide(question, (operator.ask)(question)),
                // The setup or the service may be sound, and have failed only because of the refusal.
                (Err(Error::Process(ProcessError::Failed { problem, tail })), _)
                    if self.guard.contacts().iter().any(|contact| contact.access == Access::Refused) =>
                {
                    let problem = format!("The job could not be prepared: {problem}.");
                    let obstacle = Some(Obstacle { problem, output: tail, ..Obstacle::default() });
                    return Ok(JobAudit { obstacle, ..untested });
                }
                (result, _) => return result,
            }
        }
        Ok(JobAudit { obstacle: self.guard.obstacle(), ..untested })
    }

    fn attempt(&mut self, mut audit: JobAudit, operator: &Operator<'_>) -> Result<JobAudit, Error> {
        let mut bench = Bench::start(self.job, &self.schemas, &self.guard, operator.stop, &mut self.secrets)?;
        let mut lab = LiveLab { bench: &mut bench, secrets: &mut self.secrets };
        let result = match std::env::var_os(RECORD_TO) {
            // Without pruning, so that a test can show that pruning changes no verdict.
            Some(path) => {
                let mut recording = Recording::of(&mut lab);
                measure(&mut recording, &mut audit, false, operator.progress)
                    .and_then(|()| recording.save(path.as_ref()))
            }
            None => measure(&mut lab, &mut audit, true, operator.progress),
        };
        match result {
            Err(Error::Interrupted) => audit.interrupted = true,
            other => other?,
        }
        let contacted = bench.servers.gate.log().contacted.clone();
        audit.servers = bench.servers.versions(&contacted);
        Ok(audit)
    }

    /// An error ends the audit without a report, so it also names the addresses that have been reached.
    fn redacted(&mut self, error: Error) -> Error {
        if matches!(error, Error::Interrupted) {
            return error;
        }
        let mut message = error.to_string();
        for contact in self.guard.contacts().iter().filter(|contact| contact.access != Access::Refused) {
            message += &format!("\nBefore that, a connection was made to {contact}.");
        }
        self.secrets.redact_all(vec![&mut message]);
        Error::Refused(message)
    }
}
