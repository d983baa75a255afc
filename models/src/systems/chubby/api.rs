//! The Chubby client protocol. Only the master serves requests.

use std::time::Duration;

use fencepost_sim::Message;

use super::cell::{SessionId, Text};
use crate::base::rpc::NoReply;
use crate::client::endpoints::ServerResponse;

/// A request.
#[derive(Clone, Debug)]
pub enum Request {
    /// Opens a session with the given lease duration.
    OpenSession(Duration),
    /// Blocks until the session's lease is close to expiry, then renews it.
    KeepAlive(SessionId),
    /// `Acquire` with the given lock-delay. Blocks until the lock is granted or the long poll times out.
    Acquire(Text, SessionId, Duration),
    /// `TryAcquire`.
    TryAcquire(Text, SessionId, Duration),
    /// `Release`.
    Release(Text, SessionId),
}

/// A response.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Response {
    /// The session whose lease starts now, and the time for which the master held the request.
    Lease(SessionId, Duration),
    /// The session has ended.
    Expired,
    /// The lock was granted with this sequencer.
    Sequencer(u64),
    /// The lock has not been granted yet.
    NotYet,
    /// Whether the request released the lock.
    Released(bool),
    /// This replica is not the master.
    NotMaster,
    /// The request timed out. Its outcome is indeterminate.
    Unknown,
}

impl Message for Request {}

impl Message for Response {}

impl ServerResponse for Response {
    fn no_reply(&self) -> Option<NoReply> {
        match self {
            // Makes the client try another replica.
            Response::NotMaster => Some(NoReply::Disconnected),
            Response::Unknown => Some(NoReply::TimedOut),
            _ => None,
        }
    }
}
