//! Consul's replicated state: keys and the sessions that lock them.
//!
//! Sources: `agent/consul/state/kvs.go` and `session.go` of hashicorp/consul.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use fencepost_checker::history::{By, EndCause, Hold, LockId};
use fencepost_sim::NodeId;
use serde::{Deserialize, Serialize};

use super::names::{lock_key, lock_of};
use crate::consensus::raft::LogPosition;
use crate::consensus::{LeaseId, Leased, Machine};
use crate::systems::cluster::lock_delay::LostLocks;
use crate::systems::cluster::registry::{LockState, Ownership};

/// A key.
pub(super) type Text = Arc<str>;
/// A session is a lease to which locks are attached.
pub(super) type SessionId = LeaseId;

/// The state of a server.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Catalog {
    keys: BTreeMap<Text, KvPair>,
    /// An index of the keys that have a session.
    #[serde(default)]
    held: BTreeSet<Text>,
    sessions: BTreeMap<SessionId, Session>,
    /// Locks recently lost to session invalidation, as (log index, lock, lock-delay).
    lost: Vec<(u64, LockId, Duration)>,
}

/// A session.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Session {
    /// The requested TTL.
    pub ttl: Duration,
    /// Time for which the session's locks are withheld after invalidation.
    pub lock_delay: Duration,
    /// Whether invalidation deletes the session's keys (`Behavior: delete`) instead of releasing them.
    pub deletes: bool,
    /// The client's token source. Used only to record the history.
    #[serde(rename = "index")]
    pub token_source: Index,
    /// The node ID of the health-checked client, or `None` without a health check.
    #[serde(rename = "checked")]
    pub health_check: Option<u32>,
}

/// The index that a client uses as its fencing token.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Index {
    /// The key's ModifyIndex while the client holds it.
    Modify,
    /// The key's ModifyIndex when the client reads it, even if the holder has changed.
    ModifyLate,
    /// The LockIndex.
    Lock,
}

/// The reason for a session's invalidation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Reason {
    /// The TTL expired.
    Expired,
    /// The health check failed.
    CheckFailed,
    /// A client destroyed the session.
    Destroyed(By),
}

/// The metadata of a key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct KvPair {
    /// The session that holds the key, if any.
    pub session: Option<u64>,
    /// The number of acquisitions since the key was created.
    pub lock_index: u64,
    /// The log index of the last modification.
    pub modify_index: u64,
    /// The operation that acquired the key. Used only to record the history.
    pub by: By,
}

/// A replicated command.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Command {
    /// Creates a session.
    CreateSession(SessionId, Session),
    /// Invalidates a session and frees its locks.
    Invalidate(SessionId, Reason),
    /// `PUT key?acquire=session`.
    Acquire(Text, SessionId, By),
    /// `PUT key?release=session`.
    Release(Text, SessionId, By),
}

impl Machine for Catalog {
    type Command = Command;
    /// Whether the command succeeded.
    type Output = bool;

    fn apply(&mut self, position: LogPosition, command: &Command) -> bool {
        match command {
            Command::CreateSession(id, session) => {
                self.sessions.insert(*id, *session);
                true
            }
            Command::Invalidate(id, _) => self.invalidate(position.index, *id),
            Command::Acquire(key, session, by) => self.acquire(position.index, key, *session, *by),
            Command::Release(key, session, _) => match self.keys.get_mut(key) {
                Some(pair) if pair.session == Some(*session) => {
                    (pair.session, pair.modify_index) = (None, position.index);
                    self.held.remove(key);
                    true
                }
                _ => false,
            },
        }
    }
}

impl Catalog {
    /// Acquires `key`. A repeated acquire by the holder succeeds and changes only the ModifyIndex.
    fn acquire(&mut self, index: u64, key: &Text, session: SessionId, by: By) -> bool {
        if !self.sessions.contains_key(&session) {
            return false;
        }
        let free = KvPair { session: None, lock_index: 0, modify_index: 0, by };
        let pair = self.keys.entry(key.clone()).or_insert(free);
        if pair.session.is_some_and(|holder| holder != session) {
            return false;
        }
        if pair.session.is_none() {
            (pair.session, pair.by) = (Some(session), by);
            pair.lock_index += 1;
            self.held.insert(key.clone());
        }
        pair.modify_index = index;
        true
    }

    fn invalidate(&mut self, index: u64, id: SessionId) -> bool {
        let Some(session) = self.sessions.remove(&id) else { return false };
        self.lost.retain(|(at, ..)| *at + 100 > index);
        self.held.retain(|key| {
            let Some(pair) = self.keys.get_mut(key).filter(|pair| pair.session == Some(id)) else {
                return true;
            };
            (pair.session, pair.modify_index) = (None, index);
            self.lost.extend(lock_of(key).map(|lock| (index, lock, session.lock_delay)));
            if session.deletes {
                self.keys.remove(key);
            }
            false
        });
        true
    }

    pub(super) fn get(&self, key: &str) -> Option<&KvPair> {
        self.keys.get(key)
    }

    /// Returns each session that has a health check, with its client.
    pub(super) fn checked_sessions(&self) -> impl Iterator<Item = (SessionId, NodeId)> {
        self.sessions.iter().filter_map(|(id, session)| Some((*id, NodeId(session.health_check?))))
    }
}

impl LostLocks for Catalog {
    fn lost_after(&self, index: u64) -> impl Iterator<Item = (u64, LockId, Duration)> {
        self.lost.iter().copied().filter(move |(at, ..)| *at > index)
    }
}

impl Leased for Catalog {
    fn lease_ids(&self) -> impl Iterator<Item = SessionId> {
        self.sessions.keys().copied()
    }

    /// Returns twice the requested TTL, which Consul treats only as a lower bound.
    fn ttl(&self, id: SessionId) -> Option<Duration> {
        self.sessions.get(&id).map(|session| 2 * session.ttl)
    }

    fn expire(id: SessionId) -> Command {
        Command::Invalidate(id, Reason::Expired)
    }
}

/// The session that holds the key owns the lock.
impl LockState for Catalog {
    fn locks(&self) -> impl Iterator<Item = LockId> {
        self.held.iter().filter_map(|key| lock_of(key))
    }

    fn ownership(&self, lock: LockId) -> Option<Ownership> {
        let pair = self.get(&lock_key(lock))?;
        let lease = pair.session?;
        let token = match self.sessions.get(&lease)?.token_source {
            Index::Modify => Some(pair.modify_index),
            Index::ModifyLate => None,
            Index::Lock => Some(pair.lock_index),
        };
        Some(Ownership { token, lease, by: pair.by })
    }

    fn label(command: &Command) -> (&'static str, Option<Hold>) {
        match command {
            Command::CreateSession(..) => ("session", None),
            Command::Invalidate(..) => ("end session", None),
            Command::Acquire(_, _, by) => ("acquire", by.hold),
            Command::Release(_, _, by) => ("release", by.hold),
        }
    }

    fn started_lease(command: &Command) -> Option<(u64, Duration)> {
        match command {
            Command::CreateSession(id, session) => Some((*id, session.ttl)),
            _ => None,
        }
    }

    fn end_cause(command: &Command, hold: Hold) -> (EndCause, By) {
        match command {
            Command::Invalidate(_, Reason::Expired) => (EndCause::Expired, By::default()),
            Command::Invalidate(_, Reason::CheckFailed) => (EndCause::Evicted, By::default()),
            Command::Invalidate(_, Reason::Destroyed(by)) | Command::Release(_, _, by) => {
                (if by.hold == Some(hold) { EndCause::Released } else { EndCause::Deleted }, *by)
            }
            Command::CreateSession(..) | Command::Acquire(..) => (EndCause::Forgotten, By::default()),
        }
    }
}
