//! The experiments that a search can ask for. Everything that starts a process is behind this interface.

use std::time::Duration;

use fencepost_scenarios::internal::job::Schedule;

use super::comparison::expiry::Expiry;
use super::comparison::profile::Profile;
use super::record::serial::{Order, SerialRun, SerialRuns};
use super::record::{Program, ServerInfo, Trial};
use crate::{Error, process};

/// The reason why a run has no result.
pub(crate) enum Abort {
    /// It broke a limit, as this sentence says. The lines are the end of the instance's output.
    Limit(String, Vec<String>),
    /// The audit cannot go on.
    Fatal(Error),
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

/// The reason for a serial run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Purpose {
    /// It warms caches up, and shows when the job has finished. Sequences skip some IDs, which shows where those end up.
    WarmUp,
    /// The state is read after each request.
    Observe,
    Compare,
}

/// The parameters of a trial.
#[derive(Clone)]
pub(crate) struct Experiment {
    pub(crate) schedule: Schedule,
    /// The time that passes after the fault.
    pub(crate) expiry: Option<Expiry>,
    /// The real time that passes before the rest of that is skipped.
    pub(crate) real_wait: Duration,
    /// Whether B is already waiting while the lease of a killed A runs down.
    pub(crate) has_waiter: bool,
    /// Whether further runs get the chance to repair the data.
    pub(crate) has_recovery: bool,
    /// Whether A resumes once B has had the time for its work, instead of when B has ended.
    pub(crate) is_brief: bool,
    /// The program that runs once more at the end.
    pub(crate) next_run: Option<Program>,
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
        }
    }

    /// Returns a text that is equal for equal experiments.
    pub(crate) fn key(&self) -> String {
        let Experiment { schedule, expiry, real_wait, has_waiter, has_recovery, is_brief, next_run } = self;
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
    /// Returns the result of each instance of an order, and then that of its recovery.
    fn serial(&mut self, order: &Order, purpose: Purpose) -> Result<Vec<SerialRun>, Abort>;

    /// Returns `None` if A did not reach the request of the schedule.
    fn trial(&mut self, profile: &Profile, experiment: &Experiment) -> Result<Option<Trial>, Abort>;

    fn server_info(&mut self) -> Result<ServerInfo, Abort>;

    /// Returns the time by which each of the database's timers has fired that fires before a lease ends.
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
