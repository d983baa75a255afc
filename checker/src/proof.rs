//! Decides whether a design can lose or double a debit, by visiting every state of a small, untimed model.
//!
//! Whether a fence protects the data does not depend on timing, so the model has no clocks. A lease simply can end at any
//! step. `model` is the specification, and the [`Facts`] of a design say which of its steps are possible.
//!
//! The model shares no logic with the simulation, so that each can reveal the other's mistakes.

mod model;
mod search;
#[cfg(test)]
mod tests;

use serde::Serialize;

use crate::history::{FenceMode, RestartPolicy, RetryPolicy};

pub use model::{Anomaly, CLIENTS, RETRIES, Reaction, Response, Step};

/// What can happen in a design.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub struct Facts {
    /// The work that each client does under the lock.
    pub job: Job,
    /// The check that the storage makes.
    pub fence: FenceMode,
    /// What a client does after a write that got no response.
    pub retry_writes: RetryPolicy,
    /// What a client does if it restarts with a write in flight.
    pub restart: RestartPolicy,
    /// Whether a client reads the data before it has the lock.
    pub reads_before_lock: bool,
    /// Whether a client waits until the lock is free. Otherwise there is no lock, or clients bypass it.
    pub waits_for_lock: bool,
    /// Whether a lease or a session can end while its holder works.
    pub lease_can_end: bool,
    /// Whether the service can lose a grant.
    pub grant_can_be_lost: bool,
    /// Whether two grants can have the same token.
    pub token_can_repeat: bool,
    /// Whether the storage can lose a write that it has acknowledged.
    pub data_can_roll_back: bool,
    /// Whether the storage executes a request only while its sender has the lock.
    pub shares_transaction: bool,
}

/// The work that a client does under the lock.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Job {
    /// Reads the ledger, and writes all of it back with the client's own debit added.
    Update,
    /// Has the storage add the client's own debit to the ledger, as `balance = balance - x` does.
    AtomicUpdate,
    /// Charges the invoice that all clients share, unless a read shows that it is charged.
    CheckedCharge,
    /// Reads, and then charges that invoice whatever the result.
    UncheckedCharge,
    /// Charges that invoice without a read.
    BlindCharge,
}

impl Job {
    /// Returns `true` if each client has a debit of its own to make. Otherwise all want to make the same one.
    pub fn is_update(self) -> bool {
        matches!(self, Job::Update | Job::AtomicUpdate)
    }
}

/// The result of a search.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// No reachable state has an anomaly.
    Safe {
        /// The number of reachable states.
        states: usize,
    },
    /// An anomaly is reachable.
    Unsafe(Counterexample),
}

/// A shortest path to an anomaly.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Counterexample {
    /// The steps from the initial state.
    pub steps: Vec<Step>,
    /// The anomaly after the last step.
    pub anomaly: Anomaly,
}

impl Facts {
    /// Searches the model.
    pub fn verdict(&self) -> Verdict {
        search::remembered(*self)
    }

    /// Returns `true` if no reachable state has an anomaly.
    pub fn is_safe(&self) -> bool {
        matches!(self.verdict(), Verdict::Safe { .. })
    }

    /// Returns a shortest path to an anomaly, if there is one.
    pub fn counterexample(&self) -> Option<Counterexample> {
        match self.verdict() {
            Verdict::Unsafe(counterexample) => Some(counterexample),
            Verdict::Safe { .. } => None,
        }
    }
}
