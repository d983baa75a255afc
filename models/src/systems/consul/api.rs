//! What clients ask of a server of Consul, and what it answers.

use std::time::Duration;

use fencepost_sim::Message;

use super::catalog::{KvPair, Session, SessionId, Text};
use crate::base::rpc::NoReply;
use crate::client::endpoints::Answer;

/// A request. A server that does not lead passes it on.
#[derive(Clone, Debug)]
pub enum Request {
    /// `PUT /v1/session/create`.
    CreateSession(Session),
    /// `PUT /v1/session/renew`.
    RenewSession(SessionId),
    /// `PUT /v1/session/destroy`.
    DestroySession(SessionId),
    /// `GET /v1/kv/key?consistent&index=…&wait=…`: answered when the key has changed since that index, or else after a while.
    Get {
        /// The key.
        key: Text,
        /// The index; 0 to have an answer at once.
        index: u64,
        /// How long a while is.
        wait: Duration,
    },
    /// `PUT /v1/kv/key?acquire=session`.
    Acquire(Text, SessionId),
    /// `PUT /v1/kv/key?release=session`.
    Release(Text, SessionId),
}

/// An answer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Response {
    /// A session begins, or lives on.
    Session(SessionId),
    /// There is no such session any more.
    NoSession,
    /// Whether it was done.
    Done(bool),
    /// A key.
    Pair(Option<KvPair>),
    /// Nobody leads, or an answer took too long. It may be done, now or later.
    Unknown,
}

impl Request {
    /// How long its answer may wait for something that has to happen first.
    pub(super) fn waits(&self) -> Duration {
        if let Request::Get { wait, .. } = self { *wait } else { Duration::ZERO }
    }
}

impl Message for Request {}

impl Message for Response {}

impl Answer for Response {
    fn no_reply(&self) -> Option<NoReply> {
        (*self == Response::Unknown).then_some(NoReply::TimedOut)
    }
}
