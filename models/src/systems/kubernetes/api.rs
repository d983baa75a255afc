//! What clients ask of an API server, and what it answers.

use fencepost_sim::Message;

use super::objects::{Lease, Text, Update};
use crate::base::rpc::NoReply;
use crate::client::endpoints::Answer;

/// A request.
#[derive(Clone, Debug)]
pub enum Request {
    /// `GET`: the latest version.
    Get(Text),
    /// `POST` or `PUT`.
    Update(Update),
}

/// An answer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Response {
    /// An object, if there is one.
    Found(Option<Lease>),
    /// The object as it is now; none if it had another version (`409 Conflict`).
    Updated(Option<Lease>),
    /// `504 Gateway Timeout`. It may be done, now or later.
    Timeout,
}

impl Message for Request {}

impl Message for Response {}

impl Answer for Response {
    fn no_reply(&self) -> Option<NoReply> {
        (*self == Response::Timeout).then_some(NoReply::TimedOut)
    }
}
