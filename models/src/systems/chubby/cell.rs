//! What every replica of a Chubby cell has: files that can be locked, and the sessions that lock them.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use fencepost_checker::history::{By, EndCause, Hold, LockId};
use serde::{Deserialize, Serialize};

use super::names::{file_name, lock_of};
use crate::consensus::raft::Place;
use crate::consensus::{LeaseId, Leased, Machine};
use crate::systems::cluster::lock_delay::Losses;
use crate::systems::cluster::registry::{Deed, Deeds};

/// The name of a file.
pub(super) type Text = Arc<str>;
/// A session is a lease: its locks end with it.
pub(super) type SessionId = LeaseId;

/// The state of a replica.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Cell {
    files: BTreeMap<Text, File>,
    sessions: BTreeMap<SessionId, Duration>,
    /// Which locks were lost with a session, and for how long they are to be kept back: the latest ones, each with its index
    /// in the log.
    lost: Vec<(u64, LockId, Duration)>,
}

/// A file, as far as it is a lock.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
struct File {
    holder: Option<Holder>,
    /// How often it went from free to held.
    generation: u64,
}

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
struct Holder {
    session: SessionId,
    /// For how long nobody gets the lock if he is lost.
    lock_delay: Duration,
    by: By,
}

/// What changes the state.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Command {
    /// A session begins, with a lease of this length.
    OpenSession(SessionId, Duration),
    /// A session ends.
    EndSession(SessionId),
    /// `Acquire(file)`, with the lock-delay that the holder wants.
    Acquire(Text, SessionId, Duration, By),
    /// `Release(file)`.
    Release(Text, SessionId, By),
}

impl Machine for Cell {
    type Command = Command;
    /// Of an acquire, the lock's generation if it was granted; of all others, 1 if it was done.
    type Output = Option<u64>;

    fn apply(&mut self, place: Place, command: &Command) -> Option<u64> {
        match command {
            Command::OpenSession(id, lease) => {
                self.sessions.insert(*id, *lease);
                Some(1)
            }
            Command::EndSession(id) => self.end_session(place.index, *id),
            Command::Acquire(name, session, lock_delay, by) => {
                self.sessions.get(session)?;
                let file = self.files.entry(name.clone()).or_default();
                match file.holder {
                    Some(holder) if holder.session != *session => return None,
                    Some(_) => {}
                    None => {
                        file.holder = Some(Holder { session: *session, lock_delay: *lock_delay, by: *by });
                        file.generation += 1;
                    }
                }
                Some(file.generation)
            }
            Command::Release(name, session, _) => {
                let file = self.files.get_mut(name)?;
                file.holder.take_if(|holder| holder.session == *session).map(|_| 1)
            }
        }
    }
}

impl Cell {
    fn end_session(&mut self, index: u64, id: SessionId) -> Option<u64> {
        self.sessions.remove(&id)?;
        self.lost.retain(|(at, ..)| *at + 100 > index);
        for (name, file) in &mut self.files {
            if let Some(holder) = file.holder.take_if(|holder| holder.session == id) {
                self.lost.extend(lock_of(name).map(|lock| (index, lock, holder.lock_delay)));
            }
        }
        Some(1)
    }

    /// Whether nobody holds a file, or the session itself does: it may not have heard that it was granted.
    pub(super) fn is_free_for(&self, name: &str, id: SessionId) -> bool {
        let holder = self.files.get(name).and_then(|file| file.holder);
        holder.is_none_or(|holder| holder.session == id)
    }
}

impl Losses for Cell {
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

/// Whoever holds the file has the lock. Its generation is what a sequencer says.
impl Deeds for Cell {
    fn locks(&self) -> impl Iterator<Item = LockId> {
        self.files.keys().filter_map(|name| lock_of(name))
    }

    fn deed(&self, lock: LockId) -> Option<Deed> {
        let file = self.files.get(&file_name(lock))?;
        let holder = file.holder?;
        Some(Deed { token: Some(file.generation), lease: holder.session, by: holder.by })
    }

    fn runs(command: &Command) -> Option<(u64, Duration)> {
        match command {
            Command::OpenSession(id, lease) => Some((*id, *lease)),
            _ => None,
        }
    }

    fn why(command: &Command, hold: Hold) -> (EndCause, By) {
        match command {
            Command::EndSession(_) => (EndCause::Expired, By::default()),
            Command::Release(_, _, by) if by.hold == Some(hold) => (EndCause::Released, *by),
            Command::Release(_, _, by) => (EndCause::Deleted, *by),
            Command::OpenSession(..) | Command::Acquire(..) => (EndCause::Forgotten, By::default()),
        }
    }
}
