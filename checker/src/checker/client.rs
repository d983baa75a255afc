//! Handlers for a worker's operations.

use super::Checker;
use crate::blame::BlameContext;
use crate::evidence::acts::{Act, Entitlement, base_version};
use crate::evidence::excuse::Overrun;
use crate::evidence::grants::{Conclusion, Lease, Slot};
use crate::evidence::holder::Holder;
use crate::evidence::holding::LossSignal;
use crate::evidence::moment::Moment;
use crate::evidence::operations::Operation;
use crate::evidence::reads::{Read, version_of};
use crate::evidence::round_trip;
use crate::history::{CheckDepth, Decider, F, LockId, Op, ResourceId, WorkerId};
use crate::lock::belief::Believer;
use crate::lock::guarantees::guaranteed_until;

impl Checker {
    pub(super) fn invoke(&mut self, op: &Op, at: Moment) {
        let slot = op.hold.and_then(|hold| match op.lock {
            Some(lock) => self.grant_of(lock, hold, at),
            None => Some(self.grants.get_or_insert(hold, at)),
        });
        if let Some(slot) = slot {
            let grant = &mut self.grants[slot];
            grant.open_operations += 1;
            if op.f == F::Acquire {
                grant.worker = Some(op.worker);
            } else {
                grant.worker.get_or_insert(op.worker);
            }
            if op.f == F::Renew {
                grant.start_renewal(op.op, at.time_ns);
            }
        }
        let act = self.act(op, slot, at);
        if let Some(slot) = slot {
            self.begin_act(op, slot, act.as_ref(), at);
        }
        let operation = Operation {
            worker: op.worker,
            invoked: at,
            lock: op.lock,
            slot,
            debit: self.data.invoke(op),
            lease: None,
            extended_anothers: false,
            ttl_ns: op.ttl_ns,
            version: op.resource.and_then(|resource| self.data.version(resource)),
            is_from_snapshot: false,
            act,
        };
        if let Some(replaced) = self.operations.insert(op.op, operation) {
            self.close(&replaced, at);
        }
        match (op.f, slot) {
            (F::Acquire, _) => self.start_waiting(op, at),
            (F::Release, Some(slot)) => self.start_release(Believer { slot, worker: op.worker }, at),
            _ => {}
        }
    }

    /// Captures the worker's state at the invocation of a read, write or charge. Returns `None` for other
    /// operations.
    fn act(&self, op: &Op, slot: Option<Slot>, at: Moment) -> Option<Act> {
        if !matches!(op.f, F::Read | F::Write | F::Charge) {
            return None;
        }
        let under = slot.map(|slot| (slot, &self.grants[slot]));
        let mut act = Act::new((op.op, op.worker, op.f), at, under, self.holder(op.worker));
        act.token = op.token;
        act.base_version = op.value.as_ref().and_then(base_version);
        if let Some(resource) = op.resource.filter(|_| op.f != F::Read) {
            let holding = under.and_then(|(_, grant)| grant.holding(op.worker));
            let believed_from = holding.and_then(|holding| holding.believed_from);
            (act.basis, act.read) = self.reads.basis(op.worker, resource, believed_from, act.base_version);
        }
        Some(act)
    }

    /// Records the start of a read, write, charge or call under a grant.
    fn begin_act(&mut self, op: &Op, slot: Slot, act: Option<&Act>, at: Moment) {
        let grant = &mut self.grants[slot];
        let stop_by_ns = grant.must_stop_by(op.worker);
        if op.f == F::Call {
            if stop_by_ns.is_none_or(|stop_by_ns| at.time_ns < stop_by_ns) {
                grant.holding_mut(op.worker).start_flight(op.op, at.time_ns, true);
            }
            return;
        }
        let Some(act) = act else { return };
        let lock = grant.lock;
        let holding = grant.holding_mut(op.worker);
        match act.entitlement {
            Entitlement::InTime => holding.start_flight(op.op, at.time_ns, false),
            Entitlement::Excused(assumption) => {
                let since_ns = holding.last_check.map_or(at.time_ns, |check| check.at.time_ns);
                holding.start_flight(op.op, since_ns, false);
                holding.first_excuse.get_or_insert(assumption);
            }
            Entitlement::Bug(bug) => _ = holding.first_bug.get_or_insert(bug),
        }
        let checked_at = holding.checked_at;
        if op.f == F::Read {
            holding.last_read = Some(at);
        } else {
            holding.has_written = true;
        }
        if let Some(lock) = lock {
            self.locks[lock.0 as usize].overlaps.record_act(Believer { slot, worker: op.worker }, checked_at);
        }
    }

    fn start_waiting(&mut self, op: &Op, at: Moment) {
        let Some(lock) = op.lock.filter(|&lock| self.lock(lock).is_some()) else { return };
        let views = &mut self.locks[lock.0 as usize];
        views.waiting.begin(op.op, op.worker);
        views.tokens.start_acquire(op.op);
        self.update_waiting(lock, at);
    }

    fn start_release(&mut self, who: Believer, at: Moment) {
        self.grants[who.slot].holding_mut(who.worker).released.get_or_insert(at);
        self.end_belief(who, at);
    }

    pub(super) fn acknowledge(&mut self, op: &Op, at: Moment) {
        self.counts.operations += 1;
        let Some(operation) = self.operations.remove(op.op) else { return };
        self.note_blocked_renewals(operation.lock, at);
        let round_trip_ns = round_trip::of(op, operation.invoked, at, &self.faults).unwrap_or(0);
        if matches!(op.f, F::Read | F::Renew) {
            self.request_ns = self.request_ns.max(round_trip_ns);
        }
        if self.round_trip_ns < round_trip_ns {
            self.round_trip_ns = round_trip_ns;
            for (views, lock) in self.locks.iter_mut().zip(&self.header.locks) {
                views.raise_tolerance(round_trip_ns.saturating_add(lock.granularity_ns));
            }
        }
        match op.f {
            F::Acquire | F::Renew => self.acknowledge_lease(op, &operation, at),
            F::Read => {
                if let Some(resource) = op.resource {
                    self.record_read(resource, op, &operation, at);
                }
            }
            F::Write | F::Charge => {
                if let Some(resource) = op.resource {
                    self.data.confirm(resource, op.op);
                }
                if let Some(debit) = operation.debit {
                    self.data.record_acknowledgement(debit, op.op, at);
                }
            }
            F::Release | F::Call => {}
        }
        self.end_flight(op, operation.slot, at);
        self.close(&operation, at);
    }

    fn record_read(&mut self, resource: ResourceId, op: &Op, operation: &Operation, at: Moment) {
        let (version, invoked) = (op.value.as_ref().and_then(version_of), operation.invoked);
        let is_older = version.is_some() && version < operation.version;
        let hides_a_charge = || {
            let value = op.value.as_ref();
            value.is_some_and(|value| self.data.hides_a_charge(resource, value, invoked))
        };
        let is_from_snapshot = operation.is_from_snapshot;
        let is_past = !is_from_snapshot
            && (is_older || hides_a_charge())
            && !self.data.has_recovered_since(resource, invoked);
        self.data.confirm(resource, op.op);
        let read = Read { invoked, version, is_past, is_from_snapshot };
        self.reads.record(op.worker, resource, read);
        if let Some(value) = &op.value {
            let Checker { data, header, grants, faults, locks, guards, .. } = self;
            data.record_read(
                resource,
                value,
                (invoked, is_past),
                at,
                &BlameContext { header, grants, faults, locks, guards },
            );
        }
    }

    /// Handles an acknowledged acquire or renewal, which sets the guaranteed lease and the worker's deadline.
    fn acknowledge_lease(&mut self, op: &Op, operation: &Operation, at: Moment) {
        if op.f == F::Acquire {
            self.acquire_ns.push(at.time_ns.saturating_sub(operation.invoked.time_ns));
            self.counts.acquire_attempts += u64::from(op.attempt.unwrap_or(1));
            let token = op.token.filter(|_| !self.is_reentrant(op, operation));
            self.stop_waiting(op, operation, token);
        }
        // A server that extends a key unconditionally makes no claim about its owner.
        let is_concluded = operation.extended_anothers;
        let decider = if is_concluded { Decider::Client } else { op.decided_by.unwrap_or(Decider::Server) };
        let lock = op.lock.or(operation.lock);
        let (Some(lock), Some(hold)) = (lock, op.hold.or(operation.slot.map(|slot| self.grants[slot].hold)))
        else {
            return;
        };
        let Some(slot) = self.grant_of(lock, hold, at) else { return };
        // A worker that has already left the lock concludes nothing from a late response.
        if is_concluded && op.f == F::Renew && !self.grants[slot].is_believed() {
            return;
        }
        let config = &self.header.locks[lock.0 as usize];
        let ttl_ns = op.ttl_ns.or(operation.ttl_ns);
        let lease_ns = ttl_ns.unwrap_or(config.ttl_ns);
        let sent_ns = op.sent_ns.unwrap_or(operation.invoked.time_ns);
        let fallback_ns = (lease_ns > 0).then(|| sent_ns.saturating_add(lease_ns));
        let deadline_ns = op.deadline_ns.or(fallback_ns);
        // A late report is still true if the service has kept the grant, as it does for a session with heartbeats.
        let is_known_expired = decider == Decider::Client
            && !self.grants[slot].owns()
            && self.is_over_by_its_own_clock(op.worker, sent_ns, deadline_ns, at);
        let lapse_excuse = self.lapse(slot, op.worker, at).map(|overrun| overrun.of_belief(at));
        // A deadline timer starts with the response, so its client relies on the lease for one more round trip.
        let has_timer = self.holder(op.worker).check == CheckDepth::Timer;
        let timer_lag_ns = if has_timer { at.time_ns.saturating_sub(sent_ns) } else { 0 };
        let views = &mut self.locks[lock.0 as usize];
        let grant = &mut self.grants[slot];
        if let Some(excuse) = lapse_excuse {
            grant.holding_mut(op.worker).lapse_excuse = excuse;
        }
        // A library may report only the remaining lease, but a renewal extends the deadline by the full
        // lease.
        let lease_ns = op.deadline_ns.map_or(lease_ns, |deadline_ns| deadline_ns.saturating_sub(sent_ns));
        grant.record_acknowledgement(deadline_ns, (sent_ns, at.time_ns), lease_ns);
        grant.holding_mut(op.worker).record_renewal();
        if op.f == F::Acquire {
            grant.acquire = Some(op.op);
        }
        grant.concluded.get_or_insert(Conclusion { at, worker: op.worker, decider, is_inferred: false });
        grant.token = op.token.or(grant.token);
        views.owners.learn_token(hold, op.token);
        // A lock without a service has no guarantees.
        if config.service {
            // The acquire may have been granted earlier under another hold, without the worker's knowledge. A
            // grant that names no causing operation is attributed to the acquire.
            let lease = operation.lease.filter(|_| operation.slot == Some(slot));
            let lease = lease.or(grant.executed.filter(|_| op.f == F::Acquire));
            // The guarantee is the TTL in the response, or else in the request, not the TTL that the service
            // applied.
            let told = |lease: Lease| {
                let Some(ttl_ns) = ttl_ns else { return lease };
                let until_ns = guaranteed_until(config, lease.executed.time_ns, Some(ttl_ns));
                // A TTL that counts from the response, or from a later request, reaches as far as the deadline.
                let stop_ns = deadline_ns.map_or(0, |deadline_ns| deadline_ns.saturating_add(timer_lag_ns));
                Lease { until_ns: until_ns.max(lease.until_ns.min(stop_ns)), ..lease }
            };
            let lease = lease.map(|lease| {
                let (executed_ns, told) = (lease.executed.time_ns, told(lease));
                let excess_ns = told.until_ns.saturating_sub(lease.until_ns);
                if excess_ns == 0 {
                    return told;
                }
                let Holder { node, faults, .. } = Holder::of(&self.header, &self.faults, op.worker);
                // A send time that was converted after the clock had recovered is too late by the excess.
                let is_slow =
                    faults.fell_behind(node, excess_ns, sent_ns.saturating_sub(excess_ns), at.time_ns);
                if decider == Decider::Server {
                    // The client computes what is left of a session's lease, so a slow clock overstates it.
                    let is_remainder = ttl_ns < operation.ttl_ns;
                    return if is_remainder && is_slow { lease } else { told };
                }
                // A lease that starts after the grant rests on a later keepalive, which may be unrecorded.
                let is_same_lease = sent_ns <= executed_ns;
                // A server whose clock gains has less of the lease left by the time that it commits the grant.
                let has_gained = |&server| faults.ran_ahead_by(server, excess_ns, sent_ns, executed_ns);
                if is_same_lease && !is_slow && !grant.servers.iter().any(has_gained) {
                    let until_ns = &mut grant.holding_mut(op.worker).overstated_until_ns;
                    *until_ns = (*until_ns).max(deadline_ns);
                }
                // The service is not responsible for a library that overstates the lease.
                lease
            });
            if lease > grant.promised {
                grant.promised = lease;
                views.owners.violations.check_late_ok(grant);
            }
            // The heartbeats of a session are not recorded.
            let is_unconfirmed =
                grant.executed.is_some_and(|last_lease| last_lease.executed.time_ns < sent_ns);
            // A renewal of a grant that has already ended, or of another's, is a false acknowledgement, not a longer
            // lease.
            let is_false = is_concluded || grant.ended.is_some_and(|(ended, _)| ended.time_ns < sent_ns);
            if decider == Decider::Client && is_unconfirmed && !is_false && !config.by_session {
                let until_ns = &mut grant.holding_mut(op.worker).unconfirmed_until_ns;
                *until_ns = (*until_ns).max(deadline_ns);
            }
            // A session orders its requests, so no delay keeps a client from knowing of its own release.
            let is_known_released =
                decider == Decider::Client && config.by_session && grant.released && !grant.owns();
            // A renewal that extended another grant is false even if its own ended only while it was in flight.
            if is_known_expired || is_known_released && op.f == F::Acquire || (is_concluded && !grant.owns())
            {
                views.owners.violations.record_false_ok(grant, op.worker, decider);
            }
            // A library that renews in the background can respond at once. It then only estimates what is left of the
            // lease, and a drift of either its own clock or the server's spoils that.
            let is_misled =
                at.time_ns == operation.invoked.time_ns && self.faults.was_any_clock_rate_changed();
            if views.owners.is_recorded && !is_misled {
                // A library that counts the lease from a later request claims that it was still the owner then.
                let since = match decider {
                    Decider::Server => operation.invoked,
                    Decider::Client => {
                        operation.invoked.max(Moment { time_ns: sent_ns, ..operation.invoked })
                    }
                };
                views.owners.violations.check_ok(grant, op.worker, since, decider);
            }
        } else if op.f == F::Acquire {
            self.counts.grants += 1;
        }
        if op.f == F::Acquire {
            self.believe(lock, hold, op.worker, at);
        }
    }

    /// Returns the period by which `worker` has outlived its deadline at `at`, if it has.
    fn lapse(&self, slot: Slot, worker: WorkerId, at: Moment) -> Option<Overrun<'_>> {
        let grant = &self.grants[slot];
        let from_ns = grant.deadline_ns.filter(|&deadline_ns| deadline_ns < at.time_ns)?;
        let (then, holding, holder) = (grant.snapshot(worker), grant.holding(worker)?, self.holder(worker));
        Some(Overrun { grant, then, holding, holder, from_ns, to_ns: at.time_ns })
    }

    /// Returns `true` if the lease had expired by `at`, both in true time and on the worker's own clock.
    fn is_over_by_its_own_clock(
        &self,
        worker: WorkerId,
        sent_ns: u64,
        deadline_ns: Option<u64>,
        at: Moment,
    ) -> bool {
        let Holder { node, faults, .. } = self.holder(worker);
        deadline_ns
            .and_then(|deadline_ns| at.time_ns.checked_sub(deadline_ns))
            .is_some_and(|late_ns| !faults.fell_behind(node, late_ns, sent_ns, at.time_ns))
    }

    /// Returns `true` if the worker already holds the lock with the token that `op` returned.
    fn is_reentrant(&self, op: &Op, operation: &Operation) -> bool {
        let Some(views) = operation.lock.and_then(|lock| self.locks.get(lock.0 as usize)) else {
            return false;
        };
        let slots = views.believers.current().iter().filter(|believer| believer.worker == op.worker);
        slots.map(|believer| &self.grants[believer.slot]).any(|grant| grant.token == op.token)
    }

    pub(super) fn fail(&mut self, op: &Op, at: Moment) {
        let Some(operation) = self.operations.remove(op.op) else { return };
        self.note_blocked_renewals(operation.lock, at);
        if let (F::Renew, Some(slot)) = (op.f, operation.slot) {
            self.grants[slot].holding_mut(op.worker).record_loss(LossSignal::Notified, at);
        }
        if op.f == F::Acquire {
            self.stop_waiting(op, &operation, None);
        }
        if let Some(debit) = operation.debit {
            self.data.fail(debit);
        }
        self.end_flight(op, operation.slot, at);
        self.close(&operation, at);
    }

    /// Handles an indeterminate completion. The worker stops waiting, but the operation may still take
    /// effect.
    pub(super) fn handle_indeterminate(&mut self, op: &Op, at: Moment) {
        if op.f == F::Read {
            if let Some(operation) = self.operations.remove(op.op) {
                self.end_flight(op, operation.slot, at);
                self.close(&operation, at);
            }
            return;
        }
        let Some(operation) = self.operations.get(op.op).cloned() else { return };
        self.note_blocked_renewals(operation.lock, at);
        if op.f == F::Renew {
            self.note_refusal(op.worker, &operation, at);
        }
        self.end_flight(op, operation.slot, at);
        if op.f == F::Acquire {
            self.stop_waiting(op, &operation, None);
            if let Some(lock) = operation.lock.filter(|&lock| self.lock(lock).is_some()) {
                self.update_waiting(lock, at);
            }
        }
    }

    fn stop_waiting(&mut self, op: &Op, operation: &Operation, token: Option<u64>) {
        let Some(lock) = operation.lock else { return };
        if let Some(views) = self.locks.get_mut(lock.0 as usize) {
            views.waiting.end(op.op);
            views.tokens.complete_acquire(op.op, op.hold, token);
        }
    }

    /// Notes whether a fault has stalled another client, or the owner's server refuses requests, while a renewal of `lock` is
    /// pending. Called whenever a request completes or a belief ends, since either can come first.
    pub(super) fn note_blocked_renewals(&mut self, lock: Option<LockId>, at: Moment) {
        let Some(views) = lock.and_then(|lock| self.locks.get(lock.0 as usize)) else { return };
        for believer in views.believers.current() {
            let grant = &mut self.grants[believer.slot];
            let Some(pending) = grant.renewals.iter().find(|renewal| renewal.given_up_ns.is_none()) else {
                continue;
            };
            let sent_ns = pending.sent_ns;
            let is_stalled =
                |worker| Holder::of(&self.header, &self.faults, worker).was_stalled(sent_ns, at.time_ns);
            // A server also refuses during a lock-delay, which begins only after the grant has ended.
            let is_refused = grant.owns() && views.waiting.is_refusing();
            // The row that a renewal waits for can be locked by a waiter, by another holder, or by a release.
            let holders = views.believers.current().iter().map(|other| other.worker);
            let rivals = views.waiting.workers().chain(holders).chain(self.operations.requesters(lock));
            let mut others = rivals.filter(|&worker| worker != believer.worker);
            if is_refused || !self.faults.is_healthy_since(sent_ns) && others.any(is_stalled) {
                grant.blocked_ns = Some(at.time_ns);
            }
        }
    }

    /// Notes whether a renewal that has just ended without a result was refused, as opposed to lost or delayed.
    fn note_refusal(&mut self, worker: WorkerId, renewal: &Operation, at: Moment) {
        let views = renewal.lock.and_then(|lock| self.locks.get(lock.0 as usize));
        let (Some(views), Some(slot)) = (views, renewal.slot) else { return };
        let (grant, holder, sent_ns) = (&self.grants[slot], self.holder(worker), renewal.invoked.time_ns);
        let is_unreachable = |&server| self.faults.was_unreachable(holder.node, server, sent_ns, at.time_ns);
        // The longest round trip so far is only a sample, which another can exceed.
        let is_prompt = at.time_ns.saturating_sub(sent_ns) <= self.request_ns.saturating_mul(2);
        let was_answered = is_prompt && !grant.servers.iter().any(is_unreachable)
            || !holder.was_service_disrupted(&grant.servers, sent_ns, at.time_ns);
        // After the lease has ended, the fate of a renewal no longer explains anything.
        if grant.owns() {
            self.grants[slot].refused_ns =
                (was_answered && views.waiting.is_refusing()).then_some(at.time_ns);
        }
    }

    /// Records that the worker no longer waits for a response to `op`.
    fn end_flight(&mut self, op: &Op, slot: Option<Slot>, at: Moment) {
        let Some(slot) = slot else { return };
        let grant = &mut self.grants[slot];
        let stop_by_ns = grant.must_stop_by(op.worker);
        match op.f {
            F::Renew => grant.stop_awaiting_renewal(op.op, at.time_ns),
            F::Read | F::Write | F::Charge | F::Call => {
                grant.holding_mut(op.worker).end_flight(op.op, at.time_ns, stop_by_ns);
            }
            F::Acquire | F::Release => {}
        }
    }

    /// Releases the state of a completed operation.
    fn close(&mut self, operation: &Operation, at: Moment) {
        if let Some(act) = operation.act {
            self.operations.remember(act);
        }
        if let Some(slot) = operation.slot {
            self.grants[slot].open_operations -= 1;
            self.settle(slot, at);
        } else if let Some(lock) = operation.lock.filter(|&lock| self.lock(lock).is_some()) {
            self.update_waiting(lock, at);
        }
    }
}
