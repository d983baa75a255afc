//! Who holds what, who waits for it, and who waits for whom.
//!
//! Sources: PostgreSQL's documentation, table 13.3 (conflicting row-level locks) and 13.3.5 (advisory locks);
//! `src/backend/storage/lmgr/README`. Departure: a cycle that could be broken by another order of a queue is a deadlock, too.

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, VecDeque};

use futures_channel::oneshot;
use petgraph::algo::has_path_connecting;
use petgraph::graphmap::DiGraphMap;
use serde::{Deserialize, Serialize};

/// A session's process in the server.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct BackendId(pub(super) u32);

/// A row, whatever it holds.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) struct RowId {
    pub(super) table: usize,
    pub(super) row: u64,
}

/// What can be locked.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) enum Lockable {
    Row(RowId),
    /// The row with the ledger.
    Ledger,
    /// By one number, or by two.
    Advisory(i64, Option<i64>),
    /// Held by a transaction until it ends: whoever must know how it ends waits for that.
    Transaction(u64),
}

/// How strong a lock is. Advisory locks are [`Share`](Strength::Share) or [`Update`](Strength::Update).
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) enum Strength {
    KeyShare,
    Share,
    NoKeyUpdate,
    Update,
}

impl Strength {
    /// Table 13.3.
    fn conflicts_with(self, other: Strength) -> bool {
        use Strength::*;
        match self {
            KeyShare => other == Update,
            Share => other >= NoKeyUpdate,
            NoKeyUpdate => other >= Share,
            Update => true,
        }
    }
}

/// How long a lock is kept.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Scope {
    /// Until it is given back, or the session ends.
    Session,
    /// Until the transaction ends, or is rolled back to before this savepoint.
    Transaction { level: u32 },
}

/// A wish for a lock.
#[derive(Clone, Copy, Debug)]
pub(super) struct LockRequest {
    pub(super) what: Lockable,
    pub(super) by: BackendId,
    pub(super) scope: Scope,
    pub(super) strength: Strength,
}

/// A place in a queue.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Ticket(u64);

#[derive(Debug)]
struct Waiter {
    ticket: Ticket,
    request: LockRequest,
    tell: oneshot::Sender<()>,
}

/// All holds, each as often as it was asked for, and all who wait.
#[derive(Debug, Default)]
struct Entry {
    held: Vec<LockRequest>,
    queue: VecDeque<Waiter>,
}

impl Entry {
    fn lets(&self, request: &LockRequest) -> bool {
        self.held.iter().all(|held| held.by == request.by || !held.strength.conflicts_with(request.strength))
    }

    /// Whether somebody waits, from before this place on, who goes first. Rows can be shared past him.
    fn is_behind(&self, request: &LockRequest, place: usize) -> bool {
        let has_it = self.held.iter().any(|held| held.by == request.by);
        let goes_first = |other: &Waiter| other.request.strength.conflicts_with(request.strength);
        !has_it && self.queue.iter().take(place).any(goes_first)
    }

    fn serve_queue(&mut self) {
        let mut place = 0;
        while let Some(waiter) = self.queue.get(place) {
            if !self.lets(&waiter.request) || self.is_behind(&waiter.request, place) {
                place += 1;
            } else if let Some(Waiter { request, tell, .. }) = self.queue.remove(place)
                && tell.send(()).is_ok()
            {
                self.held.push(request);
            }
        }
    }
}

/// The lock table of a server. It is memory, and gone when the server is.
#[derive(Debug, Default)]
pub(super) struct Locks {
    entries: RefCell<BTreeMap<Lockable, Entry>>,
    tickets: Cell<u64>,
}

impl Locks {
    /// Takes a lock, if nobody is in the way.
    pub(super) fn try_lock(&self, request: LockRequest) -> bool {
        let mut entries = self.entries.borrow_mut();
        let entry = entries.entry(request.what).or_default();
        let is_fair = matches!(request.what, Lockable::Advisory(..));
        let is_free = entry.lets(&request) && !(is_fair && entry.is_behind(&request, entry.queue.len()));
        if is_free {
            entry.held.push(request);
        }
        is_free
    }

    /// Joins the queue. Whoever has the lock is told.
    pub(super) fn wait(&self, request: LockRequest) -> (Ticket, oneshot::Receiver<()>) {
        let (tell, told) = oneshot::channel();
        self.tickets.set(self.tickets.get() + 1);
        let ticket = Ticket(self.tickets.get());
        self.entries.borrow_mut().entry(request.what).or_default().queue.push_back(Waiter {
            ticket,
            request,
            tell,
        });
        (ticket, told)
    }

    /// Leaves the queue.
    pub(super) fn leave(&self, what: Lockable, ticket: Ticket) {
        self.change(what, |entry| entry.queue.retain(|waiter| waiter.ticket != ticket));
    }

    /// Gives back one lock of a session; tells whether it had it.
    pub(super) fn unlock(&self, what: Lockable, by: BackendId, strength: Strength) -> bool {
        self.change(what, |entry| {
            let is_it = |held: &LockRequest| {
                (held.by, held.strength) == (by, strength) && held.scope == Scope::Session
            };
            let place = entry.held.iter().position(is_it);
            place.map(|place| entry.held.remove(place)).is_some()
        })
    }

    /// Gives back all that a session holds in these scopes; tells what it holds no longer at all.
    pub(super) fn release(&self, by: BackendId, is_over: impl Fn(Scope) -> bool) -> Vec<Lockable> {
        let is_over = |held: &LockRequest| held.by == by && is_over(held.scope);
        let is_in = |entry: &Entry| entry.held.iter().any(&is_over);
        let of_it: Vec<Lockable> =
            self.entries.borrow().iter().filter(|(_, entry)| is_in(entry)).map(|(what, _)| *what).collect();
        let give_back = |what: &Lockable| {
            self.change(*what, |entry| {
                entry.held.retain(|held| !is_over(held));
                entry.held.iter().all(|held| held.by != by)
            })
        };
        of_it.into_iter().filter(give_back).collect()
    }

    /// Another one has what a session has locked in its transaction; tells what that is.
    pub(super) fn hand_over(&self, from: BackendId, to: BackendId) -> Vec<(Lockable, Strength)> {
        let mut handed_over = Vec::new();
        for (what, entry) in &mut *self.entries.borrow_mut() {
            for held in entry.held.iter_mut().filter(|held| held.by == from && held.scope != Scope::Session) {
                held.by = to;
                handed_over.push((*what, held.strength));
            }
        }
        handed_over
    }

    /// Whether a session holds something, in whatever scope.
    pub(super) fn holds(&self, what: Lockable, by: BackendId) -> bool {
        self.entries.borrow().get(&what).is_some_and(|entry| entry.held.iter().any(|held| held.by == by))
    }

    fn change<R>(&self, what: Lockable, change: impl FnOnce(&mut Entry) -> R) -> R {
        let mut entries = self.entries.borrow_mut();
        let entry = entries.entry(what).or_default();
        let result = change(entry);
        entry.serve_queue();
        if entry.held.is_empty() && entry.queue.is_empty() {
            entries.remove(&what);
        }
        result
    }

    /// Whether a session waits for itself, by way of others.
    pub(super) fn is_deadlocked(&self, session: BackendId) -> bool {
        let mut waits_for = DiGraphMap::<BackendId, ()>::new();
        for entry in self.entries.borrow().values() {
            for (place, waiter) in entry.queue.iter().enumerate() {
                let ahead = entry.queue.iter().take(place).map(|other| &other.request);
                let in_the_way = entry.held.iter().chain(ahead).filter(|other| {
                    other.by != waiter.request.by && other.strength.conflicts_with(waiter.request.strength)
                });
                for other in in_the_way {
                    waits_for.add_edge(waiter.request.by, other.by, ());
                }
            }
        }
        let is_back = |next| has_path_connecting(&waits_for, next, session, None);
        waits_for.contains_node(session) && waits_for.neighbors(session).any(is_back)
    }
}
