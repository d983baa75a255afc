//! Handlers for a worker's belief that it holds the lock: its start, its lease checks and its end.

use super::Checker;
use crate::blame::BlameContext;
use crate::evidence::grants::{Conclusion, Slot};
use crate::evidence::holder::Holder;
use crate::evidence::holding::{LatePass, LossSignal};
use crate::evidence::moment::Moment;
use crate::history::{Belief, Cease, Check, Decider, Hold, LockId, WorkerId};
use crate::lock::belief::Believer;

impl Checker {
    pub(super) fn believe(&mut self, lock: LockId, hold: Hold, worker: WorkerId, at: Moment) {
        let Some(slot) = self.grant_of(lock, hold, at) else { return };
        self.grants[slot].worker.get_or_insert(worker);
        let believer = Believer { slot, worker };
        let views = &mut self.locks[lock.0 as usize];
        if views.believers.begin(&mut self.grants, believer, at) {
            views.overlaps.begin(&mut self.grants, &views.believers, believer, at);
            self.settle(slot, at);
        }
    }

    /// Handles a worker's own conclusion that it holds the lock, which violates guarantee 1c unless it is the
    /// owner.
    pub(super) fn handle_belief(&mut self, belief: &Belief, at: Moment) {
        let Belief { worker, lock, hold } = *belief;
        if let Some(slot) = self.grant_of(lock, hold, at) {
            let grant = &mut self.grants[slot];
            let has_one = *grant.worker.get_or_insert(worker) == worker && grant.owns();
            let owners = &mut self.locks[lock.0 as usize].owners;
            let decider = Decider::Client;
            grant.concluded.get_or_insert(Conclusion { at, worker, decider, is_inferred: true });
            if has_one {
                grant.promised = grant.promised.max(grant.executed);
            } else if owners.is_recorded {
                grant.holding_mut(worker).false_ok = Some(decider);
                owners.violations.truth_broken = true;
            }
        }
        self.believe(lock, hold, worker, at);
    }

    /// Ends a belief and assigns blame for the overlaps in which it was the older one.
    pub(super) fn end_belief(&mut self, who: Believer, at: Moment) {
        let Some(lock) = self.grants[who.slot].lock else { return };
        self.note_blocked_renewals(Some(lock), at);
        let Checker { locks, grants, .. } = self;
        let views = &mut locks[lock.0 as usize];
        if !views.believers.end(grants, who) {
            return;
        }
        let judged = views.overlaps.end(grants, &views.believers, who, at);
        for overlap in judged {
            let Checker { header, grants, faults, locks, guards, findings, .. } = self;
            findings.add(BlameContext { header, grants, faults, locks, guards }.overlap(overlap, at));
            self.grants[overlap.newer.slot].unresolved_overlaps -= 1;
            self.settle(overlap.newer.slot, at);
        }
        self.settle(who.slot, at);
    }

    pub(super) fn check(&mut self, check: &Check, at: Moment) {
        let Some(slot) = self.grant_of(check.lock, check.hold, at) else { return };
        let late_pass = self.late_pass(check, slot, at);
        self.grants[slot].holding_mut(check.worker).record_check(check.passed, late_pass, at);
        self.settle(slot, at);
    }

    /// Returns the reason a check passed after the deadline, or `None` if it failed or was in time.
    fn late_pass(&self, check: &Check, slot: Slot, at: Moment) -> Option<LatePass> {
        let grant = &self.grants[slot];
        let deadline_ns =
            grant.deadline_ns.filter(|&deadline_ns| deadline_ns <= at.time_ns && check.passed)?;
        let Holder { node, faults, .. } = self.holder(check.worker);
        let since_ns = grant.sent_ns.unwrap_or(grant.first_seen.time_ns);
        let is_behind = faults.fell_behind(node, at.time_ns - deadline_ns, since_ns, at.time_ns);
        // The worker's clock had not reached the deadline, and a fault had altered that clock.
        let says_so = check.deadline_ns.is_some_and(|deadline_ns| at.time_ns < deadline_ns)
            && faults.was_clock_changed(node, since_ns, at.time_ns);
        Some(if is_behind || says_so { LatePass::Clock } else { LatePass::Unexplained })
    }

    pub(super) fn learn_of_loss(&mut self, hold: Hold, worker: WorkerId, at: Moment) {
        let slot = self.grants.get_or_insert(hold, at);
        self.grants[slot].holding_mut(worker).record_loss(LossSignal::Notified, at);
        self.settle(slot, at);
    }

    pub(super) fn cease(&mut self, cease: &Cease, at: Moment) {
        let slot = self.grants.get_or_insert(cease.hold, at);
        self.grants[slot].holding_mut(cease.worker).ceased.get_or_insert(at);
        self.end_belief(Believer { slot, worker: cease.worker }, at);
        self.settle(slot, at);
    }
}
