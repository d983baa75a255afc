//! Per-grant state: the requesting worker, the tenure at the service, and the holder's knowledge and actions.
//!
//! Each of the three views writes its own fields, so the blame rules find all of them in one record. A record
//! is closed when it has no believer, ownership, pending operation, booked debit or overlap awaiting blame.
//! Closed records are retained for a while, because a buggy worker may still act under one, and then evicted.
//! Memory is therefore proportional to the open records, not to the length of the history.

use std::collections::VecDeque;

use rustc_hash::FxHashMap;

use crate::evidence::holding::Holding;
use crate::evidence::meter::Meter;
use crate::evidence::moment::Moment;
use crate::finding::ClientBug;
use crate::history::{Decider, EndCause, Hold, LockId, NodeId, OpId, ResourceId, WorkerId};

/// An index into [`Grants`], valid while the grant is in use.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct Slot(u32);

/// Number of closed grants to retain.
const MAX_RETAINED: usize = 512;

/// A grant or renewal executed by the service, with its earliest permitted expiry.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Lease {
    pub(crate) executed: Moment,
    pub(crate) until_ns: u64,
}

/// The tracked state of one grant.
#[derive(Clone, Debug, Default)]
pub(crate) struct Grant {
    pub(crate) hold: Hold,
    pub(crate) lock: Option<LockId>,
    /// The worker that invoked the acquire or, without an acquire, the first worker to refer to the grant.
    pub(crate) worker: Option<WorkerId>,
    /// The worker whose request the service granted. An abandoned attempt has one, although it has no `worker`.
    pub(crate) requester: Option<WorkerId>,
    /// The first entry that refers to the grant. Determines its rank if it was never granted or acknowledged.
    pub(crate) first_seen: Moment,
    pub(crate) token: Option<u64>,

    /// The start of the current tenure, by grant or revival.
    pub(crate) granted: Option<Moment>,
    /// Number of servers that would acknowledge a renewal.
    pub(crate) authorities: u32,
    /// Servers that have issued or renewed the grant.
    pub(crate) servers: Vec<NodeId>,
    /// The moment and cause of the tenure's end, if it has ended.
    pub(crate) ended: Option<(Moment, EndCause)>,
    /// Whether the server's clock had run ahead when the tenure ended.
    pub(crate) ended_by_clock: bool,
    /// The last executed grant or renewal, acknowledged or not.
    pub(crate) executed: Option<Lease>,
    /// The last acknowledged grant or renewal, which the service must honour.
    pub(crate) promised: Option<Lease>,
    /// Set if the tenure ended before its guaranteed expiry.
    pub(crate) early_end: Option<EarlyEnd>,
    /// The moment at which a holder died.
    pub(crate) orphaned: Option<Moment>,
    /// Whether the tenure ended with its own holder's release.
    pub(crate) released: bool,
    /// The time at which the lock was lost rather than released, which starts the lock-delay.
    pub(crate) lost_ns: Option<u64>,
    /// Another client's operation that ended or altered the tenure.
    pub(crate) tampering: Option<Tampering>,
    /// Grants that owned the lock concurrently with this one.
    pub(crate) co_owners: Vec<CoOwner>,
    /// Whether this grant has been counted as a double grant.
    pub(crate) is_double_grant: bool,
    /// Number of times the grant regained ownership after its tenure had ended.
    pub(crate) revivals: u32,
    /// The moment at which the grant first owned the lock.
    pub(crate) first_owned: Option<Moment>,
    /// The first acknowledgement, or conclusion by a worker, that the lock was granted.
    pub(crate) concluded: Option<Conclusion>,

    /// The state of each worker that uses the grant.
    pub(crate) holdings: Vec<Holding>,
    /// Overlaps already found, as `(this grant's worker, other grant, other worker)`.
    pub(crate) overlapped: Vec<(WorkerId, Hold, WorkerId)>,

    /// The send time of the request that set the deadline.
    pub(crate) sent_ns: Option<u64>,
    /// The latest deadline of any acknowledged request (send time plus lease on the worker's clock), in true
    /// time.
    pub(crate) deadline_ns: Option<u64>,
    /// The arrival time of the response that last extended the deadline.
    pub(crate) extended_at_ns: u64,
    /// The arrival time of the last response that extended a deadline which had already passed.
    pub(crate) lapsed_until_ns: u64,
    /// The last acknowledged acquire.
    pub(crate) acquire: Option<OpId>,
    /// The lease duration that a renewal would provide.
    pub(crate) lease_ns: u64,
    /// Renewals that were sent after the last acknowledged request and were not acknowledged.
    pub(crate) renewals: Vec<Renewal>,
    /// The last time at which this grant needed renewing while its server refused requests, or while a fault had stalled
    /// another worker's acquire. In a database, that acquire can hold the row lock that a renewal waits for.
    pub(crate) blocked_ns: Option<u64>,
    /// The time of its latest failed renewal, if a server that was unavailable but could be reached refused that.
    pub(crate) refused_ns: Option<u64>,
    /// The first requests that each resource accepted under this grant.
    pub(crate) first_accepted: Vec<FirstAccepted>,

    /// Times belief without ownership.
    pub(crate) stale_belief: Meter,
    /// Times ownership without belief.
    pub(crate) ghost_owner: Meter,
    pub(crate) open_operations: u32,
    pub(crate) debits: u32,
    /// Number of ended overlaps awaiting blame in which this is the newer grant.
    pub(crate) unresolved_overlaps: u32,
    /// Whether the grant is queued for eviction.
    is_queued: bool,
}

/// A snapshot of a grant from the perspective of one of its workers.
#[derive(Clone, Copy, Debug)]
pub(crate) struct GrantSnapshot {
    revivals: u32,
    pub(crate) rank: u64,
    pub(crate) granted: Option<Moment>,
    /// The time at which the worker should stop: its deadline or its discovery of the loss, whichever is
    /// first.
    pub(crate) stop_by_ns: Option<u64>,
    pub(crate) deadline_ns: Option<u64>,
    pub(crate) sent_ns: Option<u64>,
    /// The end of the tenure, if it has ended.
    pub(crate) ended: Option<Moment>,
    pub(crate) released: bool,
    pub(crate) early_end: Option<EarlyEnd>,
    pub(crate) tampering: Option<Tampering>,
    /// The end of the holder's right to act, as far as the history shows: its release, or the guaranteed
    /// expiry of the last acknowledged grant or renewal.
    pub(crate) guaranteed_until_ns: u64,
}

/// The point at which a worker was notified, or concluded, that it holds a grant.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Conclusion {
    pub(crate) at: Moment,
    pub(crate) worker: WorkerId,
    pub(crate) decider: Decider,
    /// Whether the worker concluded this without an acknowledgement.
    pub(crate) is_inferred: bool,
}

/// The end of a tenure before its guaranteed expiry.
#[derive(Clone, Copy, Debug)]
pub(crate) struct EarlyEnd {
    pub(crate) cause: EndCause,
    /// Whether the server's clock had run ahead.
    pub(crate) by_clock: bool,
}

/// An operation that ended or altered another client's tenure.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Tampering {
    pub(crate) by: WorkerId,
    pub(crate) bug: ClientBug,
    /// Whether the client took the lock over after waiting out the lease on a monotonic clock that ran fast.
    pub(crate) by_fast_clock: bool,
}

/// Another grant that owned the lock at the same time.
#[derive(Clone, Copy, Debug)]
pub(crate) struct CoOwner {
    pub(crate) hold: Hold,
    pub(crate) since: Moment,
    pub(crate) until: Option<Moment>,
}

/// A renewal without an acknowledgement.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Renewal {
    pub(crate) op: OpId,
    pub(crate) sent_ns: u64,
    /// The time at which the worker stopped waiting for the response, or `None` if it still waits.
    pub(crate) given_up_ns: Option<u64>,
}

/// The first request, and the first write or charge, that a resource accepted under a grant.
#[derive(Clone, Copy, Debug)]
pub(crate) struct FirstAccepted {
    pub(crate) resource: ResourceId,
    pub(crate) first: Moment,
    pub(crate) first_write: Option<Moment>,
}

/// Maximum number of unacknowledged renewals retained per grant.
const MAX_RENEWALS: usize = 1_000;

impl GrantSnapshot {
    /// Returns `true` if the lease had ended by `now_ns`, according to either the worker or the service.
    pub(crate) fn is_over(self, now_ns: u64) -> bool {
        self.ended.is_some() || self.stop_by_ns.is_some_and(|stop_by_ns| stop_by_ns <= now_ns)
    }
}

impl Grant {
    /// Returns the grant's sort key in true grant order.
    pub(crate) fn rank(&self) -> u64 {
        let concluded = self.concluded.map(|conclusion| conclusion.at);
        self.granted.or(self.first_owned).or(concluded).unwrap_or(self.first_seen).index
    }

    /// Returns `true` if the grant currently owns the lock.
    pub(crate) fn owns(&self) -> bool {
        self.authorities > 0
    }

    /// Returns `true` if the tenure has ended, but not before the last lease that the service executed.
    pub(crate) fn outlasted_last_lease(&self) -> bool {
        self.ended.zip(self.executed).is_some_and(|((ended, _), lease)| lease.until_ns <= ended.time_ns)
    }

    /// Returns `true` if any worker believes it holds the lock under this grant.
    pub(crate) fn is_believed(&self) -> bool {
        self.holdings.iter().any(|holding| holding.believes)
    }

    /// Returns the state of `worker` under this grant, if it has any.
    pub(crate) fn holding(&self, worker: WorkerId) -> Option<&Holding> {
        self.holdings.iter().find(|holding| holding.worker == worker)
    }

    /// Returns the state of `worker` under this grant, creating it if needed.
    pub(crate) fn holding_mut(&mut self, worker: WorkerId) -> &mut Holding {
        let known = self.holdings.iter().position(|holding| holding.worker == worker);
        let place = known.unwrap_or_else(|| {
            // Grants are numerous and rarely have a second worker, so avoid spare capacity.
            self.holdings.reserve_exact(1);
            self.holdings.push(Holding::new(worker));
            self.holdings.len() - 1
        });
        &mut self.holdings[place]
    }

    /// Returns the holder's deadline or, if the history records none, the time at which the tenure expired.
    pub(crate) fn effective_deadline_ns(&self) -> Option<u64> {
        let ended = self.ended.filter(|_| !self.owns() && self.early_end.is_none());
        self.deadline_ns.or(ended.map(|(ended, _)| ended.time_ns))
    }

    /// Returns the time at which `worker` should stop: its deadline or its discovery of the loss, whichever
    /// is first.
    pub(crate) fn must_stop_by(&self, worker: WorkerId) -> Option<u64> {
        let learnt =
            self.holding(worker).and_then(|holding| holding.learnt).map(|(learnt, _)| learnt.time_ns);
        [self.effective_deadline_ns(), learnt].into_iter().flatten().min()
    }

    /// Returns the current state of the grant for `worker`.
    pub(crate) fn snapshot(&self, worker: WorkerId) -> GrantSnapshot {
        let ended = self.ended.filter(|_| !self.owns()).map(|(ended, _)| ended);
        let lease_ns = self.promised.or(self.executed).map(|lease| lease.until_ns);
        let until_ns = lease_ns.or(self.deadline_ns).unwrap_or(u64::MAX);
        let released_ns = ended.filter(|_| self.released).map(|ended| ended.time_ns);
        GrantSnapshot {
            revivals: self.revivals,
            rank: self.rank(),
            granted: self.granted.or(self.first_owned),
            stop_by_ns: self.must_stop_by(worker),
            deadline_ns: self.deadline_ns,
            sent_ns: self.sent_ns,
            ended,
            released: self.released,
            early_end: self.early_end,
            tampering: self.tampering,
            guaranteed_until_ns: released_ns.map_or(until_ns, |released_ns| until_ns.min(released_ns)),
        }
    }

    /// Returns the snapshot `then`, updated with later facts about the same tenure but not with deadlines
    /// from later renewals. Returns the current state if `then` is `None`.
    pub(crate) fn snapshot_as_of(&self, worker: WorkerId, then: Option<GrantSnapshot>) -> GrantSnapshot {
        let now = self.snapshot(worker);
        match then {
            None => now,
            // After a revival, the current state describes another tenure.
            Some(then) if then.revivals != self.revivals => then,
            Some(then) => GrantSnapshot {
                stop_by_ns: then.stop_by_ns,
                deadline_ns: then.deadline_ns,
                sent_ns: then.sent_ns,
                ..now
            },
        }
    }

    /// Returns `true` if a worker considered the lock granted before any server had granted it.
    pub(crate) fn was_concluded_too_early(&self) -> bool {
        self.concluded.is_some_and(|conclusion| self.first_owned.is_none_or(|first| conclusion.at < first))
    }

    /// Starts a new tenure after a revival, or after the same hold is granted again.
    pub(crate) fn revive(&mut self, at: Moment) {
        self.revivals += 1;
        self.granted = Some(at);
        self.ended = None;
        self.released = false;
        self.early_end = None;
        self.tampering = None;
    }

    /// Records an acknowledged acquire or renewal. The deadline only moves forward.
    pub(crate) fn record_acknowledgement(
        &mut self,
        deadline_ns: Option<u64>,
        (sent_ns, now_ns): (u64, u64),
        lease_ns: u64,
    ) {
        self.renewals.retain(|renewal| renewal.sent_ns > sent_ns);
        if deadline_ns > self.deadline_ns {
            if self.deadline_ns.is_some_and(|old_ns| old_ns < now_ns) {
                self.lapsed_until_ns = now_ns;
            }
            self.deadline_ns = deadline_ns;
            self.sent_ns = Some(sent_ns);
            self.extended_at_ns = now_ns;
            // A renewal may report only what is left of a lease that was extended in the background.
            self.lease_ns = self.lease_ns.max(lease_ns);
        }
    }

    pub(crate) fn start_renewal(&mut self, op: OpId, sent_ns: u64) {
        if self.renewals.len() < MAX_RENEWALS {
            self.renewals.push(Renewal { op, sent_ns, given_up_ns: None });
        }
    }

    /// Records that the worker stopped waiting for the response to a renewal.
    pub(crate) fn stop_awaiting_renewal(&mut self, op: OpId, now_ns: u64) {
        if let Some(renewal) = self.renewals.iter_mut().find(|renewal| renewal.op == op) {
            renewal.given_up_ns = Some(now_ns);
        }
    }

    /// Records that `resource` accepted a request under this grant.
    pub(crate) fn record_accepted(&mut self, resource: ResourceId, is_write: bool, at: Moment) {
        let first_write = is_write.then_some(at);
        match self.first_accepted.iter_mut().find(|accepted| accepted.resource == resource) {
            Some(accepted) => accepted.first_write = accepted.first_write.or(first_write),
            None => {
                self.first_accepted.reserve_exact(1);
                self.first_accepted.push(FirstAccepted { resource, first: at, first_write });
            }
        }
    }

    fn is_in_use(&self) -> bool {
        self.is_believed()
            || self.owns()
            || self.open_operations > 0
            || self.debits > 0
            || self.unresolved_overlaps > 0
    }
}

/// The table of open and recently closed grants.
#[derive(Debug, Default)]
pub(crate) struct Grants {
    #[allow(clippy::vec_box, reason = "growing a long vector of large items briefly triples its memory")]
    slots: Vec<Box<Grant>>,
    free: Vec<Slot>,
    by_hold: FxHashMap<Hold, Slot>,
    /// Closed grants, oldest first. Some may be in use again.
    closed: VecDeque<Slot>,
}

impl Grants {
    /// Returns the slot for `hold`, creating the grant if it is new.
    pub(crate) fn get_or_insert(&mut self, hold: Hold, at: Moment) -> Slot {
        if let Some(&slot) = self.by_hold.get(&hold) {
            return slot;
        }
        let grant = Grant { hold, first_seen: at, ..Grant::default() };
        let slot = match self.free.pop() {
            Some(slot) => {
                *self.slots[slot.0 as usize] = grant;
                slot
            }
            None => {
                let slot = Slot(u32::try_from(self.slots.len()).unwrap_or(u32::MAX));
                self.slots.push(Box::new(grant));
                slot
            }
        };
        self.by_hold.insert(hold, slot);
        slot
    }

    /// Returns the grant for `hold`, or `None` if it is unknown or evicted.
    pub(crate) fn find(&self, hold: Hold) -> Option<&Grant> {
        self.by_hold.get(&hold).map(|&slot| &self[slot])
    }

    /// Queues the grant for eviction if it is unused. Returns an older grant that is now due for eviction, if
    /// any.
    pub(crate) fn close_if_unused(&mut self, slot: Slot) -> Option<Slot> {
        let grant = &mut self[slot];
        if grant.is_in_use() || grant.is_queued {
            return None;
        }
        grant.is_queued = true;
        self.closed.push_back(slot);
        if self.closed.len() <= MAX_RETAINED {
            return None;
        }
        let oldest = self.closed.pop_front()?;
        self[oldest].is_queued = false;
        (!self[oldest].is_in_use()).then_some(oldest)
    }

    pub(crate) fn forget(&mut self, slot: Slot) {
        let hold = self[slot].hold;
        self.by_hold.remove(&hold);
        self.free.push(slot);
    }

    /// Iterates over all slots, including those of evicted grants.
    pub(crate) fn iter_mut(&mut self) -> impl Iterator<Item = &mut Grant> {
        self.slots.iter_mut().map(Box::as_mut)
    }

    /// Returns the peak number of grants retained.
    pub(crate) fn most_at_once(&self) -> usize {
        self.slots.len()
    }
}

impl std::ops::Index<Slot> for Grants {
    type Output = Grant;

    fn index(&self, slot: Slot) -> &Grant {
        &self.slots[slot.0 as usize]
    }
}

impl std::ops::IndexMut<Slot> for Grants {
    fn index_mut(&mut self, slot: Slot) -> &mut Grant {
        &mut self.slots[slot.0 as usize]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_slot_is_used_again_once_its_grant_is_forgotten() {
        let mut grants = Grants::default();
        let first = grants.get_or_insert(Hold(0), Moment::default());
        grants[first].holding_mut(WorkerId(0)).believes = true;
        assert_eq!(grants.close_if_unused(first), None);
        grants[first].holding_mut(WorkerId(0)).believes = false;
        assert_eq!(grants.close_if_unused(first), None, "it is remembered for a while");
        for hold in 1..=MAX_RETAINED as u64 {
            let slot = grants.get_or_insert(Hold(hold), Moment::default());
            let over = grants.close_if_unused(slot);
            assert_eq!(over, (hold == MAX_RETAINED as u64).then_some(first));
        }
        grants.forget(first);
        assert!(grants.find(Hold(0)).is_none());
        assert_eq!(grants.get_or_insert(Hold(9999), Moment::default()), first);
        assert_eq!(grants[first].hold, Hold(9999));
    }

    #[test]
    fn a_grant_in_use_again_is_not_forgotten() {
        let mut grants = Grants::default();
        let first = grants.get_or_insert(Hold(0), Moment::default());
        assert_eq!(grants.close_if_unused(first), None);
        grants[first].open_operations = 1;
        for hold in 1..=2 * MAX_RETAINED as u64 {
            let slot = grants.get_or_insert(Hold(hold), Moment::default());
            if let Some(over) = grants.close_if_unused(slot) {
                assert_ne!(over, first);
                grants.forget(over);
            }
        }
        assert!(grants.find(Hold(0)).is_some());
    }

    #[test]
    fn a_grant_remembers_when_it_was_first_named() {
        let mut grants = Grants::default();
        let (first, later) = (Moment { time_ns: 7, index: 3 }, Moment { time_ns: 9, index: 4 });
        let slot = grants.get_or_insert(Hold(0), first);
        assert_eq!(grants.get_or_insert(Hold(0), later), slot);
        assert_eq!((grants[slot].first_seen, grants[slot].rank()), (first, 3));
        grants.get_or_insert(Hold(1), later);
        assert_eq!(grants.most_at_once(), 2);
    }

    #[test]
    fn a_grant_is_in_use_while_anything_needs_it() {
        let needs: [fn(&mut Grant); 5] = [
            |grant| grant.holding_mut(WorkerId(0)).believes = true,
            |grant| grant.authorities = 1,
            |grant| grant.open_operations = 1,
            |grant| grant.debits = 1,
            |grant| grant.unresolved_overlaps = 1,
        ];
        assert!(!Grant::default().is_in_use());
        for need in needs {
            let mut grant = Grant::default();
            need(&mut grant);
            assert!(grant.is_in_use(), "{grant:?}");
        }
    }

    #[test]
    fn retained_renewals_are_bounded() {
        let mut grant = Grant::default();
        for n in 0..2 * MAX_RENEWALS as u64 {
            grant.start_renewal(OpId(n), n);
        }
        assert_eq!(grant.renewals.len(), MAX_RENEWALS);
    }
}
