//! The results of checking a complete history.

mod contract;

use serde::{Deserialize, Serialize};

use crate::finding::{Assumptions, BlameSet, Finding};
use crate::history::{Hold, LockId};

pub use crate::lock::availability::{Availability, Outage};
pub use contract::{Contract, Line, Promise};

/// The result of running a [`Checker`](crate::Checker) over one history.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Analysis {
    /// True time at which the history ends, in nanoseconds. All open intervals are closed here.
    pub end_ns: u64,
    /// Event and anomaly counts.
    pub counts: Counts,
    /// Measured durations.
    pub times: Times,
    /// Maximal intervals in which several workers believed they held the same lock, ordered by lock and time.
    pub windows: Vec<Window>,
    /// Distinct pairs of grants whose beliefs overlapped for a non-zero time, as `(older, newer)`.
    pub pairs: Vec<(Hold, Hold)>,
    /// The status of each guarantee.
    pub contract: Contract,
    /// Whether every resource that was sent a request recorded its own events. The counts of lost, double and
    /// phantom debits, destroyed updates and stale writes do not cover a resource that recorded none.
    pub data_known: bool,
    /// The first findings, in time order. [`Analysis::findings_total`] counts all of them.
    pub findings: Vec<Finding>,
    /// Number of findings, including those omitted from `findings`.
    pub findings_total: u64,
    /// The parties blamed by at least one finding.
    pub blame: BlameSet,
    /// The assumptions that the history violated, across all findings.
    pub assumptions: Assumptions,
    /// Latency of each acknowledged acquire from invocation to completion, in nanoseconds, in completion
    /// order.
    pub acquire_ns: Vec<u64>,
    /// Number of workers with an acquire pending when the history ended.
    pub waiting_at_end: u64,
}

impl Analysis {
    /// Returns `true` if concurrent acquires took their tokens in the opposite order to their grants. The contract
    /// allows this, but a fence then rejects the current holder.
    pub fn has_misordered_tokens(&self) -> bool {
        self.counts.token_faults > 0 && self.contract.tokens != Line::Broken
    }
}

/// Event and anomaly counts for one history.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Counts {
    /// Operations that were acknowledged.
    pub operations: u64,
    /// Attempts needed to obtain a lock, summed over all acknowledged acquires.
    pub acquire_attempts: u64,
    /// Grants issued by a service or, for a lock without a service, acknowledged acquires.
    pub grants: u64,
    /// Grants whose belief began while another worker believed.
    pub double_holders: u64,
    /// Double holders for which every older holder was dormant: it invoked nothing during the overlap, and
    /// checked its lease before invoking anything afterwards.
    pub double_holders_dormant: u64,
    /// Double holders whose longest overlap was shorter than one round trip.
    pub double_holders_short: u64,
    /// Grants that began while another grant owned the lock.
    pub double_grants: u64,
    /// Distinct jobs started.
    pub jobs: u64,
    /// Starts of a job after its first.
    pub duplicate_runs: u64,
    /// Jobs for which a worker requested a lock, but which no worker started.
    pub jobs_missed: u64,
    /// Jobs that definitely finished: a write or charge was acknowledged, or a read observed its debit.
    pub jobs_finished: u64,
    /// Unfinished jobs that a worker abandoned, or that have an indeterminate write or charge.
    pub jobs_given_up: u64,
    /// The subset of `jobs_given_up` that may have finished, because a write or charge is indeterminate.
    pub jobs_unknown: u64,
    /// Jobs that appear in the history but were neither finished nor given up.
    pub jobs_unfinished: u64,
    /// Writes and charges accepted under a grant that was not the latest.
    pub stale_accepted: u64,
    /// Writes and charges refused under a grant that was not the latest.
    pub stale_rejected: u64,
    /// Stale writes and charges, accepted or refused, whose token is missing or not below the latest token.
    /// No token check can detect them.
    pub stale_undetectable: u64,
    /// Refused requests that were not sent under a superseded grant.
    pub conflicts: u64,
    /// Refused reads.
    pub reads_refused: u64,
    /// Accepted writes and charges.
    pub writes_applied: u64,
    /// Refused writes and charges.
    pub writes_refused: u64,
    /// Debits that were definitely applied but are missing from the final ledger.
    pub lost_debits: u64,
    /// Committed versions overwritten by a write that was computed from an older one.
    pub destroyed_updates: u64,
    /// Destroyed updates whose debit was definitely applied: it was acknowledged, or a read observed it.
    pub destroyed_confirmed: u64,
    /// Debits after the first for the same invoice.
    pub double_debits: u64,
    /// Debits in the final ledger that were never invoked or definitely failed, plus ledgers whose balance
    /// does not match their debits.
    pub phantom_debits: u64,
    /// Grants whose token does not exceed the tokens of all earlier grants.
    pub token_faults: u64,
}

/// Durations measured over one history, in nanoseconds of true time.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Times {
    /// Time during which several workers believed they held the same lock.
    pub double_holder_ns: u64,
    /// Time during which several grants owned the same lock.
    pub double_grant_ns: u64,
    /// Time spent waiting for acquires to complete, with any outcome, summed over workers.
    pub acquiring_ns: u64,
    /// Time spent waiting for releases to complete, summed over workers.
    pub releasing_ns: u64,
    /// The duration of the history multiplied by the number of workers.
    pub all_workers_ns: u64,
    /// Time of belief without ownership, summed over grants.
    pub stale_belief_ns: u64,
    /// Time of ownership without belief, summed over grants.
    pub ghost_owner_ns: u64,
    /// Time during which a worker waited while no owner believed, or while the lock was free but unavailable.
    pub stuck_ns: u64,
    /// Time during which a worker waited while every believing owner was paused.
    pub blocked_ns: u64,
    /// The full length of those intervals in [`Times::stale_belief_ns`] that exceed the tolerance.
    pub stale_belief_over_ns: u64,
    /// The full length of those intervals in [`Times::ghost_owner_ns`] that exceed the tolerance.
    pub ghost_owner_over_ns: u64,
    /// The full length of those intervals in [`Times::stuck_ns`] that exceed the tolerance.
    pub stuck_over_ns: u64,
    /// The full length of those intervals in [`Times::blocked_ns`] that exceed the tolerance.
    pub blocked_over_ns: u64,
    /// The longest interval in which a lock was stuck.
    pub longest_stuck_ns: u64,
    /// Start of the longest stuck interval, or `None` if no lock was stuck.
    pub longest_stuck_from_ns: Option<u64>,
    /// Start of the first stuck interval, or `None` if no lock was stuck.
    pub stuck_from_ns: Option<u64>,
    /// End of the last stuck interval, or `None` if no lock was stuck.
    pub stuck_to_ns: Option<u64>,
    /// Peak number of workers that believed they held the same lock.
    pub max_holders: u32,
    /// The interval length expected even in a healthy system: the longest round trip plus the service's time
    /// granularity.
    pub tolerance_ns: u64,
    /// The longest round trip of an operation unaffected by faults.
    pub round_trip_ns: u64,
}

/// A maximal interval in which several workers believed they held the same lock.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Window {
    /// The contended lock.
    pub lock: LockId,
    /// Inclusive start, in nanoseconds of true time.
    pub from_ns: u64,
    /// Exclusive end, in nanoseconds of true time.
    pub to_ns: u64,
    /// Peak number of concurrent holders.
    pub holders: u32,
}
