//! Events recorded by a resource, in the order in which it processed them.

#![expect(missing_docs, reason = "fields named after their type are self-explanatory")]

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::{F, Hold, OpId, Record, ResourceId, Value, WorkerId};

/// A request, recorded when the resource accepted it.
///
/// Only acknowledged requests are guaranteed to survive a crash. The next [`Recover`] records what did.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Apply {
    pub resource: ResourceId,
    /// The resource's sequence number, shared by accepted and refused requests.
    pub seq: u64,
    /// The applied operation.
    pub op: OpId,
    pub worker: WorkerId,
    /// Read, write or charge.
    pub f: F,
    /// The grant under which the worker sent the request, if any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub hold: Option<Hold>,
    /// The request's fencing token, if any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub token: Option<u64>,
    /// The highest token seen before this request, if any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub bar_before: Option<u64>,
    /// The highest token seen after this request, if any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub bar_after: Option<u64>,
    /// The version that a write or charge was computed from. For a read, see [`Apply::snapshot_version`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub version_read: Option<u64>,
    /// The resource's version after this request.
    pub version: u64,
    /// Whether the resource persists the request before acknowledging it.
    pub durable: bool,
    /// The value written, or `None` for a read.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub value: Option<Value>,
    /// The idempotency key stored with the change, if any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub idempotency_key: Option<u64>,
}

impl Apply {
    /// Returns the outdated version that a read saw because its transaction had taken a snapshot earlier, or `None`
    /// for any other request. The worker asked for that version, so the read is not the resource's fault.
    pub fn snapshot_version(&self) -> Option<u64> {
        self.version_read.filter(|version| self.f == F::Read && *version < self.version)
    }
}

/// A refused request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Refuse {
    pub resource: ResourceId,
    /// The resource's sequence number, shared by accepted and refused requests.
    pub seq: u64,
    /// The refused operation.
    pub op: OpId,
    pub worker: WorkerId,
    /// Read, write or charge.
    pub f: F,
    /// The grant under which the worker sent the request, if any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub hold: Option<Hold>,
    /// The request's fencing token, if any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub token: Option<u64>,
    /// The highest token seen.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub bar: Option<u64>,
    /// The version that the request was computed from.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub version_read: Option<u64>,
    /// The current version.
    pub version: u64,
    pub reason: RefuseReason,
}

/// The reason a resource refused a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum RefuseReason {
    /// The token is below the highest token seen.
    StaleToken,
    /// A later request with the same token, sent to supersede this one, arrived first.
    Overtaken,
    /// The resource requires a token and the request has none.
    NoToken,
    /// The request was not computed from the current version.
    VersionMismatch,
    /// The idempotency key is known, so the charge is already booked.
    DuplicateKey,
}

/// The state that a resource recovered after a crash. It is durable: later crashes cannot roll it back.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Recover {
    pub resource: ResourceId,
    /// The highest token recovered, if any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub bar: Option<u64>,
    /// The recovered ledger record.
    pub record: Arc<Record>,
}
