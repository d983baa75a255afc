//! The wire protocol and the stored records.

use std::collections::BTreeMap;

use fencepost_checker::history::{Hold, LockId};
use fencepost_sim::Message;
use serde::{Deserialize, Serialize};

/// The name of the server's node and of its port.
pub(super) const SERVICE: &str = "kv";

/// The identifier of one write, like an ETag or a record version number.
///
/// Versions are random, so they have no order and do not repeat after the server loses data.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Version(pub(super) u64);

pub(super) type Records = BTreeMap<LockId, Record>;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Record {
    pub(super) version: Version,
    /// The client's value, as JSON.
    pub(super) value: String,
    /// `None` if a release wrote the record.
    pub(super) owner: Option<Hold>,
    /// The log position at which the owner last changed.
    pub(super) token: u64,
    /// The server's wall-clock time of the write.
    pub(super) modified_ns: i64,
}

#[derive(Debug)]
pub(super) struct Request {
    pub(super) key: LockId,
    /// `None` for a read.
    pub(super) write: Option<Write>,
}

#[derive(Debug)]
pub(super) struct Write {
    pub(super) condition: Condition,
    /// `None` deletes the record.
    pub(super) value: Option<String>,
    pub(super) phase: Phase,
    /// The version that the client found expired by the server's clock. Used only for the history.
    pub(super) seen_expired: Option<Version>,
}

#[derive(Clone, Copy, Debug)]
pub(super) enum Condition {
    Always,
    Absent,
    Matches(Version),
}

/// The lock operation that a request is part of.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Phase {
    Acquire,
    Renew,
    Release,
}

#[derive(Debug)]
pub(super) struct Response {
    pub(super) written: bool,
    /// The record after the request.
    pub(super) record: Option<Record>,
    /// The server's wall-clock time.
    pub(super) now_ns: i64,
}

impl Message for Response {}
