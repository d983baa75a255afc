//! What every server of Consul has: keys, and the sessions that can hold them.
//!
//! Sources: `agent/consul/state/kvs.go` and `session.go` of hashicorp/consul.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use fencepost_checker::history::{By, EndCause, Hold, LockId};
use fencepost_sim::NodeId;
use serde::{Deserialize, Serialize};

use super::names::{lock_key, lock_of};
use crate::consensus::raft::Place;
use crate::consensus::{LeaseId, Leased, Machine};
use crate::systems::cluster::lock_delay::Losses;
use crate::systems::cluster::registry::{Deed, Deeds};

/// A key.
pub(super) type Text = Arc<str>;
/// A session is a lease: it gives free what it holds when it ends.
pub(super) type SessionId = LeaseId;

/// The state of a server.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Catalog {
    keys: BTreeMap<Text, KvPair>,
    sessions: BTreeMap<SessionId, Session>,
    /// Which locks a session has lost with its end, and how long they are to be kept back: the latest ones, each with its
    /// index in the log.
    lost: Vec<(u64, LockId, Duration)>,
}

/// A session.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Session {
    /// What it asked for.
    pub ttl: Duration,
    /// For how long nobody gets what it loses.
    pub lock_delay: Duration,
    /// Whether the keys that it holds are deleted with it (`Behavior: delete`), or only given free.
    pub deletes: bool,
    /// What its client takes for a fencing token, for the records.
    pub index: Index,
    /// The client whose health check it has.
    pub checked: Option<u32>,
}

/// What a client takes for its fencing token.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Index {
    /// The ModifyIndex that the key has while it is the client's.
    Modify,
    /// The one that it has when the client comes to read it, whoever has the key by then.
    ModifyLate,
    /// The LockIndex.
    Lock,
}

/// Why a session ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Reason {
    /// Nobody has renewed it.
    Expired,
    /// Its health check has failed.
    CheckFailed,
    /// A client has ended it.
    Destroyed(By),
}

/// A key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct KvPair {
    /// The session that holds it.
    pub session: Option<u64>,
    /// How often it was taken since it was created.
    pub lock_index: u64,
    /// The index of its last change in the log.
    pub modify_index: u64,
    /// What has taken it, for the records.
    pub by: By,
}

/// What changes the state.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Command {
    /// A session begins.
    CreateSession(SessionId, Session),
    /// A session ends. What it holds is lost.
    Invalidate(SessionId, Reason),
    /// `PUT key?acquire=session`.
    Acquire(Text, SessionId, By),
    /// `PUT key?release=session`.
    Release(Text, SessionId, By),
}

impl Machine for Catalog {
    type Command = Command;
    /// Whether it was done.
    type Output = bool;

    fn apply(&mut self, place: Place, command: &Command) -> bool {
        match command {
            Command::CreateSession(id, session) => {
                self.sessions.insert(*id, *session);
                true
            }
            Command::Invalidate(id, _) => self.invalidate(place.index, *id),
            Command::Acquire(key, session, by) => self.acquire(place.index, key, *session, *by),
            Command::Release(key, session, _) => match self.keys.get_mut(key) {
                Some(pair) if pair.session == Some(*session) => {
                    (pair.session, pair.modify_index) = (None, place.index);
                    true
                }
                _ => false,
            },
        }
    }
}

impl Catalog {
    /// Whoever holds a key already may take it again: then only its value changes.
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
        }
        pair.modify_index = index;
        true
    }

    fn invalidate(&mut self, index: u64, id: SessionId) -> bool {
        let Some(session) = self.sessions.remove(&id) else { return false };
        self.lost.retain(|(at, ..)| *at + 100 > index);
        for (key, pair) in self.keys.iter_mut().filter(|(_, pair)| pair.session == Some(id)) {
            (pair.session, pair.modify_index) = (None, index);
            self.lost.extend(lock_of(key).map(|lock| (index, lock, session.lock_delay)));
        }
        if session.deletes {
            self.keys.retain(|_, pair| pair.session.is_some() || pair.modify_index != index);
        }
        true
    }

    /// A key.
    pub(super) fn get(&self, key: &str) -> Option<&KvPair> {
        self.keys.get(key)
    }

    /// The sessions that have a health check, and whose it is.
    pub(super) fn checked_sessions(&self) -> impl Iterator<Item = (SessionId, NodeId)> {
        self.sessions.iter().filter_map(|(id, session)| Some((*id, NodeId(session.checked?))))
    }
}

impl Losses for Catalog {
    fn lost_after(&self, index: u64) -> impl Iterator<Item = (u64, LockId, Duration)> {
        self.lost.iter().copied().filter(move |(at, ..)| *at > index)
    }
}

impl Leased for Catalog {
    fn lease_ids(&self) -> impl Iterator<Item = SessionId> {
        self.sessions.keys().copied()
    }

    /// Servers wait for twice the TTL: a session may be ended after its TTL, but not before.
    fn ttl(&self, id: SessionId) -> Option<Duration> {
        self.sessions.get(&id).map(|session| 2 * session.ttl)
    }

    fn expire(id: SessionId) -> Command {
        Command::Invalidate(id, Reason::Expired)
    }
}

/// Whoever's session holds the key has the lock.
impl Deeds for Catalog {
    fn locks(&self) -> impl Iterator<Item = LockId> {
        self.keys.keys().filter_map(|key| lock_of(key))
    }

    fn deed(&self, lock: LockId) -> Option<Deed> {
        let pair = self.get(&lock_key(lock))?;
        let lease = pair.session?;
        let token = match self.sessions.get(&lease)?.index {
            Index::Modify => Some(pair.modify_index),
            Index::ModifyLate => None,
            Index::Lock => Some(pair.lock_index),
        };
        Some(Deed { token, lease, by: pair.by })
    }

    fn runs(command: &Command) -> Option<(u64, Duration)> {
        match command {
            Command::CreateSession(id, session) => Some((*id, session.ttl)),
            _ => None,
        }
    }

    fn why(command: &Command, hold: Hold) -> (EndCause, By) {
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
