//! The history header, which declares the nodes, workers, locks and resources.

use serde::{Deserialize, Serialize};

use super::{FenceMode, FencePromise, NodeId};

/// Name and version of the format. Fields are added, never renamed or reused.
pub const SCHEMA: &str = "fencepost.history/1";

/// The first line of a history.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Header {
    /// The format identifier: [`SCHEMA`], or [that of format 2](super::compact::SCHEMA) for a long ledger.
    pub schema: String,
    /// Machine names, indexed by [`NodeId`].
    pub nodes: Vec<String>,
    /// Workers, indexed by [`WorkerId`](super::WorkerId).
    pub workers: Vec<Worker>,
    /// Locks, indexed by [`LockId`](super::LockId).
    pub locks: Vec<Lock>,
    /// Resources, indexed by [`ResourceId`](super::ResourceId).
    pub resources: Vec<Resource>,
}

/// A task that acquires locks.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Worker {
    /// Display name.
    pub name: String,
    /// The node that runs the worker. The worker dies with it.
    pub node: NodeId,
    /// The lease check that the worker performs before it writes.
    pub check: CheckDepth,
    /// Lease renewal interval, in nanoseconds, or `None` if the worker never renews.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub renew_every_ns: Option<u64>,
    /// The policy for requests with an unknown outcome.
    pub retry: RetryPolicy,
    /// The policy, after a restart, for a job whose write or charge received no response.
    #[serde(default, skip_serializing_if = "RestartPolicy::is_forget")]
    pub restart: RestartPolicy,
}

/// A client's method of checking that it still holds its lock.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum CheckDepth {
    /// The client never checks.
    None,
    /// A timer stops the work at the deadline.
    Timer,
    /// The client compares its clock with the deadline immediately before each write.
    BeforeWrite,
}

/// A client's policy for requests with an unknown outcome.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum RetryPolicy {
    /// Gives up.
    Never,
    /// Resends the same request.
    Identical,
    /// Reads again and sends a new request. This is a bug unless the resource deduplicates.
    Recompute,
}

/// A restarted client's policy for a job whose write or charge was in flight when the process died.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum RestartPolicy {
    /// Abandons the job.
    #[default]
    Forget,
    /// Checks under the lock whether the job is done, and repeats it only if not.
    Ask,
    /// Repeats the job without checking. This is a bug unless the resource deduplicates.
    Redo,
}

impl RestartPolicy {
    fn is_forget(&self) -> bool {
        *self == RestartPolicy::Forget
    }
}

/// A lock and the guarantees of its service.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Lock {
    /// The lock's name at the service.
    pub name: String,
    /// Whether a service grants the lock. If not, there is no owner view, and contract lines 1 and 2 do not
    /// apply.
    pub service: bool,
    /// Duration of a grant or renewal at the service, in nanoseconds.
    pub ttl_ns: u64,
    /// Maximum rate at which the service's clock may gain under its guarantee, in parts per million.
    #[serde(default)]
    pub clock_rate_bound_ppm: u64,
    /// Resolution of the service's clock, in nanoseconds. A tenure may end this much early.
    #[serde(default)]
    pub granularity_ns: u64,
    /// Time for which the service guarantees not to grant a lost lock again, in nanoseconds.
    #[serde(default)]
    pub lock_delay_ns: u64,
    /// Whether a grant lasts as long as the session that requested it. If so, `ttl_ns` is the period of
    /// silence after which the service may end the session.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub by_session: bool,
    /// The source of the lock's fencing tokens.
    pub tokens: TokenOrigin,
}

/// A source of fencing tokens.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum TokenOrigin {
    /// The lock has no tokens.
    None,
    /// Minted by the service in the same atomic step as the grant.
    WithGrant,
    /// Taken from a counter after the grant (a bug).
    Apart,
    /// Taken from a clock (a bug).
    Clock,
    /// Shared between several grants (a bug).
    Shared,
}

/// A protected resource and its guarantees.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Resource {
    /// Display name.
    pub name: String,
    /// The validation that the resource applies to requests.
    pub fence: FenceMode,
    /// Whether the lock and the data share a store, which rejects a change once the lock has been granted to
    /// another worker.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub with_lock: bool,
    /// The initial balance.
    pub balance: i64,
}

impl Resource {
    /// Returns the combined guarantees of `fence` and `with_lock`.
    pub fn promise(&self) -> FencePromise {
        FencePromise { owner: self.with_lock, ..self.fence.promise() }
    }
}
