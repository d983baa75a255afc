//! Handlers for resource events.

use super::Checker;
use crate::blame::BlameContext;
use crate::evidence::acts::Act;
use crate::evidence::moment::Moment;
use crate::finding::Assumption;
use crate::history::{Apply, F, Hold, Recover, Refuse};
use crate::lock::owner::Latest;

impl Checker {
    pub(super) fn apply(&mut self, apply: &Apply, at: Moment) {
        if apply.f != F::Read {
            self.counts.writes_applied += 1;
            if let Some(latest) = self.later_grant(apply.hold) {
                self.counts.stale_accepted += 1;
                self.counts.stale_undetectable += u64::from(is_undetectable(apply.token, latest));
                if self.data.is_unfenced(apply.resource) {
                    self.findings.assume(Assumption::ResourceCooperates);
                }
            }
        }
        if let Some(operation) = self.operations.get_mut(apply.op) {
            operation.is_from_snapshot = apply.snapshot_version().is_some();
        }
        let act = self.applied_act(apply, at);
        if let Some(slot) = act.slot {
            let is_write = apply.f != F::Read;
            let grant = &mut self.grants[slot];
            grant.debits += u32::from(is_write);
            grant.record_accepted(apply.resource, is_write, at);
            if let Some(lock) = grant.lock {
                self.guards.record_use(apply.resource, lock, act.worker);
            }
        }
        let Checker { data, findings, header, grants, faults, locks, guards, .. } = self;
        data.apply(apply, act, at, &BlameContext { header, grants, faults, locks, guards }, findings);
        if let Some(slot) = act.slot {
            self.settle(slot, at);
        }
    }

    /// Returns the request that `apply` executes, updated with the state at the time it took effect.
    fn applied_act(&mut self, apply: &Apply, at: Moment) -> Act {
        let known = self.operations.act(apply.op);
        let slot = apply.hold.map(|hold| self.grants.get_or_insert(hold, at));
        let begun = || {
            let under = slot.map(|slot| (slot, &self.grants[slot]));
            Act::new((apply.op, apply.worker, apply.f), at, under, self.holder(apply.worker))
        };
        let mut act = known.unwrap_or_else(begun);
        act.slot = act.slot.or(slot);
        act.is_stale = self.later_grant(apply.hold).is_some();
        act.token = apply.token;
        act.applied = Some(at);
        act.version = Some(apply.version);
        // A recovery can reuse version numbers, so one from before it does not show which writes the worker has seen.
        let is_comparable = !self.data.has_recovered_since(apply.resource, act.read.unwrap_or(act.invoked));
        act.base_version = apply.version_read.or(act.base_version).filter(|_| is_comparable);
        act.tenure = act.slot.map(|slot| self.grants[slot].snapshot(act.worker));
        act
    }

    pub(super) fn refuse(&mut self, refuse: &Refuse) {
        self.data.refuse(refuse);
        let later = self.later_grant(refuse.hold);
        self.counts.conflicts += u64::from(later.is_none());
        if refuse.f == F::Read {
            self.counts.reads_refused += 1;
            return;
        }
        self.counts.writes_refused += 1;
        if let Some(latest) = later {
            self.counts.stale_rejected += 1;
            self.counts.stale_undetectable += u64::from(is_undetectable(refuse.token, latest));
        }
    }

    pub(super) fn recover(&mut self, recover: &Recover, at: Moment) {
        let by = self.recovered_write(recover, at);
        if let Some(slot) = by.and_then(|act| act.slot) {
            self.grants[slot].debits += 1;
        }
        let Checker { data, header, grants, faults, locks, guards, .. } = self;
        data.recover(recover, by.as_ref(), at, &BlameContext { header, grants, faults, locks, guards });
    }

    /// Returns the indeterminate write that reached the resource's log before a crash, and that takes effect
    /// only now, with the recovery.
    fn recovered_write(&self, recover: &Recover, at: Moment) -> Option<Act> {
        let mut act = self.operations.open_act(self.data.committed_by_recovery(recover)?)?;
        let grant = act.slot.map(|slot| &self.grants[slot]);
        act.is_stale = self.later_grant(grant.map(|grant| grant.hold)).is_some();
        act.applied = Some(at);
        act.version = Some(recover.record.version);
        act.tenure = grant.map(|grant| grant.snapshot(act.worker));
        Some(act)
    }

    /// Returns the latest grant of the lock if it supersedes `hold`.
    fn later_grant(&self, hold: Option<Hold>) -> Option<Latest> {
        let grant = self.grants.find(hold?)?;
        let lock = grant.lock?;
        self.lock(lock).filter(|lock| lock.service)?;
        let latest = self.locks[lock.0 as usize].owners.latest()?;
        let is_reentrant = || {
            let other = self.grants.find(latest.hold);
            grant.owns() && grant.worker.is_some() && other.is_some_and(|other| other.worker == grant.worker)
        };
        (latest.hold != grant.hold && !is_reentrant()).then_some(latest)
    }
}

/// Returns `true` if comparing tokens cannot reveal that the request is stale.
fn is_undetectable(token: Option<u64>, latest: Latest) -> bool {
    match (token, latest.token) {
        (Some(token), Some(latest)) => token >= latest,
        (None, _) | (_, None) => true,
    }
}
