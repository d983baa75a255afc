//! The requests, responses and records of `kv`, the generic store with conditional writes on which custom locks are
//! built.

use std::collections::BTreeMap;

use fencepost_checker::history::{Hold, LockId};
use fencepost_sim::{Message, Node};
use serde::{Deserialize, Serialize};

/// The name of the server's node and of its port.
pub(crate) const SERVICE: &str = "kv";

/// The identifier of one write, like an ETag or a record version number.
///
/// Versions are random, so they have no order and do not repeat after the server loses data.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Version(pub(crate) u64);

pub(crate) type Records = BTreeMap<LockId, Record>;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Record {
    pub(crate) version: Version,
    /// The client's value, as JSON.
    pub(crate) value: String,
    /// The grant that wrote the record, or `None` if a release did.
    pub(crate) owner: Option<Hold>,
    /// The log position at which the owner last changed.
    pub(crate) token: u64,
    /// The server's wall-clock time of the write.
    pub(crate) modified_ns: i64,
}

#[derive(Debug)]
pub(crate) struct Request {
    pub(crate) key: LockId,
    /// `None` for a read.
    pub(crate) write: Option<Write>,
}

#[derive(Clone, Debug)]
pub(crate) struct Write {
    pub(crate) condition: Condition,
    /// `None` deletes the record.
    pub(crate) value: Option<String>,
    pub(crate) phase: Phase,
    /// The version that the client found expired by the server's clock. The server ignores it, except to
    /// record that expiry in the history.
    pub(crate) seen_expired: Option<Version>,
}

#[derive(Clone, Copy, Debug)]
pub(crate) enum Condition {
    Always,
    Absent,
    Matches(Version),
    OwnedBy(Hold),
}

impl Write {
    /// Returns `true` if the condition holds for the current record.
    pub(crate) fn applies_to(&self, old: Option<&Record>) -> bool {
        match self.condition {
            Condition::Always => true,
            Condition::Absent => old.is_none(),
            Condition::Matches(version) => old.is_some_and(|old| old.version == version),
            Condition::OwnedBy(hold) => old.is_some_and(|old| old.owner == Some(hold)),
        }
    }

    /// Returns the record that replaces `old`, or `None` for a deletion. A new owner gets `token`.
    pub(crate) fn record(
        &self,
        node: &Node,
        old: Option<&Record>,
        writer: Option<Hold>,
        token: u64,
    ) -> Option<Record> {
        let owner = writer.filter(|_| self.phase != Phase::Release);
        self.value.clone().map(|value| Record {
            version: Version(node.draw(1..=u64::MAX)),
            value,
            owner,
            token: old.filter(|old| old.owner == owner).map_or(token, |old| old.token),
            modified_ns: node.wall_ns(),
        })
    }
}

/// The lock operation that a request is part of.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Phase {
    Acquire,
    Renew,
    Release,
}

#[derive(Debug)]
pub(crate) struct Response {
    pub(crate) written: bool,
    /// The record after the request.
    pub(crate) record: Option<Record>,
    /// The server's wall-clock time.
    pub(crate) now_ns: i64,
}

impl Message for Response {}
