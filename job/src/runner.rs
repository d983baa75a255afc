//! The interface through which the search gets its runs.
//!
//! Everything that starts a process is behind [`Runner`]. `execution` implements it on real servers and
//! `recording` on stored results, so the tests can run the whole search without a server.

use std::fmt;
use std::time::Duration;

use fencepost_servers::process;

use super::comparison::expiry::Expiry;
use super::comparison::profile::Profile;
use super::record::exchange::RequestId;
use super::record::serial::{Order, SerialRun, SerialRuns};
use super::record::{Program, ServerInfo, Trial};
use crate::error::Error;
use crate::settings::Schedule;

/// The reason why a run has no result.
pub(crate) enum Abort {
    /// An instance broke a limit, but the audit can go on. The lines are the end of its output.
    Limit(Breach, Vec<String>),
    /// The audit cannot go on.
    Fatal(Error),
}

/// The limit that an instance has broken. It is displayed as its `problem`.
pub(crate) struct Breach {
    /// A phrase that completes "an instance ...", as in "did not finish within 30 s".
    pub(crate) problem: String,
    /// Sentences that say what each instance was waiting for, or `None` if one may only have been slow.
    pub(crate) waits: Option<String>,
}

impl Breach {
    /// Returns the sentences that follow the problem of a trial.
    pub(crate) fn advice(&self) -> &str {
        self.waits.as_deref().unwrap_or("If it is slow, raise --timeout.")
    }
}

impl fmt::Display for Breach {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.problem)
    }
}

impl Abort {
    /// Returns the error for a run without which the audit cannot go on.
    pub(crate) fn into_error(self) -> Error {
        match self {
            Abort::Limit(problem, tail) => {
                process::Error::Failed { problem: format!("an instance {problem}"), tail }.into()
            }
            Abort::Fatal(error) => error,
        }
    }
}

impl From<Error> for Abort {
    fn from(error: Error) -> Abort {
        Abort::Fatal(error)
    }
}

impl From<process::Error> for Abort {
    fn from(error: process::Error) -> Abort {
        Abort::Fatal(error.into())
    }
}

/// The reason for a serial run. The names of the variants are keys of stored recordings.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Purpose {
    /// The first run. It fills caches, such as that of Redis's scripts, and shows how to tell that the job
    /// has finished. Sequences skip some IDs, which shows where those end up.
    WarmUp,
    /// A run in which the state is read after each request, to learn the effect of each.
    Observe,
    /// A run of which only the result is needed, for a comparison.
    Compare,
}

/// The parameters of a trial: a schedule, and the details of carrying it out.
#[derive(Clone)]
pub(crate) struct Experiment {
    pub(crate) schedule: Schedule,
    /// The time that passes after the fault.
    pub(crate) expiry: Option<Expiry>,
    /// The real time that passes before the `expiry` is skipped, so that real timers can fire.
    pub(crate) real_wait: Duration,
    /// Whether B is already waiting while the lease of a killed A runs down.
    pub(crate) has_waiter: bool,
    /// Whether further runs get the chance to repair the data.
    pub(crate) has_recovery: bool,
    /// Whether A resumes once B has had the time for its work, instead of when B has ended. A job with a time
    /// limit of its own needs that shorter pause.
    pub(crate) is_brief: bool,
    /// The program that runs once more at the end.
    pub(crate) next_run: Option<Program>,
    /// Whether B is left waiting for all of `--max-wait`. That follows from the schedule and the search, so it is not
    /// part of the key.
    pub(crate) waits_long: bool,
    /// An instance and one of its requests, which waits until the other has done all that it can. Only the
    /// explanation of a failure uses this, so it is not part of the key.
    pub(crate) deferred: Option<(usize, RequestId)>,
}

impl Experiment {
    pub(crate) fn new(schedule: Schedule, expiry: Option<Expiry>) -> Experiment {
        Experiment {
            schedule,
            expiry,
            real_wait: Duration::ZERO,
            has_waiter: false,
            has_recovery: false,
            is_brief: false,
            next_run: None,
            waits_long: false,
            deferred: None,
        }
    }

    /// Returns a text that is equal for equal experiments. Stored recordings use it as a key, so its wording
    /// must not change.
    pub(crate) fn key(&self) -> String {
        let Experiment {
            schedule,
            expiry,
            real_wait,
            has_waiter,
            has_recovery,
            is_brief,
            next_run,
            waits_long: _,
            deferred: _,
        } = self;
        let next = next_run.map(|program| format!(", then {program}")).unwrap_or_default();
        let brief = if *is_brief { ", brief" } else { "" };
        let skipped = expiry.as_ref().map_or(0, |expiry| expiry.clock_advance.length.as_secs());
        let waited = real_wait.as_millis();
        format!(
            "{schedule}, skips {skipped} s, waits {waited} ms, waiter {has_waiter}, aftermath {has_recovery}{brief}{next}"
        )
    }
}

/// A source of runs: real servers, or a recording of them.
pub(crate) trait Runner {
    /// Runs an order. Returns the result after each instance, and then that after its recovery or next run,
    /// if any.
    fn serial(&mut self, order: &Order, purpose: Purpose) -> Result<Vec<SerialRun>, Abort>;

    /// Runs A and B concurrently. Returns `None` if A did not reach the stop of the schedule.
    fn trial(&mut self, profile: &Profile, experiment: &Experiment) -> Result<Option<Trial>, Abort>;

    /// Announces the experiments that are likely to follow, in place of those announced before. A runner may
    /// start them early.
    fn expect(&mut self, _profile: &Profile, _experiments: Vec<Experiment>) {}

    /// Returns the facts that the servers have gathered about the job so far.
    fn server_info(&mut self) -> Result<ServerInfo, Abort>;

    /// Returns the longest timeout that the job has set for its database sessions and that is no longer than
    /// the `lease`, or `None` if there is none. Timeouts of transactions count only if it `has_transaction`.
    fn session_timer(&mut self, lease: Duration, has_transaction: bool) -> Result<Option<Duration>, Abort>;

    /// Runs an order, and adds the result of each of its prefixes.
    fn run_into(
        &mut self,
        serial_runs: &mut SerialRuns,
        order: &Order,
        purpose: Purpose,
    ) -> Result<(), Abort> {
        serial_runs.insert(Order::default(), SerialRun::default());
        serial_runs.extend(order.steps().zip(self.serial(order, purpose)?));
        Ok(())
    }
}
