//! The lock manager: holders, wait queues and deadlock detection.
//!
//! Sources: PostgreSQL's documentation, table 13.3 (conflicting row-level locks) and 13.3.5 (advisory locks);
//! `src/backend/storage/lmgr/README`. Deviation: a cycle that reordering a wait queue could resolve also
//! counts as a deadlock.

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet, VecDeque};

use futures_channel::oneshot;
use serde::{Deserialize, Serialize};

/// The ID of a session's backend.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct BackendId(pub(super) u32);

/// The identity of a row across its versions.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) struct RowId {
    pub(super) table: usize,
    pub(super) row: u64,
}

/// The target of a lock.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) enum Lockable {
    Row(RowId),
    /// The ledger row.
    Ledger,
    /// An advisory lock with one or two keys.
    Advisory(i64, Option<i64>),
    /// A transaction's lock on its own ID. Other sessions wait on it to learn the outcome.
    Transaction(u64),
}

/// A lock mode. Advisory locks are [`Share`](Strength::Share) or [`Update`](Strength::Update).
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

/// The lifetime of a lock.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Scope {
    /// Until it is released or the session ends.
    Session,
    /// Until the transaction ends, or is rolled back to before this savepoint.
    Transaction { level: u32 },
}

#[derive(Clone, Copy, Debug)]
pub(super) struct LockRequest {
    pub(super) what: Lockable,
    pub(super) by: BackendId,
    pub(super) scope: Scope,
    pub(super) strength: Strength,
}

/// The ID of a queued request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Ticket(u64);

#[derive(Debug)]
struct Waiter {
    ticket: Ticket,
    request: LockRequest,
    notify: oneshot::Sender<()>,
}

/// The holds and waiters of one lock. A repeated acquire adds another hold.
#[derive(Debug, Default)]
struct Entry {
    held: Vec<LockRequest>,
    /// This can be very long: a backend whose client has given up stays until it is granted the lock.
    queue: VecDeque<Waiter>,
    /// The sessions in `queue`. A session waits for one request at a time.
    waiting: BTreeSet<BackendId>,
}

impl Entry {
    fn is_held_by(&self, by: BackendId) -> bool {
        self.held.iter().any(|held| held.by == by)
    }

    fn is_compatible(&self, request: &LockRequest) -> bool {
        self.held.iter().all(|held| held.by == request.by || !held.strength.conflicts_with(request.strength))
    }

    /// Returns whether `request` must yield to a conflicting waiter before `index`. `try_lock` skips this
    /// check for row locks, so shared ones can jump the queue.
    fn is_behind(&self, request: &LockRequest, index: usize) -> bool {
        let goes_first = |other: &Waiter| other.request.strength.conflicts_with(request.strength);
        !self.is_held_by(request.by) && self.queue.iter().take(index).any(goes_first)
    }

    fn is_awaited_by_holder_of(&self, other: &Entry) -> bool {
        other.held.iter().any(|held| self.waiting.contains(&held.by))
    }

    fn dequeue(&mut self, index: usize) -> Option<Waiter> {
        let waiter = self.queue.remove(index)?;
        self.waiting.remove(&waiter.request.by);
        Some(waiter)
    }

    fn serve_queue(&mut self) {
        let mut index = 0;
        while let Some(waiter) = self.queue.get(index) {
            if !self.is_compatible(&waiter.request) || self.is_behind(&waiter.request, index) {
                // Only a holder can overtake a request that conflicts with every mode.
                if waiter.request.strength == Strength::Update && !self.is_awaited_by_holder_of(self) {
                    break;
                }
                index += 1;
            } else if let Some(Waiter { request, notify, .. }) = self.dequeue(index)
                && notify.send(()).is_ok()
            {
                self.held.push(request);
            }
        }
    }
}

/// A server's lock table, which is lost on restart.
///
/// Each waiter holds the lock on its transaction, so the table is as long as the queues. Two indexes avoid scanning it.
#[derive(Debug, Default)]
pub(super) struct Locks {
    entries: RefCell<BTreeMap<Lockable, Entry>>,
    /// The locks that each session holds or waits for, and perhaps some that it has given up.
    requested: RefCell<BTreeMap<BackendId, BTreeSet<Lockable>>>,
    /// The locks that have waiters.
    contended: RefCell<BTreeSet<Lockable>>,
    tickets: Cell<u64>,
}

impl Locks {
    /// Acquires a lock without waiting. Returns `false` on a conflict.
    pub(super) fn try_lock(&self, request: LockRequest) -> bool {
        let mut entries = self.entries.borrow_mut();
        let entry = entries.entry(request.what).or_default();
        let is_fair = matches!(request.what, Lockable::Advisory(..));
        let is_free =
            entry.is_compatible(&request) && !(is_fair && entry.is_behind(&request, entry.queue.len()));
        if is_free {
            entry.held.push(request);
            self.index(request.by, request.what);
        }
        is_free
    }

    /// Queues a request. The receiver completes when the lock is granted.
    pub(super) fn wait(&self, request: LockRequest) -> (Ticket, oneshot::Receiver<()>) {
        let (notify, granted) = oneshot::channel();
        self.tickets.set(self.tickets.get() + 1);
        let ticket = Ticket(self.tickets.get());
        let mut entries = self.entries.borrow_mut();
        let entry = entries.entry(request.what).or_default();
        entry.queue.push_back(Waiter { ticket, request, notify });
        entry.waiting.insert(request.by);
        self.index(request.by, request.what);
        self.contended.borrow_mut().insert(request.what);
        (ticket, granted)
    }

    /// Cancels a queued request.
    pub(super) fn leave(&self, what: Lockable, ticket: Ticket) {
        self.change(what, |entry| {
            entry.dequeue(entry.queue.iter().position(|waiter| waiter.ticket == ticket)?)
        });
    }

    /// Releases one session-scoped hold. Returns `false` if there was none.
    pub(super) fn unlock(&self, what: Lockable, by: BackendId, strength: Strength) -> bool {
        self.change(what, |entry| {
            let is_it = |held: &LockRequest| {
                (held.by, held.strength) == (by, strength) && held.scope == Scope::Session
            };
            let index = entry.held.iter().position(is_it);
            index.map(|index| entry.held.remove(index)).is_some()
        })
    }

    /// Releases a session's holds in the matching scopes. Returns the locks that it no longer holds in any
    /// scope.
    pub(super) fn release(&self, by: BackendId, is_over: impl Fn(Scope) -> bool) -> Vec<Lockable> {
        let is_over = |held: &LockRequest| held.by == by && is_over(held.scope);
        let of_it = self.requested_by(by, |entry| entry.held.iter().any(&is_over));
        let release_locks = |what: &Lockable| {
            self.change(*what, |entry| {
                entry.held.retain(|held| !is_over(held));
                entry.held.iter().all(|held| held.by != by)
            })
        };
        let released = of_it.into_iter().filter(release_locks).collect();
        let kept = self.requested_by(by, |entry| entry.is_held_by(by) || entry.waiting.contains(&by));
        self.requested.borrow_mut().remove(&by);
        kept.into_iter().for_each(|what| self.index(by, what));
        released
    }

    /// Transfers a session's transaction-scoped locks to `to`, and returns them.
    pub(super) fn hand_over(&self, from: BackendId, to: BackendId) -> Vec<(Lockable, Strength)> {
        let mut handed_over = Vec::new();
        for (what, entry) in &mut *self.entries.borrow_mut() {
            for held in entry.held.iter_mut().filter(|held| held.by == from && held.scope != Scope::Session) {
                held.by = to;
                self.index(to, *what);
                handed_over.push((*what, held.strength));
            }
        }
        handed_over
    }

    /// Returns whether a session holds the lock in any scope.
    pub(super) fn holds(&self, what: Lockable, by: BackendId) -> bool {
        self.entries.borrow().get(&what).is_some_and(|entry| entry.is_held_by(by))
    }

    /// Returns the locks that a session holds in any scope.
    pub(super) fn held_by(&self, by: BackendId) -> Vec<Lockable> {
        self.requested_by(by, |entry| entry.is_held_by(by))
    }

    fn index(&self, by: BackendId, what: Lockable) {
        self.requested.borrow_mut().entry(by).or_default().insert(what);
    }

    /// Returns the locks that a session has requested and whose entry matches, in the order of the table.
    fn requested_by(&self, by: BackendId, matches: impl Fn(&Entry) -> bool) -> Vec<Lockable> {
        let (entries, requested) = (self.entries.borrow(), self.requested.borrow());
        let all = requested.get(&by).into_iter().flatten().copied();
        all.filter(|what| entries.get(what).is_some_and(&matches)).collect()
    }

    fn change<R>(&self, what: Lockable, change: impl FnOnce(&mut Entry) -> R) -> R {
        let mut entries = self.entries.borrow_mut();
        let entry = entries.entry(what).or_default();
        let result = change(entry);
        entry.serve_queue();
        if entry.queue.is_empty() {
            self.contended.borrow_mut().remove(&what);
            if entry.held.is_empty() {
                entries.remove(&what);
            }
        }
        result
    }

    /// Returns whether `session` is on a cycle in the wait-for graph.
    ///
    /// A waiter waits for every conflicting request ahead of it, so a queue has quadratically many edges. The
    /// search avoids them by scanning each queue only once per lock mode.
    pub(super) fn is_deadlocked(&self, session: BackendId) -> bool {
        let entries = self.entries.borrow();
        // Edges within a queue all point to its head, so a cycle needs a holder that waits.
        let contended = Vec::from_iter(self.contended.borrow().iter().map(|what| &entries[what]));
        if !contended.iter().any(|entry| contended.iter().any(|other| entry.is_awaited_by_holder_of(other))) {
            return false;
        }
        let mut unvisited = BTreeMap::new();
        for entry in contended {
            unvisited.extend(
                entry.queue.iter().enumerate().map(|(index, waiter)| (waiter.request.by, (entry, index))),
            );
        }
        let mut scanned = BTreeMap::new();
        let mut stack = Vec::from_iter(unvisited.remove(&session));
        while let Some((entry, index)) = stack.pop() {
            let LockRequest { what, by, strength, .. } = entry.queue[index].request;
            let scanned = scanned.entry((what, strength)).or_insert(0);
            let ahead = entry.queue.range(index.min(*scanned)..index).map(|other| &other.request);
            *scanned = index.max(*scanned);
            let blocks = |other: &&LockRequest| other.by != by && other.strength.conflicts_with(strength);
            for blocker in entry.held.iter().chain(ahead).filter(blocks) {
                if blocker.by == session {
                    return true;
                }
                stack.extend(unvisited.remove(&blocker.by));
            }
        }
        false
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const KEY: Lockable = Lockable::Advisory(1, None);

    fn request(by: u32, strength: Strength) -> LockRequest {
        LockRequest { what: KEY, by: BackendId(by), scope: Scope::Session, strength }
    }

    /// This takes hours if a deadlock check or a release scans the queue or the table.
    #[test]
    fn a_long_queue_is_checked_and_served_in_order() {
        const WAITERS: u32 = 200_000;
        let locks = Locks::default();
        assert!(locks.try_lock(request(0, Strength::Update)));
        let waiters = Vec::from_iter((1..=WAITERS).map(|by| {
            let what = Lockable::Transaction(by.into());
            assert!(locks.try_lock(LockRequest { what, ..request(by, Strength::Update) }));
            locks.wait(request(by, Strength::Update)).1
        }));
        assert!(!(1..=WAITERS).any(|by| locks.is_deadlocked(BackendId(by))));
        for (holder, mut granted) in (0..).zip(waiters) {
            assert_eq!(granted.try_recv(), Ok(None));
            let held = locks.held_by(BackendId(holder));
            assert_eq!((held[0], &locks.release(BackendId(holder), |_| true)), (KEY, &held));
            assert_eq!(granted.try_recv(), Ok(Some(())));
        }
    }

    #[test]
    fn a_holder_overtakes_the_queue_and_can_deadlock_in_it() {
        let locks = Locks::default();
        assert!([0, 1].iter().all(|by| locks.try_lock(request(*by, Strength::Share))));
        let (ticket, _outsider) = locks.wait(request(2, Strength::Update));
        let (_, mut upgrade) = locks.wait(request(0, Strength::Update));
        assert!(locks.is_deadlocked(BackendId(0)));
        assert!(locks.unlock(KEY, BackendId(1), Strength::Share));
        assert_eq!(upgrade.try_recv(), Ok(Some(())));
        assert!(!locks.is_deadlocked(BackendId(2)));
        locks.leave(KEY, ticket);
        assert!(locks.entries.borrow()[&KEY].waiting.is_empty());
    }
}
