//! Tests an unmodified program: runs two instances of it behind proxies, and compares the data with that of serial runs.
//!
//! `servers` and `bench` provide the data and the processes, and `run` grants their requests through the `gate`.
//! `serial` runs instances one after the other, from which `profile` learns what is a lock and what is data. `search`
//! then has each schedule of the `plan` carried out as a `trial`, and asks the `judge`. The `guard` keeps the
//! job from other servers throughout.

mod bench;
mod bookkeeping;
mod case;
mod compare;
mod endpoint;
mod exchange;
mod gate;
mod guard;
mod instance;
mod judge;
mod keys;
mod lens;
mod mask;
mod mistake;
mod part;
mod plan;
mod profile;
mod record;
mod run;
mod schema;
mod search;
mod serial;
mod servers;
mod share;
mod state;
mod story;
mod tables;
mod tally;
mod timers;
mod trace;
mod trial;
mod variables;
mod watch;

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, Ordering};

use fencepost_logs::internal::Secrets;
use fencepost_scenarios::audit::Status;
use fencepost_scenarios::internal::job::{
    Access, Condition, ConditionResult, Contact, Job, JobAudit, Obstacle, Schedule,
};

use crate::{Error, ProcessError, redact};
use bench::Bench;
use guard::Guard;
use profile::{Profile, Refusal};
use schema::Schema;
use search::Search;
use serial::States;
use trace::Trace;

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
        match measure(&mut bench, &mut audit, &mut self.secrets, operator.progress) {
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

fn measure(
    bench: &mut Bench<'_>,
    audit: &mut JobAudit,
    secrets: &mut Secrets,
    progress: &dyn Fn(u64, u64),
) -> Result<(), Error> {
    let mut states = States::new();
    let profile = Profile::learn(bench, &mut states);
    states.values().for_each(|serial| serial.state.rows.learn_secrets(secrets));
    let profile = match profile {
        Ok(profile) => profile,
        Err(Refusal::Fatal(error)) => return Err(error),
        Err(Refusal::Obstacle(obstacle)) => {
            audit.obstacle = Some(*obstacle);
            return Ok(());
        }
    };
    let stages = plan::stages(&profile, audit.job.has_rival());
    if let Some(schedule) = audit.only {
        let trace = stages
            .iter()
            .find(|it| (it.0.is_swapped, it.0.is_later_run) == (schedule.is_swapped, schedule.is_later_run));
        let lacks = |trace: &Trace, stop| {
            stop >= trace.exchanges.len()
                || schedule.condition == Condition::Expiry && trace.expiry(Some(stop)).is_none()
        };
        if trace.is_none_or(|it| schedule.stop.is_some_and(|stop| lacks(it.1, stop))) {
            let advice = "its requests have changed; run the audit without --schedule";
            return Err(Error::Refused(format!("the job has no schedule {schedule}\n{advice}")));
        }
    }
    audit.trace = story::alone(&profile.traces[0].exchanges, &profile);
    audit.requests = (
        stages.iter().map(|it| it.1.exchanges.len()).sum(),
        stages.iter().map(|it| plan::sample(it.1).len()).sum(),
    );
    audit.compared = BTreeSet::from_iter(profile.touched.iter().map(|it| it.0.clone())).into_iter().collect();
    audit.notes.extend(profile.is_redirected.then(|| {
        "The service responds with a redirect. If that leads to a login page, pass credentials with --header.".to_owned()
    }));
    let result = Search { bench, profile: &profile, states, progress, starts_together: true }.run(audit);
    audit.excluded = profile.lens.excluded.take().into_iter().collect();
    let unused = audit.job.ignored.iter().filter(|it| !audit.excluded.contains(it));
    audit.notes.extend(unused.map(|it| format!("--ignore {it} matches nothing that the job changes.")));
    // A key that skipped time outlasts is compared in every other run.
    audit.excluded.retain(|it| !audit.compared.contains(it));
    // A stale allowance would hide the return of a defect.
    let passed = audit
        .results
        .iter()
        .filter(|it| it.status == Status::Passed && audit.job.allowed.contains(&it.condition));
    audit.notes.extend(
        passed.map(|it| format!("--allow {} is not needed: that condition passed.", it.condition.name())),
    );
    result
}
