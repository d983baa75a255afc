//! ZooKeeper's replicated state: znodes and sessions.
//!
//! Sources: `DataTree.java` and `PrepRequestProcessor.java` of apache/zookeeper. Each change has a *zxid*,
//! which consists of the leader's epoch and a counter. A znode's creation zxid exceeds that of every older
//! znode.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use fencepost_checker::history::{By, EndCause, Hold, LockId};
use serde::{Deserialize, Serialize};

use super::names::{lock_of, lock_path, protected};
use crate::consensus::raft::LogPosition;
use crate::consensus::{LeaseId, Leased, Machine};
use crate::systems::cluster::registry::{LockState, Ownership};

/// A path.
pub(super) type Text = Arc<str>;
/// A session is a lease to which ephemeral znodes are attached.
pub(super) type SessionId = LeaseId;

/// The state of a server. A path that ends with `/` is a directory. Curator creates directories as
/// *containers*, which are eventually deleted once empty.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Tree {
    nodes: BTreeMap<Text, Znode>,
    sessions: BTreeMap<SessionId, Session>,
    /// The next sequence number of each directory.
    directories: BTreeMap<Text, u64>,
    epoch: u64,
    /// The index of the last entry before this epoch.
    epoch_began: u64,
}

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
struct Session {
    timeout: Duration,
    /// The server connection that owns the session.
    server: u32,
}

/// The session and connection that submitted a write.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct Origin {
    /// The session of the client.
    pub session: u64,
    /// The server connection that carried the request, numbered within the session.
    pub server: u32,
}

/// An ephemeral sequential znode.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Znode {
    /// The full path.
    pub path: Text,
    /// The zxid at which it was created.
    pub czxid: u64,
    /// The sequence number within the directory: the last ten digits of the path.
    pub sequence: u64,
    /// The owning session.
    pub session: u64,
    /// The source of the fencing token.
    token: Token,
    /// The operation that created the znode. Used only to record the history.
    by: By,
}

impl Znode {
    /// Returns the fencing token of the grant that this znode represents.
    pub fn fencing_token(&self) -> u64 {
        match self.token {
            Token::Czxid => self.czxid,
            Token::Sequence => self.sequence,
        }
    }
}

/// The source of a client's fencing token.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Token {
    /// The znode's creation zxid.
    Czxid,
    /// The znode's sequence number.
    Sequence,
}

/// A replicated command.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Command {
    /// Creates a session.
    CreateSession {
        /// The session ID.
        id: u64,
        /// The negotiated session timeout.
        timeout: Duration,
        /// The server connection that owns the session.
        server: u32,
    },
    /// `setOwner`: moves a session to another connection.
    MoveSession(Origin),
    /// Closes a session and deletes its znodes.
    CloseSession {
        /// The session ID.
        id: u64,
    },
    /// `create(path, EPHEMERAL_SEQUENTIAL)`.
    Create {
        /// The directory.
        directory: Text,
        /// The unique name prefix of Curator's protected mode.
        protection: Hold,
        /// The requester, whose session will own the znode.
        from: Origin,
        /// The source of the fencing token.
        token: Token,
        /// The client operation. Used only to record the history.
        by: By,
    },
    /// `delete(path)`.
    Delete {
        /// The znode to delete.
        path: Text,
        /// The requester.
        from: Origin,
        /// The client operation. Used only to record the history.
        by: By,
    },
    /// `deleteContainer`: deletes a directory if it is empty.
    DeleteContainer {
        /// The directory to delete.
        directory: Text,
    },
}

/// The result of a command.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Output {
    /// The command succeeded.
    Done,
    /// `NoNode`: the znode does not exist.
    NoNode,
    /// `SessionExpired`.
    SessionExpired,
    /// `SessionMoved`: the client has reconnected and abandoned this request.
    SessionMoved,
    /// A node was created.
    Created(Znode),
}

impl Machine for Tree {
    type Command = Command;
    type Output = Output;

    fn apply(&mut self, position: LogPosition, command: &Command) -> Output {
        if let Command::Create { from, .. } | Command::Delete { from, .. } = command
            && let Some(refusal) = self.check_session(*from)
        {
            return refusal;
        }
        match command {
            Command::CreateSession { id, timeout, server } => {
                self.sessions.insert(*id, Session { timeout: *timeout, server: *server });
                Output::Done
            }
            Command::MoveSession(Origin { session, server }) => {
                self.sessions.entry(*session).and_modify(|session| session.server = *server);
                Output::Done
            }
            Command::CloseSession { id } => {
                self.sessions.remove(id);
                self.nodes.retain(|_, node| node.session != *id);
                Output::Done
            }
            Command::Create { directory, protection, from, token, by } => {
                let czxid = self.zxid(position);
                let created = self.directories.entry(directory.clone()).or_default();
                let sequence = *created;
                *created += 1;
                let path: Text = format!("{}{sequence:010}", protected(directory, *protection)).into();
                let (session, token, by) = (from.session, *token, *by);
                let node = Znode { path: path.clone(), czxid, sequence, session, token, by };
                self.nodes.insert(path, node.clone());
                Output::Created(node)
            }
            Command::Delete { path, .. } => self.nodes.remove(path).map_or(Output::NoNode, |_| Output::Done),
            Command::DeleteContainer { directory } => {
                if self.children(directory).is_empty() {
                    self.directories.remove(directory);
                }
                Output::Done
            }
        }
    }
}

impl Tree {
    /// `checkSession`: returns the error for a write from `from`, or `None` if it is allowed.
    fn check_session(&self, from: Origin) -> Option<Output> {
        match self.sessions.get(&from.session) {
            None => Some(Output::SessionExpired),
            Some(session) if session.server != from.server => Some(Output::SessionMoved),
            Some(_) => None,
        }
    }

    /// Returns the zxid of the entry at `place`, starting a new epoch if the term changed.
    fn zxid(&mut self, position: LogPosition) -> u64 {
        if position.term != self.epoch {
            (self.epoch, self.epoch_began) = (position.term, position.index - 1);
        }
        position.term << 32 | (position.index - self.epoch_began)
    }

    pub(super) fn exists(&self, path: &str) -> bool {
        self.nodes.contains_key(path)
    }

    /// Returns the children of `directory` in sequence order.
    pub(super) fn children(&self, directory: &str) -> Vec<Znode> {
        let from = (std::ops::Bound::Included(directory), std::ops::Bound::Unbounded);
        let nodes = self.nodes.range::<str, _>(from).take_while(|(path, _)| path.starts_with(directory));
        let mut children: Vec<Znode> = nodes.map(|(_, node)| node.clone()).collect();
        children.sort_unstable_by_key(|node| node.sequence);
        children
    }

    pub(super) fn empty_directories(&self) -> Vec<Text> {
        let is_empty = |directory: &&Text| self.children(directory).is_empty();
        self.directories.keys().filter(is_empty).cloned().collect()
    }
}

impl Leased for Tree {
    fn lease_ids(&self) -> impl Iterator<Item = SessionId> {
        self.sessions.keys().copied()
    }

    fn ttl(&self, id: SessionId) -> Option<Duration> {
        self.sessions.get(&id).map(|session| session.timeout)
    }

    fn expire(id: SessionId) -> Command {
        Command::CloseSession { id }
    }
}

/// The znode with the lowest sequence number in a lock's directory owns the lock.
impl LockState for Tree {
    fn locks(&self) -> impl Iterator<Item = LockId> {
        self.nodes.keys().filter_map(|path| lock_of(path))
    }

    fn ownership(&self, lock: LockId) -> Option<Ownership> {
        let first = self.children(&lock_path(lock)).into_iter().next()?;
        Some(Ownership { token: Some(first.fencing_token()), lease: first.session, by: first.by })
    }

    fn label(command: &Command) -> (&'static str, Option<Hold>) {
        match command {
            Command::CreateSession { .. } => ("session", None),
            Command::MoveSession(_) => ("move session", None),
            Command::CloseSession { .. } => ("end session", None),
            Command::Create { by, .. } => ("acquire", by.hold),
            Command::Delete { by, .. } => ("release", by.hold),
            Command::DeleteContainer { .. } => ("clean up", None),
        }
    }

    fn started_lease(command: &Command) -> Option<(u64, Duration)> {
        match command {
            Command::CreateSession { id, timeout, .. } => Some((*id, *timeout)),
            _ => None,
        }
    }

    fn end_cause(command: &Command, hold: Hold) -> (EndCause, By) {
        match command {
            Command::CloseSession { .. } => (EndCause::Expired, By::default()),
            Command::Delete { by, .. } if by.hold == Some(hold) => (EndCause::Released, *by),
            Command::Delete { by, .. } => (EndCause::Deleted, *by),
            Command::CreateSession { .. }
            | Command::MoveSession(_)
            | Command::Create { .. }
            | Command::DeleteContainer { .. } => (EndCause::Forgotten, By::default()),
        }
    }
}
