//! The ZooKeeper client protocol. Reads are served locally and may be stale.

use std::time::Duration;

use fencepost_checker::history::Hold;
use fencepost_sim::Message;

use super::tree::{Output, SessionId, Text, Token, Znode};

/// A request.
#[derive(Clone, Debug)]
pub enum Request {
    /// Opens a session, or resumes one on a new connection.
    Connect {
        /// The session to resume, or `None` to open one.
        session: Option<SessionId>,
        /// The requested timeout of a new session.
        timeout: Duration,
    },
    /// A follower's request that the leader validate and renew a session.
    Revalidate(SessionId),
    /// A call within a session, which also counts as a heartbeat.
    In(SessionId, Call),
}

/// A request on one of a client's connections. Each `Connect` starts a new connection.
#[derive(Clone, Debug)]
pub(super) struct Packet {
    /// The connection's sequence number at the client.
    pub(super) connection: u32,
    /// The ID that the reply repeats.
    pub(super) xid: u64,
    /// `lastZxidSeen`: the highest `applied` of the replies that the session has received.
    pub(super) last_seen: u64,
    pub(super) request: Request,
}

/// The response to the [`Packet`] with this `xid`.
#[derive(Clone, Debug)]
pub(super) struct Reply {
    pub(super) xid: u64,
    /// The number of log entries that the server has applied.
    pub(super) applied: u64,
    pub(super) response: Response,
}

/// An operation within a session.
#[derive(Clone, Debug)]
pub enum Call {
    /// A heartbeat.
    Ping,
    /// `create(directory/_c_protection-lock-, EPHEMERAL_SEQUENTIAL)`.
    Create {
        /// The directory.
        directory: Text,
        /// The unique name prefix of Curator's protected mode.
        protection: Hold,
        /// The client's token source. Used only to record the history.
        token: Token,
    },
    /// `getChildren(directory)`.
    GetChildren(Text),
    /// `exists(path, watch)`: blocks until the znode is absent or the long poll times out.
    WatchDelete(Text),
    /// `getChildren(directory, watch)`: blocks until the children differ from these or the long poll times
    /// out.
    WatchChildren(Text, Vec<Znode>),
    /// `delete(path)`.
    Delete(Text),
}

/// A response.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Response {
    /// A live session and its negotiated timeout.
    Session(SessionId, Duration),
    /// The response to a ping.
    Alive,
    /// `SessionExpired`: there is no such session any more.
    Expired,
    /// The result of a write.
    Output(Output),
    /// The children of a directory, in sequence order.
    Children(Vec<Znode>),
    /// The watch fired.
    WatchFired,
    /// The watch has not fired yet.
    Progress,
    /// `ConnectionLoss`. The outcome is indeterminate.
    ConnectionLoss,
}

impl Message for Packet {}
impl Message for Request {}
impl Message for Reply {}
impl Message for Response {}
