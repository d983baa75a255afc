//! Events recorded by a lock service at the instant they take effect on a server.

#![expect(missing_docs, reason = "fields named after their type are self-explanatory")]

use serde::{Deserialize, Serialize};

use super::{Hold, LockId, NodeId, OpId};

/// A grant, a renewal or a revival.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Tenure {
    pub server: NodeId,
    pub lock: LockId,
    pub hold: Hold,
    /// The fencing token minted with the grant, if any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub token: Option<u64>,
    /// The TTL applied, in nanoseconds, or `None` if the tenure does not expire.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ttl_ns: Option<u64>,
    /// The operation that caused this event.
    #[serde(flatten)]
    pub by: By,
}

/// The end of a tenure.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct End {
    pub server: NodeId,
    pub lock: LockId,
    /// The grant that ended.
    pub hold: Hold,
    pub cause: EndCause,
    /// The operation that ended the tenure.
    #[serde(flatten)]
    pub by: By,
}

/// The operation that caused a service event.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct By {
    /// The operation, or `None` for a spontaneous event such as expiry.
    #[serde(default, rename = "by_op", skip_serializing_if = "Option::is_none")]
    pub op: Option<OpId>,
    /// The grant under which the operation ran. Differs from the event's grant if a client ended or altered a
    /// tenure that it did not own.
    #[serde(default, rename = "by_hold", skip_serializing_if = "Option::is_none")]
    pub hold: Option<Hold>,
}

/// The reason a tenure ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum EndCause {
    /// The server's clock passed the deadline, whether or not the lock was accessed afterwards.
    Expired,
    /// The holder released the lock, and the server verified ownership.
    Released,
    /// A client deleted the lock without an ownership check (plain `DEL`, a reaper, unlock by name).
    Deleted,
    /// Another client's extension replaced the tenure.
    Extended,
    /// The server evicted the lock to free memory, or killed the session.
    Evicted,
    /// The server lost the grant through a failover, a restart or a non-durable write.
    Forgotten,
    /// The server's clock was stepped past the deadline.
    Clock,
}

/// A change in whether a server would acknowledge a renewal.
///
/// A grant implicitly makes its server an authority, and an end revokes that. Only exceptions are recorded,
/// such as a demoted primary that still responds.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Authority {
    pub server: NodeId,
    pub lock: LockId,
    pub hold: Hold,
    /// Whether the server would acknowledge a renewal from now on.
    pub acknowledges: bool,
}

/// A change in whether a free lock can be acquired.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Block {
    pub server: NodeId,
    pub lock: LockId,
    /// Whether the server now refuses acquires even though the lock has no owner.
    pub blocked: bool,
}
