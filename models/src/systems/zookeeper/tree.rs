//! What every server of ZooKeeper has: a tree of nodes, and the sessions on which some of them hang.
//!
//! Sources: `DataTree.java` and `PrepRequestProcessor.java` of apache/zookeeper. Each change has a *zxid*: the epoch of its
//! leader, and a count within that. The zxid at which a node was created is greater than that of all older nodes.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use fencepost_checker::history::{By, EndCause, Hold, LockId};
use serde::{Deserialize, Serialize};

use super::names::{lock_of, lock_path, protected};
use crate::consensus::raft::Place;
use crate::consensus::{LeaseId, Leased, Machine};
use crate::systems::cluster::registry::{Deed, Deeds};

/// A path.
pub(super) type Text = Arc<str>;
/// A session is a lease: what hangs on it ends with it.
pub(super) type SessionId = LeaseId;

/// The state of a server. A path that ends with `/` is a directory. Curator makes it a *container*: when nothing is in it for a
/// while, it is deleted.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Tree {
    nodes: BTreeMap<Text, Znode>,
    sessions: BTreeMap<SessionId, Session>,
    /// How many nodes were created in each directory since that was created itself.
    directories: BTreeMap<Text, u64>,
    epoch: u64,
    /// The index of the last entry before this epoch.
    epoch_began: u64,
}

/// A session.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
struct Session {
    /// After how much silence it ends.
    timeout: Duration,
    /// The server to which its client is connected.
    server: u32,
}

/// Who asks for a change.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct Origin {
    /// The session of the client.
    pub session: u64,
    /// The server that the client has asked.
    pub server: u32,
}

/// A node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Znode {
    /// Its path.
    pub path: Text,
    /// The zxid at which it was created.
    pub czxid: u64,
    /// Its place among all that were created in its directory: the last ten digits of its path.
    pub sequence: u64,
    /// The session with which it ends.
    pub session: u64,
    /// Which of its numbers is the fencing token, for the records.
    token: Token,
    /// What has created it, for the records.
    by: By,
}

impl Znode {
    /// The fencing token of whoever has the lock by this node.
    pub fn fencing_token(&self) -> u64 {
        match self.token {
            Token::Czxid => self.czxid,
            Token::Sequence => self.sequence,
        }
    }
}

/// What a client takes for its fencing token.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Token {
    /// The zxid at which its node was created.
    Czxid,
    /// The number at the end of its node's path.
    Sequence,
}

/// What changes the state.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Command {
    /// A session begins.
    CreateSession {
        /// Its number.
        id: u64,
        /// After how much silence it ends.
        timeout: Duration,
        /// The server to which its client is connected.
        server: u32,
    },
    /// `setOwner`: the client of a session is connected to another server.
    MoveSession(Origin),
    /// A session ends, and all of its nodes with it.
    CloseSession {
        /// Its number.
        id: u64,
    },
    /// `create(path, EPHEMERAL_SEQUENTIAL)`.
    Create {
        /// The directory.
        directory: Text,
        /// How its name begins: no other client's does so.
        protection: Hold,
        /// It ends with this session.
        from: Origin,
        /// What the client takes for its fencing token, for the records.
        token: Token,
        /// What does it, for the records.
        by: By,
    },
    /// `delete(path)`.
    Delete {
        /// Which.
        path: Text,
        /// Who asks for it.
        from: Origin,
        /// What does it, for the records.
        by: By,
    },
    /// `deleteContainer`: a directory goes if nothing is in it.
    DeleteContainer {
        /// Which.
        directory: Text,
    },
}

/// What came of a command.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Output {
    /// It was done.
    Done,
    /// `NoNode`: there is none to delete.
    NoNode,
    /// `SessionExpired`.
    SessionExpired,
    /// `SessionMoved`: the client has turned to another server since. It has given this request up.
    SessionMoved,
    /// A node was created.
    Created(Znode),
}

impl Machine for Tree {
    type Command = Command;
    type Output = Output;

    fn apply(&mut self, place: Place, command: &Command) -> Output {
        if let Command::Create { from, .. } | Command::Delete { from, .. } = command
            && let Some(refusal) = self.refuses(*from)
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
                let czxid = self.zxid(place);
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
    /// `checkSession`.
    fn refuses(&self, from: Origin) -> Option<Output> {
        match self.sessions.get(&from.session) {
            None => Some(Output::SessionExpired),
            Some(session) if session.server != from.server => Some(Output::SessionMoved),
            Some(_) => None,
        }
    }

    /// The epoch, and the number of the change within it.
    fn zxid(&mut self, place: Place) -> u64 {
        if place.term != self.epoch {
            (self.epoch, self.epoch_began) = (place.term, place.index - 1);
        }
        place.term << 32 | (place.index - self.epoch_began)
    }

    /// Whether a node is there.
    pub(super) fn exists(&self, path: &str) -> bool {
        self.nodes.contains_key(path)
    }

    /// The nodes of a directory, in the order of their sequence.
    pub(super) fn children(&self, directory: &str) -> Vec<Znode> {
        let from = (std::ops::Bound::Included(directory), std::ops::Bound::Unbounded);
        let nodes = self.nodes.range::<str, _>(from).take_while(|(path, _)| path.starts_with(directory));
        let mut children: Vec<Znode> = nodes.map(|(_, node)| node.clone()).collect();
        children.sort_unstable_by_key(|node| node.sequence);
        children
    }

    /// The directories in which nothing is.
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

/// Whoever has the first node in the directory of a lock has the lock.
impl Deeds for Tree {
    fn locks(&self) -> impl Iterator<Item = LockId> {
        self.nodes.keys().filter_map(|path| lock_of(path))
    }

    fn deed(&self, lock: LockId) -> Option<Deed> {
        let first = self.children(&lock_path(lock)).into_iter().next()?;
        Some(Deed { token: Some(first.fencing_token()), lease: first.session, by: first.by })
    }

    fn runs(command: &Command) -> Option<(u64, Duration)> {
        match command {
            Command::CreateSession { id, timeout, .. } => Some((*id, *timeout)),
            _ => None,
        }
    }

    fn why(command: &Command, hold: Hold) -> (EndCause, By) {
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
