//! The results of instances that run one after the other. They are the job's specification.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::exchange::Exchange;
use super::state::{Place, State};
use super::{Ending, Program};

/// The number of runs in an aftermath. Some queues mark a stalled task in one sweep, and free it in the next.
pub(crate) const AFTERMATH_RUNS: u32 = 2;

/// The time that passes while an instance is paused.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct Gap {
    pub(crate) length: Duration,
    /// The tables, and the patterns of the keys, in which a stored time says when a lease ends.
    pub(crate) places: BTreeSet<Place>,
}

/// A serial order of instances.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub(crate) struct Order {
    pub(crate) programs: Vec<Program>,
    /// The time that passes before the instance with this index.
    pub(crate) gap: Option<(usize, Gap)>,
    /// The time that passes before each of the [`AFTERMATH_RUNS`], if those follow.
    pub(crate) aftermath: Option<Gap>,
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
            gap: self.gap.clone().filter(|(index, _)| *index < length),
            ..Order::of(&self.programs[..length])
        }
    }

    /// Returns the order up to each of its instances, and then with its aftermath.
    pub(crate) fn steps(&self) -> impl Iterator<Item = Order> {
        (1..=self.programs.len()).map(|length| self.prefix(length)).chain([self.clone()])
    }

    /// Returns all the time that is skipped.
    pub(crate) fn skipped(&self) -> Gap {
        Gap::total(self.gap.as_ref().map(|(_, gap)| gap), self.aftermath.as_ref())
    }
}

impl Gap {
    pub(crate) fn total(pause: Option<&Gap>, aftermath: Option<&Gap>) -> Gap {
        match aftermath {
            Some(gap) => Gap { length: gap.length * (AFTERMATH_RUNS + 1), ..gap.clone() },
            None => pause.cloned().unwrap_or_default(),
        }
    }
}

/// The state after an order, and what its last instance has done.
#[derive(Clone, Default, Serialize, Deserialize)]
pub(crate) struct Serial {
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

impl Serial {
    pub(crate) fn has_succeeded(&self) -> bool {
        self.ending.as_ref().is_some_and(Ending::is_success)
    }
}

/// The result of each of some orders.
pub(crate) type States = BTreeMap<Order, Serial>;
