//! Runs one experiment, and decides how far its results can be trusted.
//!
//! A worker of `session` passes in a new [`AuditTrial`]. Its script runs, `invariants` judges the log, and the
//! outcome goes to the queue. Meanwhile, the machine's *lag* is measured: the longest delay of a timer or
//! request. If B has missed a limit of 250 ms while a timer was 300 ms late, the machine may be to blame, so
//! the check is inconclusive instead of failed.

use std::collections::BTreeMap;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::thread;
use std::time::{Duration, Instant};

use fencepost_scenarios::failure::checks::Check;
use fencepost_servers::process;
use fencepost_servers::wire::Role;

use super::experiment::Experiment;
use super::finding::{Inconclusive, Observations, span};
use super::log::{A, B, Log, Mark, Phase, name};
use super::profile::{has_second_attempt, trace};
use super::timing::LAG_TOLERANCE;
use super::trial::{Abort, AuditTrial, HANG_TIMEOUT};
use super::{invariants, script};
use crate::adapter::Ready;
use crate::error::Error;
use crate::testbed::POLL;

/// The results of one run of an experiment.
pub(super) struct ExperimentOutcome {
    pub(super) experiment: Experiment,
    pub(super) log: Log,
    pub(super) ready: Ready,
    pub(super) observations: Observations,
    /// Whether the machine was too busy for the tightest time limits.
    pub(super) is_late: bool,
    /// Whether an adapter exited or broke the protocol.
    pub(super) has_crashed: bool,
}

impl ExperimentOutcome {
    /// Runs an experiment's script, and judges its log.
    ///
    /// # Errors
    /// Fails if a server fails, if the client does not work without a fault, or if the trial is cancelled.
    pub(super) fn of(experiment: &Experiment, mut trial: AuditTrial<'_>) -> Result<Self, Error> {
        trial.begin_evidence();
        let (result, timer_lag) = with_lag(|| script::run(&mut trial, experiment));
        let has_crashed = matches!(result, Err(Abort::Crashed(_)));
        let abort_reason =
            result.map_or_else(|abort| judge_abort(abort, experiment, &mut trial), |()| Ok(None))?;
        trial.cluster.iter().try_for_each(|cluster| cluster.verify())?;
        let (log, mut observations) = (trial.current_log(), std::mem::take(&mut trial.observations));
        match experiment {
            Experiment::Usage(usage) => {
                invariants::judge_usage(&log, trial.profile, *usage, &mut observations)
            }
            // A removal breaks the lock on purpose, and an election has no grants.
            Experiment::Removal(_) | Experiment::Election(..) => {}
            _ => invariants::judge(&log, trial.profile, &mut observations),
        }
        // A failed read may hide a change of the lock, but is expected of a server that the experiment has
        // stopped.
        let has_stopped_servers =
            log.marks.iter().any(|timed| matches!(timed.mark, Mark::Restart | Mark::KillServers(_)));
        let gap_reason = (log.traffic.has_gap && !has_stopped_servers)
            .then(|| "the server's state could not be read".to_owned());
        for reason in abort_reason.into_iter().chain(gap_reason) {
            observations.inconclusive.push(Inconclusive { check: experiment.main_check(), reason });
        }
        let lag = timer_lag.max(request_lag(&log));
        let is_late = lag > LAG_TOLERANCE.of(trial.profile.lease());
        let mut outcome = Self {
            experiment: experiment.clone(),
            log,
            ready: trial.ready.clone(),
            observations,
            is_late,
            has_crashed,
        };
        outcome.discount(lag, trial.profile.lease());
        Ok(outcome)
    }

    /// Makes the results that the machine's `lag` could explain inconclusive.
    fn discount(&mut self, lag: Duration, lease: Duration) {
        let reason = format!("the machine was {} late; lower --parallel or raise --lease", span(lag));
        let Observations { passed, findings, inconclusive, .. } = &mut self.observations;
        for finding in
            findings.extract_if(.., |finding| finding.tolerance.is_some_and(|tolerance| lag > tolerance))
        {
            passed.remove(&finding.check);
            inconclusive.push(Inconclusive { check: finding.check, reason: reason.clone() });
        }
        // Lag can also spoil a run that has no finding. An inconclusive run is retried.
        let undecided = match self.experiment {
            _ if !self.is_late => return,
            // The attempts of a client that rejects a late grant would pass for the steps of one acquire.
            Experiment::Cycle if has_retried_first_acquire(&self.log) => Check::AcquireOwner,
            // A missed renewal would pass for a client that does not renew.
            Experiment::Overstay if self.log.tenures().len() > 1 => Check::RenewOwner,
            // B releases the lock half a lease after the fault, so a wrong grant that is reported later looks
            // right.
            Experiment::StaleWaiter(_)
                if lag > script::STALE_WAITER_WINDOW.of(lease) && findings.is_empty() =>
            {
                Check::Exclusion
            }
            _ => return,
        };
        inconclusive.push(Inconclusive { check: undecided, reason });
    }
}

/// Returns the reason for which a script that ended early leaves its main check inconclusive, or `None` if it
/// does not. Records a hang as a finding.
///
/// # Errors
/// Fails if the audit cannot go on, as when the client does not work even without a fault.
fn judge_abort(
    abort: Abort,
    experiment: &Experiment,
    trial: &mut AuditTrial<'_>,
) -> Result<Option<String>, Error> {
    match abort {
        Abort::Interrupted => Err(Error::Interrupted),
        Abort::FixedName => Err(Error::FixedName),
        Abort::Broken(error) => Err(error.into()),
        // A client that crashes or hangs without a record needs that record.
        Abort::Crashed(_) | Abort::Hung(..) if matches!(experiment, Experiment::Removal(_)) => Ok(None),
        // An adapter has to survive only timeouts and lost connections. The card lists this fault as not
        // tried.
        Abort::Crashed(_) if matches!(experiment, Experiment::Refusal(_)) => Ok(None),
        Abort::NoLeader(problem) if experiment.is_fault_free() => Err(Error::NoGrant(problem)),
        Abort::Crashed(error) if experiment.is_fault_free() => Err(error.into()),
        Abort::Crashed(error) => Ok(Some(crash(&error))),
        Abort::NoGrant(error) => {
            let separator = if error.is_empty() { "" } else { ": " };
            let problem = format!("a client could not acquire a free lock{separator}{error}");
            if *experiment == Experiment::Cycle { Err(Error::NoGrant(problem)) } else { Ok(Some(problem)) }
        }
        Abort::Hung(client, phase) => {
            let problem =
                format!("{}'s {} does not return within {}", name(client), phase.name(), span(HANG_TIMEOUT));
            if experiment.is_fault_free() {
                return Err(Error::Refused(format!(
                    "without any fault, {problem}\nrespond to each request with a newline and a flush, and return \
                     from `acquire` after `wait_ms`"
                )));
            }
            let check = experiment.recovery_check();
            if client == B && has_open_transaction(&trial.current_log(), A) {
                let cause = "A's open transaction holds a row lock, which has no lease. Use one statement in autocommit \
                             mode, or let the server end idle transactions.";
                trial.fail_after_waiting(check, format!("{problem}, with the server in reach. {cause}"));
                // No rival can take the lock at this request, so there is no more to test.
                return Ok(None);
            }
            trial.fail_after_waiting(check, format!("{problem}, with the server in reach."));
            // Otherwise `--allow recovery` would also accept the check that the hang kept from being tested.
            let has_reached_goal = process::lock(&trial.log).marked(Mark::Heal).is_some();
            Ok((check != experiment.main_check() && !has_reached_goal).then_some(problem))
        }
        Abort::Missed(reason) | Abort::NoLeader(reason) => Ok(Some(reason)),
    }
}

/// Returns `true` if a client has an open transaction while the server keeps another client's request
/// waiting. The lock on an uncommitted row is not among the records.
fn has_open_transaction(log: &Log, client: usize) -> bool {
    let (own, others): (Vec<_>, Vec<_>) =
        log.traffic.exchanges.iter().partition(|exchange| exchange.client == client);
    // A later response replaces an earlier one on the same connection.
    let last_responses: BTreeMap<_, _> = own
        .iter()
        .filter_map(|exchange| Some((exchange.session, exchange.responses.last()?.summary)))
        .collect();
    last_responses.values().any(|summary| summary.is_in_transaction)
        && others.iter().any(|exchange| exchange.delivered.is_some() && exchange.ended.is_none())
}

/// Returns the longest delay of a request. The servers and the tap compete for the processor more than a
/// timer does.
fn request_lag(log: &Log) -> Duration {
    let exchanges = || log.traffic.exchanges.iter();
    // A blocking request may be slow because it waits for the lock.
    let served =
        exchanges().filter(|exchange| exchange.requests.iter().all(|request| request.role != Role::MayBlock));
    // No client is to blame for a request that a healthy link did not deliver.
    let healed = log.marked(Mark::Heal);
    let stuck = exchanges().filter(|exchange| {
        healed.is_some_and(|healed| healed < exchange.sent) && exchange.delivered.or(exchange.ended).is_none()
    });
    let delays = served
        .filter_map(|exchange| Some(exchange.ended? - exchange.delivered?))
        .chain(stuck.map(|exchange| exchange.sent.elapsed()));
    delays.max().unwrap_or_default()
}

/// Returns `true` if A needed more than one attempt for the first grant.
fn has_retried_first_acquire(log: &Log) -> bool {
    let end = log.tenures().first().map_or(log.started, |tenure| tenure.granted);
    let mut exchanges = trace(log, A, Phase::Acquire, end);
    exchanges.retain(|exchange| !exchange.is_preliminary());
    has_second_attempt(&exchanges)
}

/// Describes an adapter's crash in one line, with the last line of its output.
fn crash(error: &process::Error) -> String {
    let process::Error::Failed { problem, tail } = error else { return error.to_string() };
    let last = tail.last().map(|line| format!(" ({line})")).unwrap_or_default();
    format!("{}{last}", problem.lines().next().unwrap_or_default())
}

/// Runs `work`, and returns the longest delay of a timer meanwhile.
fn with_lag<T>(work: impl FnOnce() -> T) -> (T, Duration) {
    // Nothing is sent on this channel. Dropping `running` ends the monitor.
    let (running, ended) = mpsc::channel::<()>();
    thread::scope(|scope| {
        let monitor = scope.spawn(move || {
            let (mut lag, mut last) = (Duration::ZERO, Instant::now());
            loop {
                let result = ended.recv_timeout(POLL);
                let slept = std::mem::replace(&mut last, Instant::now()).elapsed();
                lag = lag.max(slept.saturating_sub(POLL));
                if result != Err(RecvTimeoutError::Timeout) {
                    return lag;
                }
            }
        });
        let result = work();
        drop(running);
        (result, monitor.join().unwrap_or(Duration::MAX))
    })
}
