//! The replicated state of a Chubby cell: lockable files and sessions.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use fencepost_checker::history::{By, EndCause, Hold, LockId, OpId};
use serde::{Deserialize, Serialize};

use super::names::{file_name, lock_of};
use crate::consensus::raft::LogPosition;
use crate::consensus::{LeaseId, Leased, Machine};
use crate::systems::cluster::lock_delay::LostLocks;
use crate::systems::cluster::registry::{LockState, Ownership};

/// The name of a file.
pub(super) type Text = Arc<str>;
/// A session is a lease to which locks are attached.
pub(super) type SessionId = LeaseId;

/// The state of a replica.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Cell {
    files: BTreeMap<Text, File>,
    /// An index of the files that have a holder.
    #[serde(default)]
    held: BTreeSet<Text>,
    sessions: BTreeMap<SessionId, Duration>,
    /// Locks recently lost to session expiry, as (log index, lock, lock-delay).
    lost: Vec<(u64, LockId, Duration)>,
    /// The latest acquire or release of each session. The operation ID stands in for the library's call
    /// number: retries share it, and it is compared only within a session.
    #[serde(default)]
    latest_calls: BTreeMap<SessionId, Option<OpId>>,
}

/// The lock state of a file.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
struct File {
    holder: Option<Holder>,
    /// The number of transitions from free to held.
    generation: u64,
}

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
struct Holder {
    session: SessionId,
    /// Time for which the lock is withheld if the session expires.
    lock_delay: Duration,
    by: By,
}

/// A replicated command.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Command {
    /// Opens a session with the given lease duration.
    OpenSession(SessionId, Duration),
    /// Ends a session and frees its locks.
    EndSession(SessionId),
    /// `Acquire(file)`, with the requested lock-delay.
    Acquire(Text, SessionId, Duration, By),
    /// `Release(file)`.
    Release(Text, SessionId, By),
}

impl Machine for Cell {
    type Command = Command;
    /// The lock generation for an acquire, 1 for any other command, or `None` on failure.
    type Output = Option<u64>;

    fn apply(&mut self, position: LogPosition, command: &Command) -> Option<u64> {
        match command {
            Command::OpenSession(id, lease) => {
                self.sessions.insert(*id, *lease);
                Some(1)
            }
            Command::EndSession(id) => self.end_session(position.index, *id),
            Command::Acquire(name, session, lock_delay, by) => {
                self.admit(*session, *by)?;
                let file = self.files.entry(name.clone()).or_default();
                match file.holder {
                    Some(holder) if holder.session != *session => return None,
                    Some(_) => {}
                    None => {
                        file.holder = Some(Holder { session: *session, lock_delay: *lock_delay, by: *by });
                        file.generation += 1;
                        self.held.insert(name.clone());
                    }
                }
                Some(file.generation)
            }
            Command::Release(name, session, by) => {
                self.admit(*session, *by)?;
                let file = self.files.get_mut(name)?;
                file.holder.take_if(|holder| holder.session == *session)?;
                self.held.remove(name);
                Some(1)
            }
        }
    }
}

impl Cell {
    /// Records a call. Returns `None` if its session has ended or has made a later call.
    fn admit(&mut self, id: SessionId, call: By) -> Option<()> {
        self.sessions.get(&id).filter(|_| !self.is_superseded(id, call))?;
        self.latest_calls.insert(id, call.op);
        Some(())
    }

    /// Returns `true` for a delayed copy of a call that the client has since completed by a retry.
    pub(super) fn is_superseded(&self, id: SessionId, call: By) -> bool {
        self.latest_calls.get(&id).is_some_and(|latest| call.op < *latest)
    }

    fn end_session(&mut self, index: u64, id: SessionId) -> Option<u64> {
        self.sessions.remove(&id)?;
        self.latest_calls.remove(&id);
        self.lost.retain(|(at, ..)| *at + 100 > index);
        for (name, file) in &mut self.files {
            if let Some(holder) = file.holder.take_if(|holder| holder.session == id) {
                self.held.remove(name);
                self.lost.extend(lock_of(name).map(|lock| (index, lock, holder.lock_delay)));
            }
        }
        Some(1)
    }

    /// Returns `true` if the file is free or already held by session `id`, whose grant response may have been
    /// lost.
    pub(super) fn is_free_for(&self, name: &str, id: SessionId) -> bool {
        let holder = self.files.get(name).and_then(|file| file.holder);
        holder.is_none_or(|holder| holder.session == id)
    }
}

impl LostLocks for Cell {
    fn lost_after(&self, index: u64) -> impl Iterator<Item = (u64, LockId, Duration)> {
        self.lost.iter().copied().filter(move |(at, ..)| *at > index)
    }
}

impl Leased for Cell {
    fn lease_ids(&self) -> impl Iterator<Item = SessionId> {
        self.sessions.keys().copied()
    }

    fn ttl(&self, id: SessionId) -> Option<Duration> {
        self.sessions.get(&id).copied()
    }

    fn expire(id: SessionId) -> Command {
        Command::EndSession(id)
    }
}

/// The file's holder owns the lock, and the generation is its sequencer.
impl LockState for Cell {
    fn locks(&self) -> impl Iterator<Item = LockId> {
        self.held.iter().filter_map(|name| lock_of(name))
    }

    fn ownership(&self, lock: LockId) -> Option<Ownership> {
        let file = self.files.get(&file_name(lock))?;
        let holder = file.holder?;
        Some(Ownership { token: Some(file.generation), lease: holder.session, by: holder.by })
    }

    fn label(command: &Command) -> (&'static str, Option<Hold>) {
        match command {
            Command::OpenSession(..) => ("session", None),
            Command::EndSession(_) => ("end session", None),
            Command::Acquire(.., by) => ("acquire", by.hold),
            Command::Release(.., by) => ("release", by.hold),
        }
    }

    fn started_lease(command: &Command) -> Option<(u64, Duration)> {
        match command {
            Command::OpenSession(id, lease) => Some((*id, *lease)),
            _ => None,
        }
    }

    fn end_cause(command: &Command, hold: Hold) -> (EndCause, By) {
        match command {
            Command::EndSession(_) => (EndCause::Expired, By::default()),
            Command::Release(_, _, by) if by.hold == Some(hold) => (EndCause::Released, *by),
            Command::Release(_, _, by) => (EndCause::Deleted, *by),
            Command::OpenSession(..) | Command::Acquire(..) => (EndCause::Forgotten, By::default()),
        }
    }
}
