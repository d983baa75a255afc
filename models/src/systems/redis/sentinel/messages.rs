//! What Sentinels ask servers and each other, and what clients ask a Sentinel.

use fencepost_sim::{Message, NodeId};

/// What is asked.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::systems::redis) enum Request {
    /// `PING`.
    Ping,
    /// `INFO replication`, of a server.
    Info,
    /// `REPLICAOF host`, or `REPLICAOF NO ONE`, of a server: in one transaction with `CONFIG REWRITE` and
    /// `CLIENT KILL TYPE normal`.
    ReplicaOf(Option<NodeId>),
    /// What is published on the channel `__sentinel__:hello`.
    Hello(Hello),
    /// `SENTINEL IS-MASTER-DOWN-BY-ADDR`. With a candidate it asks for a vote, too.
    IsPrimaryDown {
        /// Of which primary.
        primary: NodeId,
        /// In which epoch the candidate wants to be elected.
        epoch: u64,
        /// Who wants to be elected.
        candidate: Option<NodeId>,
    },
    /// `SENTINEL GET-MASTER-ADDR-BY-NAME`.
    PrimaryAddress,
}

/// What is answered.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::systems::redis) enum Answer {
    /// `PONG`.
    Pong,
    /// `OK`.
    Done,
    /// What a server says of itself.
    Info(Info),
    /// Whether the primary is down as far as the one who is asked can tell, and for whom it has voted last.
    PrimaryIsDown { is_down: bool, vote: Option<Vote> },
    /// Where the primary is.
    PrimaryAddress(NodeId),
}

impl Message for Request {}
impl Message for Answer {}

/// What a server says of itself.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::systems::redis) struct Info {
    /// Drawn when its process started.
    pub(in crate::systems::redis) run_id: u64,
    /// Its primary; a primary has none.
    pub(in crate::systems::redis) follows: Option<Link>,
    /// How much of the replication stream it has.
    pub(in crate::systems::redis) offset: u64,
}

/// A replica's link to its primary.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::systems::redis) struct Link {
    pub(in crate::systems::redis) primary: NodeId,
    /// For how long it has been down, in milliseconds; none if it is up. A replica that was never connected does not
    /// know, and says −1 s.
    pub(in crate::systems::redis) down_ms: Option<i64>,
}

/// A vote.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::systems::redis) struct Vote {
    pub(in crate::systems::redis) epoch: u64,
    pub(in crate::systems::redis) leader: NodeId,
}

/// What a Sentinel tells the others of itself, every two seconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::systems::redis) struct Hello {
    /// The latest epoch that it has heard of.
    pub(in crate::systems::redis) epoch: u64,
    /// Who the primary is.
    pub(in crate::systems::redis) primary: NodeId,
    /// The epoch of the failover that made it one: the later one is right.
    pub(in crate::systems::redis) primary_epoch: u64,
}
