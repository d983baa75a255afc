//! What clients ask of a server of ZooKeeper, and what it answers. Reads are answered from what that server has, which may
//! be old.

use std::time::Duration;

use fencepost_checker::history::Hold;
use fencepost_sim::Message;

use super::tree::{Output, SessionId, Text, Token, Znode};
use crate::base::rpc::NoReply;
use crate::client::endpoints::Answer;

/// A request.
#[derive(Clone, Debug)]
pub enum Request {
    /// A new session; or an old one, at a server that the client has not spoken to before.
    Connect {
        /// The old one.
        session: Option<SessionId>,
        /// After how much silence a new one shall end.
        timeout: Duration,
    },
    /// A server asks the leader whether a session lives. It runs anew then.
    Revalidate(SessionId),
    /// A request within a session. It is a sign of life, too.
    In(SessionId, Call),
}

/// What can be asked within a session.
#[derive(Clone, Debug)]
pub enum Call {
    /// Nothing: only a sign of life.
    Ping,
    /// `create(directory/_c_protection-lock-, EPHEMERAL_SEQUENTIAL)`.
    Create {
        /// The directory.
        directory: Text,
        /// What makes the name the client's own.
        protection: Hold,
        /// What the client takes for its fencing token, for the records.
        token: Token,
    },
    /// `getChildren(directory)`.
    GetChildren(Text),
    /// `exists(path, watch)`: answered when it does not exist, or else after a while.
    WatchDelete(Text),
    /// `getChildren(directory, watch)`: answered when it has other nodes than these, or else after a while.
    WatchChildren(Text, Vec<Znode>),
    /// `delete(path)`.
    Delete(Text),
}

/// An answer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Response {
    /// The session is alive, and ends after so much silence.
    Session(SessionId, Duration),
    /// A ping has arrived.
    Alive,
    /// `SessionExpired`: there is no such session any more.
    Expired,
    /// What came of a change.
    Output(Output),
    /// The nodes of a directory, in their order.
    Children(Vec<Znode>),
    /// What was watched has happened.
    Happened,
    /// It has not, so far.
    Progress,
    /// `ConnectionLoss`. It may be done, now or later.
    ConnectionLoss,
}

impl Message for Request {}

impl Message for Response {}

impl Answer for Response {
    fn no_reply(&self) -> Option<NoReply> {
        (*self == Response::ConnectionLoss).then_some(NoReply::Disconnected)
    }
}
