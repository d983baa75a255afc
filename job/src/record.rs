//! The results of runs, as plain data.
//!
//! `execution` produces these types, and `search`, `comparison` and `explanation` read them. A concurrent run
//! leaves a [`Trial`], and a serial one a [`serial::SerialRun`]. Both consist of requests (`exchange`) and of
//! the data on the servers (`state`).
//!
//! The tests load these types from stored recordings, so their serialised names and forms must not change.

pub(crate) mod exchange;
pub(crate) mod mask;
pub(crate) mod patch;
pub(crate) mod serial;
pub(crate) mod stack;
pub(crate) mod state;

use std::collections::BTreeSet;
use std::sync::LazyLock;
use std::time::{Duration, Instant, UNIX_EPOCH};

use serde::{Deserialize, Serialize};

use self::exchange::Exchange;
use self::serial::ClockAdvance;
use self::state::State;

/// The index of the instance that is paused or suffers the fault in a trial.
pub(crate) const A: usize = 0;
/// The index of the instance that runs meanwhile. It is also called the rival, whichever program it runs.
pub(crate) const B: usize = 1;
/// The index of a second run of B during the same pause, which only some trials have.
pub(crate) const B_AGAIN: usize = 2;

/// The program that an instance runs: [`JOB`] or [`RIVAL`].
pub(crate) type Program = usize;
/// The program of `--job`. Without a rival, every instance runs it.
pub(crate) const JOB: Program = 0;
/// The program of `--rival` or `--rival-request`.
pub(crate) const RIVAL: Program = 1;

/// A time since the Unix epoch.
pub(crate) type Timestamp = Duration;

/// Returns the current time. It advances with the monotonic clock, so that events stay in order if the
/// system's clock is set.
pub(crate) fn now() -> Timestamp {
    static START: LazyLock<(Timestamp, Instant)> =
        LazyLock::new(|| (UNIX_EPOCH.elapsed().unwrap_or_default(), Instant::now()));
    let (wall_time, instant) = *START;
    wall_time + instant.elapsed()
}

/// An action of the audit during a trial, as the report's timeline shows it.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum Fault {
    /// A is paused before the request with this text.
    Pause(String),
    /// A's lease expires. This is its length, if that is known.
    Expiry(Option<Duration>),
    /// The database ends the sessions that hold A's locks.
    SessionEnd,
    /// A continues after its pause.
    Resume,
    /// All instances have ended, and further runs get the chance to repair the data.
    #[serde(rename = "Aftermath")]
    Recovery,
    /// All instances have ended, and this program runs once more.
    NextRun(Program),
}

/// A fault and the time at which it was injected.
#[derive(Clone, Serialize, Deserialize)]
#[serde(from = "(Timestamp, Fault)", into = "(Timestamp, Fault)")]
pub(crate) struct TimedFault {
    pub(crate) time: Timestamp,
    pub(crate) fault: Fault,
}

impl From<(Timestamp, Fault)> for TimedFault {
    fn from((time, fault): (Timestamp, Fault)) -> TimedFault {
        TimedFault { time, fault }
    }
}

impl From<TimedFault> for (Timestamp, Fault) {
    fn from(timed: TimedFault) -> Self {
        (timed.time, timed.fault)
    }
}

/// The way in which an instance has ended.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Ending {
    /// It has exited with this code, or `None` on a signal.
    Exited(Option<i32>),
    /// The service has responded with this status, or `None` if it has closed the connection.
    Responded(Option<u16>),
    /// The function has returned.
    Returned,
    /// The function has raised an error of this class.
    Raised(String),
    /// The audit has killed it, as a fault or because it was stuck.
    Killed,
    /// It never exits, and was stopped once the data had settled.
    Idle,
}

impl Ending {
    pub(crate) fn is_success(&self) -> bool {
        matches!(
            self,
            Ending::Exited(Some(0)) | Ending::Responded(Some(..400)) | Ending::Returned | Ending::Idle
        )
    }

    /// Returns `true` if the process has answered a request or a call, and awaits the next.
    pub(crate) fn is_answer(&self) -> bool {
        matches!(self, Ending::Responded(Some(_)) | Ending::Returned | Ending::Raised(_))
    }

    /// Like [`Ending::describe`], with the text of the instance's `refusal` if it has one.
    pub(crate) fn describe_with(&self, refusal: Option<&String>) -> String {
        match (self, refusal) {
            (Ending::Raised(_), Some(text)) => format!("raises \"{text}\""),
            (_, Some(text)) => format!("responds with \"{text}\""),
            (_, None) => self.describe(),
        }
    }

    /// Returns a phrase such as `exits with 1`, to follow the instance's name.
    pub(crate) fn describe(&self) -> String {
        match self {
            Ending::Exited(Some(code)) => format!("exits with {code}"),
            Ending::Exited(None) => "dies of a signal".to_owned(),
            Ending::Responded(Some(status)) => format!("responds with {status}"),
            Ending::Responded(None) => "closes the connection without a response".to_owned(),
            Ending::Returned => "returns".to_owned(),
            Ending::Raised(_) => "raises an error".to_owned(),
            Ending::Killed => "is killed".to_owned(),
            Ending::Idle => "is idle, and is stopped".to_owned(),
        }
    }
}

/// The reason why an instance cannot go on.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Wait {
    /// It waits for a row or a table. A timeout there raises an error, which is hard to ignore, so `wait` is
    /// not tested for it.
    Row,
    /// It waits for any other lock, by blocking or by polling. It might give up and go ahead without the
    /// lock.
    Lock,
}

/// An instance that has taken part in a trial.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Participant {
    pub(crate) program: Program,
    /// The way in which it has ended and the time of that, or `None` if it has not.
    pub(crate) ending: Option<(Ending, Timestamp)>,
    /// The end of its output, if it has exited with an error.
    pub(crate) output: Vec<String>,
    /// The status and the start of the body, if its request has failed.
    pub(crate) refusal: Option<String>,
}

/// The requests, faults and final data of a concurrent run.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Record {
    /// The exchanges that were granted, in that order.
    pub(crate) exchanges: Vec<Exchange>,
    /// The instances, indexed by [`A`], [`B`] and [`B_AGAIN`].
    pub(crate) instances: Vec<Participant>,
    pub(crate) faults: Vec<TimedFault>,
    pub(crate) state: State,
}

impl Record {
    /// Returns the exchanges of one instance.
    pub(crate) fn of(&self, instance: usize) -> Vec<&Exchange> {
        self.exchanges.iter().filter(|exchange| exchange.instance == instance).collect()
    }

    /// Returns the time at which A went on after its pause, or `None` if the schedule has no pause.
    pub(crate) fn resumption(&self) -> Option<Timestamp> {
        self.faults.iter().find(|timed| matches!(timed.fault, Fault::Resume)).map(|timed| timed.time)
    }

    pub(crate) fn ending(&self, instance: usize) -> Option<&Ending> {
        self.instances[instance].ending.as_ref().map(|(ending, _)| ending)
    }

    pub(crate) fn has_succeeded(&self, instance: usize) -> bool {
        self.ending(instance).is_some_and(Ending::is_success)
    }
}

/// A finished concurrent run, and what was seen on the way.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Trial {
    pub(crate) record: Record,
    pub(crate) notes: Notes,
}

/// The observations about a trial that its requests and final data do not show.
#[derive(Clone, Default, Serialize, Deserialize)]
pub(crate) struct Notes {
    /// The time that was skipped.
    #[serde(rename = "gap")]
    pub(crate) clock_advance: Option<ClockAdvance>,
    /// The time that was skipped before each run of the recovery, or `None` if there was no recovery.
    #[serde(rename = "aftermath")]
    pub(crate) recovery: Option<ClockAdvance>,
    /// The program that runs once more at the end.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) next_run: Option<Program>,
    /// The data before and after B ran during A's pause, unless a table was locked.
    pub(crate) around_rival: Option<[State; 2]>,
    /// The reason why B could not go on while A was paused.
    pub(crate) rival_wait: Option<Wait>,
    /// The time for which B was left to wait, if it never gave up.
    pub(crate) waited: Option<Duration>,
    /// The time from the arrival of A's first request to the end of its pause.
    pub(crate) age_at_resumption: Option<Duration>,
    /// Whether A was delayed for so long that a lease may have expired, although the condition has no expiry.
    pub(crate) has_overrun: bool,
    /// Whether an instance stayed blocked when no other was running.
    pub(crate) is_stuck: bool,
}

/// The facts that the servers have about a job, apart from its data.
#[derive(Clone, Default, Serialize, Deserialize)]
pub(crate) struct ServerInfo {
    /// The start of the audit, in seconds since the Unix epoch.
    pub(crate) origin: f64,
    /// Whether the job has connected to any of the audit's servers.
    pub(crate) has_connected: bool,
    pub(crate) has_tables: bool,
    /// The views, routines and other objects through which a query reads tables that it does not name.
    pub(crate) indirections: BTreeSet<String>,
    /// The name of each partition, with that of a table to which it belongs.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) partitions: Vec<[String; 2]>,
    /// The channels to which the job itself listens.
    pub(crate) subscriptions: BTreeSet<String>,
    /// Whether a request notifies a channel whose name is computed, so that its messages are unknown.
    pub(crate) has_unknown_channel: bool,
}
