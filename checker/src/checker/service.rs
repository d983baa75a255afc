//! Handlers for lock service events.

use super::Checker;
use crate::evidence::grants::{Grant, Lease, Slot};
use crate::evidence::moment::Moment;
use crate::history::{Block, By, End, EndCause, Hold, LockId, NodeId, Tenure, TokenOrigin};
use crate::lock::guarantees::guaranteed_until;
use crate::lock::owner::Cause;

impl Checker {
    pub(super) fn grant(&mut self, tenure: &Tenure, at: Moment) {
        let Some(slot) = self.grant_of(tenure.lock, tenure.hold, at) else { return };
        self.record_server(tenure.server, tenure.lock, at);
        self.execute(tenure, at);
        self.grants[slot].requester = self.cause(slot, tenure.server, tenure.by, at).worker;
        let Checker { locks, grants, header, .. } = self;
        let views = &mut locks[tenure.lock.0 as usize];
        let config = &header.locks[tenure.lock.0 as usize];
        let grant = &mut grants[slot];
        // A hold that is granted again receives a new token.
        let is_regrant = grant.ended.is_some() && !grant.owns();
        grant.token = if is_regrant { tenure.token.or(grant.token) } else { grant.token.or(tenure.token) };
        let (is_new, worker) = (grant.granted.is_none(), grant.worker);
        let has_it_already = |&owner: &Slot| {
            let owner = &grants[owner];
            worker.is_some() && owner.worker == worker && owner.token == tenure.token
        };
        if is_new && config.tokens != TokenOrigin::None && !views.owners.current().iter().any(has_it_already)
        {
            views.tokens.granted(tenure.hold, at.index, tenure.token);
        } else if is_regrant {
            views.tokens.granted_again(tenure.hold, at.index);
        }
        views.owners.grant(grants, slot, tenure.server, config, at);
        self.settle(slot, at);
    }

    pub(super) fn renew(&mut self, tenure: &Tenure, at: Moment) {
        let Some(slot) = self.grant_of(tenure.lock, tenure.hold, at) else { return };
        self.record_server(tenure.server, tenure.lock, at);
        self.execute(tenure, at);
        let cause = self.cause(slot, tenure.server, tenure.by, at);
        if let Some(operation) = tenure.by.op.and_then(|op| self.operations.get_mut(op)) {
            // A deposed primary can grant a worker's abandoned attempt, and then renew that in place of the grant
            // that its successor issued. The owner check is sound, and the servers are at fault for diverging.
            let has_diverged = self.grants[slot].requester == Some(operation.worker)
                && operation.slot.is_some_and(|own| !self.grants[own].servers.contains(&tenure.server));
            operation.extended_anothers |= !cause.is_own && !has_diverged;
            // The response promises this lease to the grant that the worker uses. If that grant has already ended, the
            // response is a false acknowledgement instead.
            if has_diverged && operation.slot.is_some_and(|own| self.grants[own].ended.is_none()) {
                operation.lease = self.grants[slot].executed;
            }
        }
        // A holder that sends its own expiry time shortens its lease if its clock was set back.
        let Grant { promised, executed, first_seen, .. } = self.grants[slot];
        if let (Some(worker), true, Some(old), Some(new)) = (cause.worker, cause.is_own, promised, executed)
            && new.until_ns < old.until_ns
            && [old.executed, first_seen]
                .iter()
                .any(|since| self.faults.fell_behind(self.holder(worker).node, 0, since.time_ns, at.time_ns))
        {
            self.grants[slot].promised = executed;
        }
        let views = &mut self.locks[tenure.lock.0 as usize];
        views.owners.renew(&mut self.grants, slot, tenure.server, cause, at);
        self.settle(slot, at);
    }

    /// Records that `server` is alive and serves `lock`.
    fn record_server(&mut self, server: NodeId, lock: LockId, at: Moment) {
        self.faults.mark_alive(server, at.time_ns);
        if let Some(views) = self.locks.get_mut(lock.0 as usize) {
            views.waiting.record_server(server);
        }
    }

    /// Starts the lease of a grant or renewal that has just taken effect.
    fn execute(&mut self, tenure: &Tenure, at: Moment) {
        let config = &self.header.locks[tenure.lock.0 as usize];
        let until_ns = guaranteed_until(config, at.time_ns, tenure.ttl_ns);
        let slot = self.grants.get_or_insert(tenure.hold, at);
        let lease = Some(Lease { executed: at, until_ns });
        self.grants[slot].executed = lease;
        let by = tenure.by.op.and_then(|op| self.operations.get_mut(op));
        if let Some(operation) = by.filter(|operation| operation.slot == Some(slot)) {
            operation.lease = lease;
        }
    }

    pub(super) fn end(&mut self, end: &End, at: Moment) {
        let Some(slot) = self.grant_of(end.lock, end.hold, at) else { return };
        if let Some(views) = self.locks.get_mut(end.lock.0 as usize) {
            views.waiting.record_server(end.server);
        }
        let cause = self.cause(slot, end.server, end.by, at);
        let views = &mut self.locks[end.lock.0 as usize];
        views.owners.end(&mut self.grants, slot, end.server, (end.cause, cause), at);
        self.settle(slot, at);
    }

    /// Attributes a service event to the worker whose operation caused it.
    fn cause(&self, slot: Slot, server: NodeId, by: By, at: Moment) -> Cause {
        let Grant { hold, executed, first_seen, .. } = self.grants[slot];
        let operation = by.op.and_then(|op| self.operations.get(op));
        let under =
            by.hold.or(operation.and_then(|operation| operation.slot).map(|slot| self.grants[slot].hold));
        let worker_of = |hold: Hold| self.grants.find(hold).and_then(|grant| grant.worker);
        let worker = operation.map(|operation| operation.worker).or(under.and_then(worker_of));
        // An attempt that a worker abandoned has a hold of its own, which no entry introduces.
        let worker = worker.or_else(|| under.and(by.op).and_then(|op| self.operations.past_sender(op)));
        let is_own = match under {
            Some(under) => under == hold,
            // The request names no grant, but its worker may still be the holder.
            None => worker.is_some() && worker == worker_of(hold),
        };
        let since_ns = executed.map_or(first_seen, |lease| lease.executed).time_ns;
        let by_clock = self.faults.ran_ahead(server, since_ns, at.time_ns);
        let by_fast_clock = worker.zip(executed).is_some_and(|(worker, lease)| {
            let early_ns = lease.until_ns.saturating_sub(at.time_ns);
            self.faults.ran_fast(self.holder(worker).node, early_ns, since_ns, at.time_ns)
        });
        Cause { worker, is_own, by_clock, by_fast_clock }
    }

    pub(super) fn set_authority(
        &mut self,
        lock: LockId,
        hold: Hold,
        server: NodeId,
        acknowledges: bool,
        at: Moment,
    ) {
        let Some(slot) = self.grant_of(lock, hold, at) else { return };
        let views = &mut self.locks[lock.0 as usize];
        views.waiting.record_server(server);
        let owners = &mut views.owners;
        if acknowledges {
            owners.add_authority(&mut self.grants, slot, server, at);
        } else {
            // A release takes a quorum's votes one by one, and the remaining ones need not last.
            let grant = &mut self.grants[slot];
            let is_releasing = grant.holdings.iter().any(|holding| holding.released.is_some());
            if is_releasing && grant.authorities > 1 && !grant.is_believed() {
                grant.promised = None;
            }
            // A server that stops acknowledging without recording an end has lost the grant.
            let cause = Cause { worker: None, is_own: false, by_clock: false, by_fast_clock: false };
            owners.end(&mut self.grants, slot, server, (EndCause::Forgotten, cause), at);
        }
        self.settle(slot, at);
    }

    pub(super) fn block(&mut self, block: &Block, at: Moment) {
        if let Some(views) = self.locks.get_mut(block.lock.0 as usize) {
            views.waiting.block(block.server, block.blocked);
            self.update_waiting(block.lock, at);
        }
    }
}
