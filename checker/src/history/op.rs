//! Operations that workers invoke, and their values.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::{DebitId, Hold, JobId, LockId, OpId, ResourceId, WorkerId};

/// The invocation or completion of an operation.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Op {
    /// Pairs the invocation with its completion. A worker may have several operations in flight, because
    /// renewals run concurrently with its work.
    pub op: OpId,
    /// The invoking worker.
    pub worker: WorkerId,
    /// The kind of operation.
    pub f: F,
    /// The lock, for acquire, renew and release.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lock: Option<LockId>,
    /// The resource, for read, write and charge.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub resource: Option<ResourceId>,
    /// The grant that the operation requests, extends, releases or runs under.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub hold: Option<Hold>,
    /// The value read or to be written.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub value: Option<Value>,
    /// The fencing token returned by an acquire, or carried by a read, write or charge.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub token: Option<u64>,
    /// The requested lease duration, in nanoseconds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ttl_ns: Option<u64>,
    /// The worker's wall clock, in nanoseconds since the Unix epoch.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub wall_ns: Option<i64>,
    /// The reason for a failed or indeterminate outcome.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
    /// The job that the operation belongs to.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub job: Option<JobId>,
    /// For a completed acquire, the number of requests sent. Refused requests definitely had no effect.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub attempt: Option<u32>,
    /// The indeterminate operation that this one retries.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub retry_of: Option<OpId>,
    /// The idempotency key sent with the request.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub idempotency_key: Option<u64>,
    /// For an acknowledged acquire, renewal or release, the true time at which the successful request was sent, in
    /// nanoseconds. `None` means the time of the invocation.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sent_ns: Option<u64>,
    /// For an acknowledged acquire or renewal, the send time plus the lease on the worker's monotonic clock,
    /// converted to nanoseconds of true time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub deadline_ns: Option<u64>,
    /// For an acknowledged acquire or renewal, the party that declared success. `None` means the server.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub decided_by: Option<Decider>,
}

impl Op {
    /// Creates an operation with every optional field set to `None`.
    pub fn new(op: OpId, worker: WorkerId, f: F) -> Self {
        Op {
            op,
            worker,
            f,
            lock: None,
            resource: None,
            hold: None,
            value: None,
            token: None,
            ttl_ns: None,
            wall_ns: None,
            error: None,
            job: None,
            attempt: None,
            retry_of: None,
            idempotency_key: None,
            sent_ns: None,
            deadline_ns: None,
            decided_by: None,
        }
    }
}

/// The kind of an operation, like `:f` in a Jepsen history.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum F {
    /// Acquire the lock. A blocking acquire is one operation from the first request to the grant.
    Acquire,
    /// Extend the lease.
    Renew,
    /// Release the lock.
    Release,
    /// Read the ledger record, or query whether an invoice was charged.
    Read,
    /// Replace the ledger record.
    Write,
    /// Charge an invoice.
    Charge,
    /// Call another service while the lock is held.
    Call,
}

impl F {
    /// Returns the serialized name.
    pub(crate) fn name(self) -> &'static str {
        match self {
            F::Acquire => "acquire",
            F::Renew => "renew",
            F::Release => "release",
            F::Read => "read",
            F::Write => "write",
            F::Charge => "charge",
            F::Call => "call",
        }
    }
}

/// The party that declared an operation successful.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Decider {
    /// A server reported success.
    Server,
    /// A client library inferred success, for example from a majority of replies or a node in a listing.
    Client,
}

/// The result of a read, or the argument of a write or charge.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Value {
    /// The ledger record that a read returned.
    Record(Arc<Record>),
    /// A replacement for the whole ledger record.
    Write(Write),
    /// The invoice status that a read returned.
    Charged(Charged),
    /// A charge to book.
    Charge(Charge),
}

/// The ledger record. A write replaces all of it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Record {
    /// Number of writes and charges that led to this record.
    pub version: u64,
    /// The remaining balance.
    pub balance: i64,
    /// The debits, in booking order.
    pub debits: Vec<DebitId>,
}

/// A write: the record that was read plus one debit.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Write {
    /// The version that the new record was computed from, or `None` for a blind write.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub base_version: Option<u64>,
    /// The debit to add.
    pub debit: Debit,
    /// The new balance.
    pub balance: i64,
    /// The new list of debits, including `debit`.
    pub debits: Vec<DebitId>,
}

/// The charge status of an invoice.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Charged {
    /// The version of the ledger that was read.
    pub version: u64,
    /// The invoice.
    pub invoice: JobId,
    /// The debits booked for the invoice.
    pub debits: Vec<DebitId>,
}

/// A debit that the resource itself appends to the current ledger.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Charge {
    /// The version at which the worker saw the invoice uncharged, or `None` if it did not check.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub base_version: Option<u64>,
    /// The debit to book.
    pub debit: Debit,
}

/// One debit against an invoice.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Debit {
    /// The ID of this attempt.
    pub id: DebitId,
    /// The invoice or job being settled. Applying more than one debit for it is a double debit.
    pub invoice: JobId,
    /// The amount to subtract from the balance.
    pub amount: i64,
}
