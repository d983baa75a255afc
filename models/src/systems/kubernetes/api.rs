//! The client protocol of the API server.

use fencepost_sim::Message;

use super::objects::{Lease, Text, Update};
use crate::base::rpc::NoReply;
use crate::client::endpoints::ServerResponse;

/// A request.
#[derive(Clone, Debug)]
pub enum Request {
    /// `GET`: the latest version.
    Get(Text),
    /// `POST` or `PUT`.
    Update(Update),
}

/// A response.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Response {
    /// An object, if there is one.
    Found(Option<Lease>),
    /// The updated object, or `None` on a version mismatch (`409 Conflict`).
    Updated(Option<Lease>),
    /// `504 Gateway Timeout`. The outcome is indeterminate.
    Timeout,
}

impl Message for Request {}

impl Message for Response {}

impl ServerResponse for Response {
    fn no_reply(&self) -> Option<NoReply> {
        (*self == Response::Timeout).then_some(NoReply::TimedOut)
    }
}
