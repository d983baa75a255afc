//! Tests an unmodified program: runs two instances of it behind proxies, and compares the data with that of serial runs.
//!
//! `servers` and `bench` provide the data and the processes, and `run` grants their requests through the `gate`.
//! `serial` runs instances one after the other, from which `profile` learns what is a lock and what is data. `search`
//! then has each schedule of the `plan` carried out as a `trial`, and asks the `judge`.

mod bench;
mod bookkeeping;
mod case;
mod compare;
mod endpoint;
mod exchange;
mod gate;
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
mod watch;

use std::collections::BTreeSet;
use std::sync::atomic::AtomicBool;

use fencepost_scenarios::audit::Status;
use fencepost_scenarios::internal::job::{Condition, ConditionResult, Job, JobAudit, Schedule};

use crate::Error;
use bench::Bench;
use profile::{Profile, Refusal};
use search::Search;
use serial::States;
use trace::Trace;

/// Audits a job under every condition, or under `only` one schedule. `progress` gets the finished and the planned runs.
///
/// # Errors
/// Fails if a server that the job needs is missing, or if the data cannot be prepared.
pub fn audit_job(
    job: &Job,
    only: Option<Schedule>,
    stop: &AtomicBool,
    progress: &dyn Fn(u64, u64),
) -> Result<JobAudit, Error> {
    let results =
        Condition::ALL.map(|it| ConditionResult::not_tested(it, "The audit ended before it.")).to_vec();
    let mut audit = JobAudit { job: job.clone(), only, results, ..JobAudit::default() };
    let mut bench = Bench::start(job, stop)?;
    match measure(&mut bench, &mut audit, progress) {
        Err(Error::Interrupted) => audit.interrupted = true,
        other => other?,
    }
    let contacted = bench.servers.gate.log().contacted.clone();
    audit.servers = bench.servers.versions(&contacted);
    Ok(audit)
}

fn measure(bench: &mut Bench<'_>, audit: &mut JobAudit, progress: &dyn Fn(u64, u64)) -> Result<(), Error> {
    let mut states = States::new();
    let profile = match Profile::learn(bench, &mut states) {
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
