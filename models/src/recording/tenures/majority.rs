//! Ownership of a lock that a majority of independent servers must grant.
//!
//! [`Tenures`](super::Tenures) tracks each server separately. A grant by a minority is not recorded, because
//! no client may act on it. A tenure lasts while a majority stores the client's key, and its end is
//! attributed to the event that broke the majority. During the tenure, each server with the key is recorded
//! as an authority.
//!
//! Any two majorities intersect, so there are never two owners at once. A violation therefore always appears
//! as a tenure that ended early. If a server loses a key before the last vote of its majority is cast, the client
//! still counts a majority, and the tenure ends the instant it begins.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use fencepost_checker::history::{Authority, Block, By, End, EndCause, Event, Hold, LockId, NodeId, Tenure};

use super::TenureObserver;
use crate::recording::recorder::Recorder;

/// Clients deduct a hundredth of the lease for clock drift, which also covers the spread of one round's votes.
const DRIFT_DIVISOR: u64 = 100;

/// An observer that combines per-server events into majority tenures.
#[derive(Debug)]
pub(super) struct Majority {
    recorder: Rc<Recorder>,
    servers: usize,
    locks: RefCell<BTreeMap<LockId, Votes>>,
}

/// The per-server state of one lock.
#[derive(Debug, Default)]
struct Votes {
    keys: BTreeMap<NodeId, Key>,
    /// The keys that servers have lost before their TTL had elapsed, while those keys had no majority.
    lost: Vec<LostKey>,
    owner: Option<Hold>,
    /// The servers that had the latest owner's key during its tenure. Only they can revive it.
    supporters: BTreeSet<NodeId>,
    /// The server that completed a split vote, or `None` if a majority is still attainable.
    split_by: Option<NodeId>,
}

/// A client's key at one server.
#[derive(Clone, Copy, Debug)]
struct Key {
    hold: Hold,
    /// The expiry time, in Unix milliseconds on the server's wall clock.
    deadline_ms: Option<i64>,
    /// The operation that set the deadline.
    by: By,
    /// The true time at which the key's TTL elapses.
    promised_ns: u64,
}

/// A vote that its client may still count, although the server no longer honours it.
#[derive(Debug)]
struct LostKey {
    end: End,
    promised_ns: u64,
}

impl Majority {
    pub(super) fn of(servers: usize, recorder: &Rc<Recorder>) -> Rc<Self> {
        Rc::new(Majority { recorder: recorder.clone(), servers, locks: RefCell::default() })
    }

    fn quorum(&self) -> usize {
        self.servers / 2 + 1
    }

    /// Handles a grant at one server, or a revival after a backward clock step or recovery from disk.
    fn on_grant(&self, votes: &mut Votes, tenure: Tenure, is_revival: bool) {
        let Tenure { server, lock, hold, .. } = tenure;
        if votes.owner == Some(hold) {
            self.record_authority(lock, hold, server, true);
            votes.supporters.insert(server);
            // The first majority may include a key from an earlier attempt, which the client did not count.
            let (ttl_ns, before_ns) =
                (self.remaining_ns(votes, hold, None), self.remaining_ns(votes, hold, Some(server)));
            if !is_revival
                && ttl_ns.zip(before_ns).is_some_and(|(ns, before_ns)| ns - before_ns > ns / DRIFT_DIVISOR)
            {
                self.recorder.push(Event::Renew(Tenure { ttl_ns, ..tenure }));
            }
            return;
        }
        let servers: BTreeSet<NodeId> = votes.servers_of(hold).collect();
        if servers.len() < self.quorum() {
            if !is_revival {
                self.record_broken_majority(votes, tenure);
            }
            return;
        }
        let tenure = Tenure { ttl_ns: self.remaining_ns(votes, hold, None), ..tenure };
        // The old and new majorities intersect. Attribute the revival to a server in both.
        let before = servers.intersection(&votes.supporters).next().filter(|_| is_revival).copied();
        self.recorder.push(match before {
            Some(server) => Event::Revive(Tenure { server, ..tenure }),
            None => Event::Grant(tenure),
        });
        for &other in servers.iter().filter(|&&other| other != before.unwrap_or(server)) {
            self.record_authority(lock, hold, other, true);
        }
        (votes.owner, votes.supporters) = (Some(hold), servers);
    }

    /// Records a tenure of zero length if the key in `tenure` completes a majority only together with lost keys.
    fn record_broken_majority(&self, votes: &Votes, tenure: Tenure) {
        let Tenure { server, lock, hold, .. } = tenure;
        let lost = || votes.lost.iter().filter(|key| key.end.hold == hold);
        let kept = votes.keys.values().filter(|key| key.hold == hold).map(|key| key.promised_ns);
        let promises: Vec<u64> = kept.chain(lost().map(|key| key.promised_ns)).collect();
        let (Some(LostKey { end, .. }), true) = (lost().next(), promises.len() == self.quorum()) else {
            return;
        };
        let now_ns = self.recorder.probe().now_ns();
        let ttl_ns = promises.iter().min().map(|until_ns| until_ns.saturating_sub(now_ns).max(1));
        self.recorder.push(Event::Grant(Tenure { ttl_ns, ..tenure }));
        self.record_authority(lock, hold, end.server, true);
        self.record_authority(lock, hold, server, false);
        self.recorder.push(Event::End(end.clone()));
    }

    /// Applies one server's event to its key.
    fn update_key(&self, votes: &mut Votes, server: NodeId, event: &Event, deadline_ms: Option<i64>) {
        let now_ns = self.recorder.probe().now_ns();
        votes.lost.retain(|key| now_ns < key.promised_ns);
        match event {
            Event::Grant(tenure) | Event::Renew(tenure) | Event::Revive(tenure) => {
                let Tenure { hold, by, ttl_ns, .. } = *tenure;
                let promised_ns = now_ns.saturating_add(ttl_ns.unwrap_or(0));
                votes.keys.insert(server, Key { hold, deadline_ms, by, promised_ns });
                votes.lost.retain(|key| (key.end.server, key.end.hold) != (server, hold));
            }
            Event::End(end) => {
                let Some(Key { promised_ns, .. }) = votes.keys.remove(&server) else { return };
                let cause = match end.cause {
                    // Only a fast clock makes a key expire before its time.
                    EndCause::Expired => EndCause::Clock,
                    EndCause::Clock | EndCause::Forgotten | EndCause::Evicted => end.cause,
                    // The cleanup of an earlier attempt that had the same value.
                    EndCause::Released if end.by.hold.is_some_and(|sender| sender != end.hold) => end.cause,
                    EndCause::Released | EndCause::Deleted | EndCause::Extended => return,
                };
                if votes.owner != Some(end.hold) {
                    votes.lost.push(LostKey { end: End { cause, ..*end }, promised_ns });
                }
            }
            _ => {}
        }
    }

    /// Handles a renewal at one server. The tenure is renewed once a majority has applied the same operation.
    fn on_renew(&self, votes: &Votes, tenure: Tenure) {
        let Tenure { hold, by, .. } = tenure;
        let extended = votes.keys.values().filter(|key| key.hold == hold && key.by == by).count();
        if votes.owner == Some(hold) && extended == self.quorum() {
            self.recorder
                .push(Event::Renew(Tenure { ttl_ns: self.remaining_ns(votes, hold, None), ..tenure }));
        }
    }

    /// Handles the loss of the key at one server.
    fn on_end(&self, votes: &mut Votes, end: End) {
        let End { server, lock, hold, .. } = end;
        if votes.owner != Some(hold) {
            return;
        }
        let servers: Vec<NodeId> = votes.servers_of(hold).collect();
        if servers.len() >= self.quorum() {
            self.record_authority(lock, hold, server, false);
            return;
        }
        for other in servers {
            self.record_authority(lock, hold, other, false);
        }
        votes.owner = None;
        self.recorder.push(Event::End(end));
    }

    fn record_authority(&self, lock: LockId, hold: Hold, server: NodeId, acknowledges: bool) {
        self.recorder.push(Event::Authority(Authority { server, lock, hold, acknowledges }));
    }

    /// Records the start or end of a split vote, in which the lock has no owner but no client can win a
    /// majority.
    fn record_split_vote(&self, votes: &mut Votes, server: NodeId, lock: LockId) {
        let most = votes.keys.values().map(|key| votes.servers_of(key.hold).count()).max().unwrap_or(0);
        let free = self.servers - votes.keys.len();
        let blocked = most + free < self.quorum();
        if blocked != votes.split_by.is_some() {
            let server = votes.split_by.take().unwrap_or(server);
            votes.split_by = Some(server).filter(|_| blocked);
            self.recorder.push(Event::Block(Block { server, lock, blocked }));
        }
    }

    /// Returns the time until expiry breaks the majority, or `None` if it never does or there is no majority.
    /// The key of the server `except` does not count.
    fn remaining_ns(&self, votes: &Votes, hold: Hold, except: Option<NodeId>) -> Option<u64> {
        let remaining_ns = |(server, key): (&NodeId, &Key)| {
            let now_ns = self.recorder.probe().wall_ns(fencepost_sim::NodeId(server.0));
            let remaining_ns =
                key.deadline_ms.map(|deadline_ms| deadline_ms.saturating_mul(1_000_000) - now_ns);
            // A key is still valid during the millisecond of its deadline.
            remaining_ns.map_or(u64::MAX, |remaining_ns| u64::try_from(remaining_ns).unwrap_or(0).max(1))
        };
        let mut left: Vec<u64> = votes
            .keys
            .iter()
            .filter(|(server, key)| key.hold == hold && Some(**server) != except)
            .map(remaining_ns)
            .collect();
        left.sort_unstable();
        let decisive = left.len().checked_sub(self.quorum())?;
        Some(left[decisive]).filter(|&remaining_ns| remaining_ns < u64::MAX)
    }
}

impl Votes {
    /// Returns the servers that store the key of `hold`.
    fn servers_of(&self, hold: Hold) -> impl Iterator<Item = NodeId> {
        self.keys.iter().filter(move |(_, key)| key.hold == hold).map(|(&server, _)| server)
    }
}

impl TenureObserver for Majority {
    fn observe(&self, event: Event, deadline_ms: Option<i64>) {
        let (server, lock) = match &event {
            Event::Grant(tenure) | Event::Renew(tenure) | Event::Revive(tenure) => {
                (tenure.server, tenure.lock)
            }
            Event::End(end) => (end.server, end.lock),
            Event::Authority(authority) if authority.acknowledges => {
                // The server restarted and recovered the grant from disk.
                let (token, ttl_ns, by) = (None, None, By::default());
                let revived = Tenure {
                    server: authority.server,
                    lock: authority.lock,
                    hold: authority.hold,
                    token,
                    ttl_ns,
                    by,
                };
                return self.observe(Event::Revive(revived), deadline_ms);
            }
            _ => return self.recorder.push(event),
        };
        let mut locks = self.locks.borrow_mut();
        let votes = locks.entry(lock).or_default();
        self.update_key(votes, server, &event, deadline_ms);
        match event {
            Event::Grant(tenure) => self.on_grant(votes, tenure, false),
            Event::Revive(tenure) => self.on_grant(votes, tenure, true),
            Event::Renew(tenure) => self.on_renew(votes, tenure),
            Event::End(end) => self.on_end(votes, end),
            _ => {}
        }
        self.record_split_vote(votes, server, lock);
    }
}
