//! The results of instances that run one after the other. They are the job's specification.
//!
//! An [`Order`] describes such a run, as in "the job, then 34 s pass, then the job again". A runner returns a
//! [`SerialRun`] for each step of it, and `comparison` looks among those for one that equals a concurrent
//! run.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::exchange::Exchange;
use super::state::{Place, State};
use super::{Ending, Program};

/// The number of runs in a recovery. Some queues mark a stalled task in one sweep, and free it in the next.
pub(crate) const RECOVERY_RUNS: u32 = 2;

/// A span of time that the audit skips. It changes no clock: it shortens the lifetimes of Redis keys, and
/// moves stored times back.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct ClockAdvance {
    pub(crate) length: Duration,
    /// The tables, and the patterns of the keys, in which a stored time says when a lease ends.
    pub(crate) places: BTreeSet<Place>,
    /// The part of `length` that passes only for those stored times, and not for the lifetimes of keys.
    #[serde(default, skip_serializing_if = "Duration::is_zero")]
    pub(crate) spared: Duration,
}

/// A serial order of instances.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub(crate) struct Order {
    pub(crate) programs: Vec<Program>,
    /// The index of an instance, and the time that passes before it starts.
    #[serde(rename = "gap")]
    pub(crate) clock_advance: Option<(usize, ClockAdvance)>,
    /// The time that passes before each of the [`RECOVERY_RUNS`], if those follow.
    #[serde(rename = "aftermath")]
    pub(crate) recovery: Option<ClockAdvance>,
    /// The program that runs once more at the end.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) next_run: Option<Program>,
}

impl Order {
    pub(crate) fn of(programs: &[Program]) -> Order {
        Order { programs: programs.to_vec(), ..Order::default() }
    }

    /// Returns the order of the first `length` instances, without any recovery or next run.
    pub(crate) fn prefix(&self, length: usize) -> Order {
        Order {
            clock_advance: self.clock_advance.clone().filter(|(index, _)| *index < length),
            ..Order::of(&self.programs[..length])
        }
    }

    /// Returns the prefix that ends with each instance, and then the whole order with its recovery or next
    /// run.
    pub(crate) fn steps(&self) -> impl Iterator<Item = Order> {
        (1..=self.programs.len()).map(|length| self.prefix(length)).chain([self.clone()])
    }

    /// Returns all the time that is skipped.
    pub(crate) fn skipped(&self) -> ClockAdvance {
        ClockAdvance::total(
            self.clock_advance.as_ref().map(|(_, clock_advance)| clock_advance),
            self.recovery.as_ref(),
        )
    }
}

impl ClockAdvance {
    /// Returns the time by which the lifetimes of keys shrink.
    pub(crate) fn for_keys(&self) -> Duration {
        self.length - self.spared
    }

    /// Returns all the time that a run skips. With a recovery, the same advance is made once for the fault
    /// and once before each of the [`RECOVERY_RUNS`].
    pub(crate) fn total(pause: Option<&ClockAdvance>, recovery: Option<&ClockAdvance>) -> ClockAdvance {
        match recovery {
            Some(ClockAdvance { length, places, spared }) => {
                let [length, spared] = [length, spared].map(|time| *time * (RECOVERY_RUNS + 1));
                ClockAdvance { length, places: places.clone(), spared }
            }
            None => pause.cloned().unwrap_or_default(),
        }
    }
}

/// The state after an order, and what its last instance has done.
#[derive(Clone, Default, Serialize, Deserialize)]
pub(crate) struct SerialRun {
    pub(crate) state: State,
    pub(crate) exchanges: Vec<Exchange>,
    /// The state before and after each exchange that was observed, by the exchange's index.
    pub(crate) observations: BTreeMap<usize, [State; 2]>,
    /// The way in which the last instance has ended, or `None` for the empty order and for further runs.
    pub(crate) ending: Option<Ending>,
    /// The longest time for which an instance has slept between requests, up to this point of the order.
    pub(crate) longest_sleep: Duration,
    /// The end of the instance's output.
    pub(crate) output: Vec<String>,
    /// The status and the start of the body, if its request has failed.
    pub(crate) refusal: Option<String>,
}

impl SerialRun {
    pub(crate) fn has_succeeded(&self) -> bool {
        self.ending.as_ref().is_some_and(Ending::is_success)
    }
}

/// The result of each order that has been run. The empty order stands for the prepared data.
pub(crate) type SerialRuns = BTreeMap<Order, SerialRun>;
