//! Who owns a lock that a majority of independent servers must grant.
//!
//! Each server has a mind of its own, which [`Tenures`](super::Tenures) follow. What a minority of them grants is no
//! tenure, since nobody may act on it, and is not recorded. A client owns the lock from the moment at which a majority has
//! its key until so many have lost it that no majority is left: what happened at the last one of these is told as the
//! cause. In between, each server that has the key is recorded as one that would confirm a renewal.
//!
//! No two clients have a majority at the same instant, because any two majorities share a server. Whatever goes wrong
//! with such a lock therefore shows as a tenure that ended too early.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use fencepost_checker::history::{Authority, Block, By, End, Event, Hold, LockId, NodeId, Tenure};

use super::Hears;
use crate::recording::recorder::Recorder;

/// What independent servers grant together.
#[derive(Debug)]
pub(super) struct Majority {
    recorder: Rc<Recorder>,
    servers: usize,
    locks: RefCell<BTreeMap<LockId, Votes>>,
}

/// Who has a lock at which server.
#[derive(Debug, Default)]
struct Votes {
    keys: BTreeMap<NodeId, Key>,
    owner: Option<Hold>,
    /// The latest owner's servers while it was one: only these can make it owner again.
    stood_for_it: BTreeSet<NodeId>,
    /// If the servers are divided so that nobody can get a majority: the last one that it took.
    split_by: Option<NodeId>,
}

/// A client has the lock at a server.
#[derive(Clone, Copy, Debug)]
struct Key {
    hold: Hold,
    /// What the server's wall clock shows when it has run out, in milliseconds since 1970.
    deadline_ms: Option<i64>,
    /// What has set the deadline.
    by: By,
}

impl Majority {
    pub(super) fn of(servers: usize, recorder: &Rc<Recorder>) -> Rc<Self> {
        Rc::new(Majority { recorder: recorder.clone(), servers, locks: RefCell::default() })
    }

    fn needed(&self) -> usize {
        self.servers / 2 + 1
    }

    /// A server has granted the lock, or has it again: its clock was set back, or its disk has kept it.
    fn granted(&self, votes: &mut Votes, tenure: Tenure, is_revival: bool) {
        let Tenure { server, lock, hold, .. } = tenure;
        if votes.owner == Some(hold) {
            self.confirm(lock, hold, server, true);
            votes.stood_for_it.insert(server);
            return;
        }
        let servers: BTreeSet<NodeId> = votes.servers_of(hold).collect();
        if servers.len() < self.needed() {
            return;
        }
        let tenure = Tenure { ttl_ns: self.left_ns(votes, hold), ..tenure };
        // Two majorities of one grant share a server. That one had it before and has it again.
        let before = servers.intersection(&votes.stood_for_it).next().filter(|_| is_revival).copied();
        self.recorder.push(match before {
            Some(server) => Event::Revive(Tenure { server, ..tenure }),
            None => Event::Grant(tenure),
        });
        for &other in servers.iter().filter(|&&other| other != before.unwrap_or(server)) {
            self.confirm(lock, hold, other, true);
        }
        (votes.owner, votes.stood_for_it) = (Some(hold), servers);
    }

    /// A server has put off the deadline of its key. The lease of the whole runs anew once a majority has done so.
    fn renewed(&self, votes: &Votes, tenure: Tenure) {
        let Tenure { hold, by, .. } = tenure;
        let extended = votes.keys.values().filter(|key| key.hold == hold && key.by == by).count();
        if votes.owner == Some(hold) && extended == self.needed() {
            self.recorder.push(Event::Renew(Tenure { ttl_ns: self.left_ns(votes, hold), ..tenure }));
        }
    }

    /// A server has the key no longer.
    fn ended(&self, votes: &mut Votes, end: End) {
        let End { server, lock, hold, .. } = end;
        if votes.owner != Some(hold) {
            return;
        }
        let servers: Vec<NodeId> = votes.servers_of(hold).collect();
        if servers.len() >= self.needed() {
            self.confirm(lock, hold, server, false);
            return;
        }
        for other in servers {
            self.confirm(lock, hold, other, false);
        }
        votes.owner = None;
        self.recorder.push(Event::End(end));
    }

    fn confirm(&self, lock: LockId, hold: Hold, server: NodeId, acknowledges: bool) {
        self.recorder.push(Event::Authority(Authority { server, lock, hold, acknowledges }));
    }

    /// Records from when to when nobody can get the lock though nobody has it: too many servers have given it to too many
    /// clients.
    fn look_for_split(&self, votes: &mut Votes, server: NodeId, lock: LockId) {
        let most = votes.keys.values().map(|key| votes.servers_of(key.hold).count()).max().unwrap_or(0);
        let free = self.servers - votes.keys.len();
        let blocked = most + free < self.needed();
        if blocked != votes.split_by.is_some() {
            let server = votes.split_by.take().unwrap_or(server);
            votes.split_by = Some(server).filter(|_| blocked);
            self.recorder.push(Event::Block(Block { server, lock, blocked }));
        }
    }

    /// How long a majority still has the key if nothing happens but that time passes.
    fn left_ns(&self, votes: &Votes, hold: Hold) -> Option<u64> {
        let left_ns = |(server, key): (&NodeId, &Key)| {
            let now_ns = self.recorder.probe().wall_ns(fencepost_sim::NodeId(server.0));
            let left_ns = key.deadline_ms.map(|deadline_ms| deadline_ms.saturating_mul(1_000_000) - now_ns);
            // At the millisecond of its deadline a key still lives.
            left_ns.map_or(u64::MAX, |left_ns| u64::try_from(left_ns).unwrap_or(0).max(1))
        };
        let mut left: Vec<u64> = votes.keys.iter().filter(|(_, key)| key.hold == hold).map(left_ns).collect();
        left.sort_unstable();
        let first_too_many = left.len().checked_sub(self.needed())?;
        Some(left[first_too_many]).filter(|&left_ns| left_ns < u64::MAX)
    }
}

impl Votes {
    /// The servers that have given the lock to a client.
    fn servers_of(&self, hold: Hold) -> impl Iterator<Item = NodeId> {
        self.keys.iter().filter(move |(_, key)| key.hold == hold).map(|(&server, _)| server)
    }
}

impl Hears for Majority {
    fn hear(&self, event: Event, deadline_ms: Option<i64>) {
        let (server, lock) = match &event {
            Event::Grant(tenure) | Event::Renew(tenure) | Event::Revive(tenure) => {
                (tenure.server, tenure.lock)
            }
            Event::End(end) => (end.server, end.lock),
            Event::Authority(it) if it.acknowledges => {
                // It was restarted, and its disk has kept the grant.
                let (token, ttl_ns, by) = (None, None, By::default());
                let again = Tenure { server: it.server, lock: it.lock, hold: it.hold, token, ttl_ns, by };
                return self.hear(Event::Revive(again), deadline_ms);
            }
            _ => return self.recorder.push(event),
        };
        let mut locks = self.locks.borrow_mut();
        let votes = locks.entry(lock).or_default();
        match &event {
            Event::Grant(Tenure { hold, by, .. })
            | Event::Renew(Tenure { hold, by, .. })
            | Event::Revive(Tenure { hold, by, .. }) => {
                votes.keys.insert(server, Key { hold: *hold, deadline_ms, by: *by });
            }
            _ => drop(votes.keys.remove(&server)),
        }
        match event {
            Event::Grant(tenure) => self.granted(votes, tenure, false),
            Event::Revive(tenure) => self.granted(votes, tenure, true),
            Event::Renew(tenure) => self.renewed(votes, tenure),
            Event::End(end) => self.ended(votes, end),
            _ => {}
        }
        self.look_for_split(votes, server, lock);
    }
}
