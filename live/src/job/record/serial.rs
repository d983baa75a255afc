//! The results of instances that run one after the other. They are the job's specification.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::exchange::Exchange;
use super::state::{Place, State};
use super::{Ending, Program};

/// The number of runs in a recovery. Some queues mark a stalled task in one sweep, and free it in the next.
pub(crate) const RECOVERY_RUNS: u32 = 2;

/// The time that passes while an instance is paused.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct ClockAdvance {
    pub(crate) length: Duration,
    /// The tables, and the patterns of the keys, in which a stored time says when a lease ends.
    pub(crate) places: BTreeSet<Place>,
}

/// A serial order of instances.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub(crate) struct Order {
    pub(crate) programs: Vec<Program>,
    /// The time that passes before the instance with this index.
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

    pub(crate) fn prefix(&self, length: usize) -> Order {
        Order {
            clock_advance: self.clock_advance.clone().filter(|(index, _)| *index < length),
            ..Order::of(&self.programs[..length])
        }
    }

    /// Returns the order up to each of its instances, and then with its recovery.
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
    pub(crate) fn total(pause: Option<&ClockAdvance>, recovery: Option<&ClockAdvance>) -> ClockAdvance {
        match recovery {
            Some(clock_advance) => {
                ClockAdvance { length: clock_advance.length * (RECOVERY_RUNS + 1), ..clock_advance.clone() }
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
    /// The state before and after each exchange that was observed, by its index.
    pub(crate) observations: BTreeMap<usize, [State; 2]>,
    pub(crate) ending: Option<Ending>,
    pub(crate) longest_sleep: Duration,
    pub(crate) output: Vec<String>,
    /// The status and the start of the body, if its request has failed.
    pub(crate) refusal: Option<String>,
}

impl SerialRun {
    pub(crate) fn has_succeeded(&self) -> bool {
        self.ending.as_ref().is_some_and(Ending::is_success)
    }
}

/// The result of each of some orders.
pub(crate) type SerialRuns = BTreeMap<Order, SerialRun>;
