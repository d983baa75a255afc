//! What clients ask of a Chubby cell, and what it answers. Only the master answers.

use std::time::Duration;

use fencepost_sim::Message;

use super::cell::{SessionId, Text};
use crate::base::rpc::NoReply;
use crate::client::endpoints::Answer;

/// A request.
#[derive(Clone, Debug)]
pub enum Request {
    /// A new session, with a lease of this length.
    OpenSession(Duration),
    /// Answered only when the session's lease is almost over, with a new one.
    KeepAlive(SessionId),
    /// `Acquire`: answered when the lock is had, or else after a while. The lock-delay is what the client wants.
    Acquire(Text, SessionId, Duration),
    /// `TryAcquire`.
    TryAcquire(Text, SessionId, Duration),
    /// `Release`.
    Release(Text, SessionId),
}

/// An answer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Response {
    /// A session, whose lease runs from now on. How long the request was held before.
    Lease(SessionId, Duration),
    /// The session has ended.
    Expired,
    /// The client has the lock, with this sequencer.
    Sequencer(u64),
    /// It has not, so far.
    NotYet,
    /// Whether it was given back.
    Released(bool),
    /// Somebody else is the master.
    NotMaster,
    /// It took too long. It may be done, now or later.
    Unknown,
}

impl Message for Request {}

impl Message for Response {}

impl Answer for Response {
    fn no_reply(&self) -> Option<NoReply> {
        match self {
            // The client looks for the master.
            Response::NotMaster => Some(NoReply::Disconnected),
            Response::Unknown => Some(NoReply::TimedOut),
            _ => None,
        }
    }
}
