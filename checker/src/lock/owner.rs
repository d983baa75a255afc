//! The owner view: which grants hold the lock according to the service.
//!
//! An authority is a server that would currently acknowledge a renewal. A grant owns the lock while it has at
//! least one authority. Two concurrent owners are a double grant.

use crate::evidence::grants::{CoOwner, EarlyEnd, Grant, Grants, Slot, Tampering};
use crate::evidence::meter::{IntervalStats, Meter};
use crate::evidence::moment::Moment;
use crate::finding::ClientBug;
use crate::history::{EndCause, Hold, Lock, NodeId, WorkerId};
use crate::lock::guarantees::Violations;

/// The service's view of one lock.
#[derive(Debug, Default)]
pub(crate) struct Owners {
    pub(crate) grants: u64,
    /// Grants that shared ownership with an earlier grant for a non-zero time.
    pub(crate) double_grants: u64,
    pub(crate) double_grant: IntervalStats,
    /// Whether the service recorded anything.
    pub(crate) is_recorded: bool,
    pub(crate) violations: Violations,

    authorities: Vec<(NodeId, Slot)>,
    owners: Vec<Slot>,
    double_grant_meter: Meter,
    latest: Option<Latest>,
    /// The time at which the lock was last lost rather than released, which starts the lock-delay.
    lost_ns: Option<u64>,
}

/// The latest grant in true grant order.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Latest {
    pub(crate) hold: Hold,
    pub(crate) token: Option<u64>,
}

/// The origin of a service event.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Cause {
    /// The worker whose operation caused the event, if recorded.
    pub(crate) worker: Option<WorkerId>,
    /// Whether the operation ran under the grant that the event affects.
    pub(crate) is_own: bool,
    /// Whether a fault had made the server's clock gain since the lease began.
    pub(crate) by_clock: bool,
    /// Whether the lease had elapsed on the worker's monotonic clock, because a fault made that clock run fast.
    pub(crate) by_fast_clock: bool,
}

impl Owners {
    /// Returns the grants that currently own the lock.
    pub(crate) fn current(&self) -> &[Slot] {
        &self.owners
    }

    /// Returns the latest grant in true grant order, if any.
    pub(crate) fn latest(&self) -> Option<Latest> {
        self.latest
    }

    /// Fills in the latest grant's token from a response, if it was unknown.
    pub(crate) fn learn_token(&mut self, hold: Hold, token: Option<u64>) {
        if let Some(latest) = &mut self.latest
            && latest.hold == hold
        {
            latest.token = latest.token.or(token);
        }
    }

    /// Records a grant by `server` and checks the lock-delay.
    pub(crate) fn grant(&mut self, grants: &mut Grants, slot: Slot, server: NodeId, lock: &Lock, at: Moment) {
        self.grants += 1;
        let grant = &mut grants[slot];
        if grant.granted.is_none() || !grant.owns() {
            grant.granted = Some(at);
            self.latest = Some(Latest { hold: grant.hold, token: grant.token });
            let since_loss_ns = self.lost_ns.map(|lost_ns| at.time_ns.saturating_sub(lost_ns));
            self.violations.delay_broken |= since_loss_ns.is_some_and(|ns| ns < lock.lock_delay_ns);
        }
        self.add_authority(grants, slot, server, at);
    }

    /// Records that `server` would now acknowledge a renewal.
    pub(crate) fn add_authority(&mut self, grants: &mut Grants, slot: Slot, server: NodeId, at: Moment) {
        self.is_recorded = true;
        if self.authorities.contains(&(server, slot)) {
            return;
        }
        self.authorities.push((server, slot));
        let grant = &mut grants[slot];
        if !grant.servers.contains(&server) {
            grant.servers.push(server);
        }
        if !grant.owns() && grant.ended.is_some() {
            grant.revive(at);
        }
        grant.first_owned.get_or_insert(at);
        grant.authorities += 1;
        if grant.authorities > 1 {
            return;
        }
        for &other in &self.owners {
            if is_reentrant(grants, slot, other) {
                continue;
            }
            let (hold, other_hold) = (grants[slot].hold, grants[other].hold);
            for (one, hold) in [(slot, other_hold), (other, hold)] {
                grants[one].co_owners.push(CoOwner { hold, since: at, until: None });
            }
        }
        self.owners.push(slot);
        self.time_double_grant(grants, at);
    }

    /// Records that `server` would no longer acknowledge a renewal. Returns `true` if the grant thereby lost
    /// ownership.
    pub(crate) fn remove_authority(
        &mut self,
        grants: &mut Grants,
        slot: Slot,
        server: NodeId,
        at: Moment,
    ) -> bool {
        self.is_recorded = true;
        let Some(position) = self.authorities.iter().position(|&authority| authority == (server, slot))
        else {
            return false;
        };
        self.authorities.remove(position);
        grants[slot].authorities -= 1;
        if grants[slot].owns() {
            return false;
        }
        self.owners.retain(|&owner| owner != slot);
        for other in self.owners.clone() {
            self.end_co_ownership(grants, slot, other, at);
        }
        self.time_double_grant(grants, at);
        true
    }

    /// Ends the concurrent ownership of two grants. If it lasted for a non-zero time, counts the later one as
    /// a double grant.
    fn end_co_ownership(&mut self, grants: &mut Grants, one: Slot, other: Slot, at: Moment) {
        let (hold, other_hold) = (grants[one].hold, grants[other].hold);
        let mut since = None;
        for (slot, hold) in [(one, other_hold), (other, hold)] {
            let is_current = |co_owner: &&mut CoOwner| co_owner.hold == hold && co_owner.until.is_none();
            if let Some(co_owner) = grants[slot].co_owners.iter_mut().rfind(is_current) {
                co_owner.until = Some(at);
                since = Some(co_owner.since);
            }
        }
        if since.is_some_and(|since| since.time_ns < at.time_ns) {
            let later = if grants[one].rank() < grants[other].rank() { other } else { one };
            self.violations.exclusion_broken = true;
            self.double_grants += u64::from(!std::mem::replace(&mut grants[later].is_double_grant, true));
        }
    }

    /// Starts or stops the meter of double grants after the owners have changed.
    fn time_double_grant(&mut self, grants: &Grants, at: Moment) {
        let has_rival_owners =
            self.owners.iter().enumerate().any(|(place, &one)| {
                self.owners[..place].iter().any(|&other| !is_reentrant(grants, one, other))
            });
        self.double_grant_meter.set(has_rival_owners, at.time_ns, &mut self.double_grant);
    }

    /// Ends a tenure at `server`. If that was the last authority, checks whether the tenure ended early.
    pub(crate) fn end(
        &mut self,
        grants: &mut Grants,
        slot: Slot,
        server: NodeId,
        why: (EndCause, Cause),
        at: Moment,
    ) {
        let (cause, by) = why;
        if !self.is_recorded && record_tampering(&mut grants[slot], cause, by) {
            // A history without the service's events can still record that a client removed another's lock. That
            // alone must not make the owner view count as recorded.
            return;
        }
        if !self.remove_authority(grants, slot, server, at) {
            return;
        }
        let grant = &mut grants[slot];
        grant.ended = Some((at, cause));
        grant.ended_by_clock = by.by_clock;
        // An owner-checked release is attributed to the holder unless the history says otherwise.
        grant.released = match cause {
            EndCause::Released => by.is_own || by.worker.is_none(),
            EndCause::Deleted => by.is_own,
            _ => false,
        };
        if !grant.released {
            self.violations.check_end(grant, at.time_ns, EarlyEnd { cause, by_clock: by.by_clock });
        }
        // A release does not start the lock-delay, and the service cannot distinguish a deletion from a
        // release.
        if matches!(cause, EndCause::Expired | EndCause::Evicted | EndCause::Forgotten | EndCause::Clock) {
            grant.lost_ns = Some(at.time_ns);
            self.lost_ns = Some(at.time_ns);
        }
        // Taking over a lease that has already expired is not tampering.
        if grant.executed.is_none_or(|lease| at.time_ns < lease.until_ns) {
            record_tampering(grant, cause, by);
        }
    }

    /// Records a renewal. An extension by another client counts as tampering.
    pub(crate) fn renew(&mut self, grants: &mut Grants, slot: Slot, server: NodeId, by: Cause, at: Moment) {
        self.add_authority(grants, slot, server, at);
        // A late renewal of a worker's earlier grant does no harm to its next one, unless it sets an earlier expiry time.
        let Grant { worker, requester, executed, promised, .. } = grants[slot];
        let shortens = executed.zip(promised).is_some_and(|(new, old)| new.until_ns < old.until_ns);
        let owner = worker.or(requester);
        if let Some(by) = by.worker.filter(|worker| !by.is_own && (shortens || owner != Some(*worker))) {
            grants[slot].tampering =
                Some(Tampering { by, bug: ClientBug::ExtendedAnothersTenure, by_fast_clock: false });
        }
    }

    /// Closes the double grants that are still open at the end of the history.
    pub(crate) fn finish(&mut self, grants: &mut Grants, end: Moment) {
        for place in 0..self.owners.len() {
            for other in 0..place {
                self.end_co_ownership(grants, self.owners[place], self.owners[other], end);
            }
        }
        self.double_grant_meter.finish(end.time_ns, &mut self.double_grant);
    }
}

/// Records the end of a tenure as tampering if another client caused it. Returns `true` if so.
fn record_tampering(grant: &mut Grant, cause: EndCause, by: Cause) -> bool {
    let bug = match cause {
        EndCause::Released | EndCause::Deleted => ClientBug::EndedAnothersTenure,
        EndCause::Extended => ClientBug::ExtendedAnothersTenure,
        EndCause::Expired | EndCause::Evicted | EndCause::Forgotten | EndCause::Clock => return false,
    };
    let Some(worker) = by.worker.filter(|_| !by.is_own) else { return false };
    let by_fast_clock = by.by_fast_clock && cause == EndCause::Extended;
    grant.tampering = Some(Tampering { by: worker, bug, by_fast_clock });
    true
}

/// Returns `true` if both grants belong to the same worker, which may re-acquire a lock that it holds.
fn is_reentrant(grants: &Grants, one: Slot, other: Slot) -> bool {
    grants[one].worker.is_some() && grants[one].worker == grants[other].worker
}
