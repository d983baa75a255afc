//! The Consul client protocol.

use std::time::Duration;

use fencepost_sim::Message;

use super::catalog::{KvPair, Session, SessionId, Text};
use crate::base::rpc::NoReply;
use crate::client::endpoints::ServerResponse;

/// A request. Followers forward it to the leader.
#[derive(Clone, Debug)]
pub enum Request {
    /// `PUT /v1/session/create`.
    CreateSession(Session),
    /// `PUT /v1/session/renew`.
    RenewSession(SessionId),
    /// `PUT /v1/session/destroy`.
    DestroySession(SessionId),
    /// `GET /v1/kv/key?consistent&index=…&wait=…`: blocks until the key changes or `wait` elapses.
    Get {
        /// The key.
        key: Text,
        /// The last ModifyIndex seen, or 0 to return immediately.
        index: u64,
        /// Maximum time to block.
        wait: Duration,
    },
    /// `PUT /v1/kv/key?acquire=session`.
    Acquire(Text, SessionId),
    /// `PUT /v1/kv/key?release=session`.
    Release(Text, SessionId),
}

/// A response.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Response {
    /// The session was created or renewed.
    Session(SessionId),
    /// The session does not exist.
    NoSession,
    /// Whether the operation succeeded.
    Done(bool),
    /// The key's entry, or `None` if it does not exist.
    Pair(Option<KvPair>),
    /// There is no leader, or the request timed out. Its outcome is indeterminate.
    Unknown,
}

impl Request {
    /// Returns the maximum wait of a blocking query, or zero for other requests.
    pub(super) fn max_wait(&self) -> Duration {
        if let Request::Get { wait, .. } = self { *wait } else { Duration::ZERO }
    }
}

impl Message for Request {}

impl Message for Response {}

impl ServerResponse for Response {
    fn no_reply(&self) -> Option<NoReply> {
        (*self == Response::Unknown).then_some(NoReply::TimedOut)
    }
}
