//! Messages between Sentinels, servers and clients.

use fencepost_sim::{Label, Message, NodeId};

/// A request to a Sentinel or from one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::systems::redis) enum Request {
    /// `PING`.
    Ping,
    /// `INFO replication`, sent to a server.
    Info,
    /// `REPLICAOF host`, or `REPLICAOF NO ONE` for `None`. Sent to a server in one transaction with
    /// `CONFIG REWRITE` and `CLIENT KILL TYPE normal`.
    ReplicaOf(Option<NodeId>),
    /// A message on the `__sentinel__:hello` channel.
    Hello(Hello),
    /// `SENTINEL IS-MASTER-DOWN-BY-ADDR`, which doubles as a vote request.
    IsPrimaryDown {
        primary: NodeId,
        /// The epoch of the election.
        epoch: u64,
        /// The candidate, or `None` if no vote is requested.
        candidate: Option<NodeId>,
    },
    /// `SENTINEL GET-MASTER-ADDR-BY-NAME`.
    PrimaryAddress,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::systems::redis) enum Response {
    /// `PONG`.
    Pong,
    /// `OK`.
    Done,
    Info(Info),
    /// Whether the responder considers the primary down, and its latest vote.
    PrimaryIsDown {
        is_down: bool,
        vote: Option<Vote>,
    },
    PrimaryAddress(NodeId),
}

impl Message for Request {
    fn label(&self) -> Option<Label> {
        Some(match self {
            Request::Ping => Label::Heartbeat("ping"),
            Request::Info => Label::Heartbeat("info"),
            Request::Hello(_) => Label::Heartbeat("hello"),
            Request::PrimaryAddress => Label::Heartbeat("find primary"),
            Request::IsPrimaryDown { candidate: None, .. } => Label::Named("primary down?"),
            Request::IsPrimaryDown { .. } => Label::Named("request vote"),
            Request::ReplicaOf(None) => Label::Named("promote"),
            Request::ReplicaOf(Some(_)) => Label::Named("follow"),
        })
    }
}

impl Message for Response {}

/// A server's response to `INFO`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::systems::redis) struct Info {
    /// A random ID chosen at process start.
    pub(in crate::systems::redis) run_id: u64,
    /// The link to its primary, or `None` on a primary.
    pub(in crate::systems::redis) follows: Option<Link>,
    /// The replication offset.
    pub(in crate::systems::redis) offset: u64,
}

/// A replica's link to its primary.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::systems::redis) struct Link {
    pub(in crate::systems::redis) primary: NodeId,
    /// The time since the link went down, or `None` if it is up. A replica that never connected reports −1 s.
    pub(in crate::systems::redis) down_ms: Option<i64>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::systems::redis) struct Vote {
    pub(in crate::systems::redis) epoch: u64,
    pub(in crate::systems::redis) leader: NodeId,
}

/// The configuration that a Sentinel announces every 2 s.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::systems::redis) struct Hello {
    /// The highest epoch that the sender has seen.
    pub(in crate::systems::redis) epoch: u64,
    pub(in crate::systems::redis) primary: NodeId,
    /// The epoch in which `primary` was promoted. The higher one wins.
    pub(in crate::systems::redis) primary_epoch: u64,
}
