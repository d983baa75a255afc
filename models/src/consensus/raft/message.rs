//! Messages between Raft members.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::log::{Entry, LogPosition, Proposal};

/// The zero-based index of a member in its group.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct MemberId(pub u8);

impl MemberId {
    pub(crate) fn index(self) -> usize {
        usize::from(self.0)
    }
}

/// A Raft message.
#[derive(Clone, Debug)]
pub struct Message<C> {
    /// The sender's term or, in a pre-vote request or grant, the candidate's next term.
    pub(crate) term: u64,
    /// The request or response.
    pub(crate) rpc: Rpc<C>,
}

/// The RPCs of the paper (figures 2 and 13), forwarded requests, and their responses.
#[derive(Clone, Debug)]
pub enum Rpc<C> {
    /// A candidate's request for a vote or pre-vote.
    RequestVote {
        /// The position of the candidate's last entry.
        last_log: LogPosition,
        /// Whether this is a pre-vote (thesis, §9.6).
        pre: bool,
    },
    /// The response to `RequestVote`.
    Vote {
        /// Whether the vote was granted.
        granted: bool,
        /// Whether this is a pre-vote.
        pre: bool,
    },
    /// New entries or a heartbeat from the leader.
    AppendEntries {
        /// The position immediately before `entries`.
        prev_log: LogPosition,
        /// The entries to append. Empty for a heartbeat.
        entries: Vec<Entry<C>>,
        /// The leader's commit index.
        leader_commit: u64,
        /// The leader's current ReadIndex round.
        round: u64,
    },
    /// A snapshot for a follower that needs compacted entries.
    InstallSnapshot {
        /// The leader's latest snapshot.
        snapshot: Snapshot,
        /// The leader's current ReadIndex round.
        round: u64,
    },
    /// The response to `AppendEntries` or `InstallSnapshot`.
    Appended {
        /// The follower's match index or, on rejection, the last position at which the logs can match.
        outcome: Result<u64, LogPosition>,
        /// The ReadIndex round of the request, or 0 if that was from an earlier term.
        round: u64,
    },
    /// A proposal that a follower forwards to the leader.
    Propose {
        /// The proposal ID.
        proposal: Proposal,
        /// The proposed command.
        command: C,
    },
    /// A follower's request for the index at which it can serve a linearizable read.
    ReadIndex {
        /// The read ID.
        read: u64,
    },
    /// The response to `ReadIndex`.
    ReadIndexResponse {
        /// The read ID.
        read: u64,
        /// The index that the follower must apply before serving the read.
        index: u64,
    },
}

impl<C> Rpc<C> {
    /// Returns `true` if the message may be sent before pending writes are durable. This lets a leader
    /// replicate and write in parallel (thesis, §10.2.1).
    pub(crate) fn can_send_before_persist(&self) -> bool {
        !matches!(self, Rpc::RequestVote { .. } | Rpc::Vote { .. } | Rpc::Appended { .. })
    }
}

/// A snapshot of the state machine (§7).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Snapshot {
    /// The position of the last included entry.
    pub last: LogPosition,
    /// The serialized state machine.
    pub state: Arc<[u8]>,
}
