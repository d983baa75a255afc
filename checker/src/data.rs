//! The data view: the requests that each resource accepted, in that resource's order.
//!
//! The checker reconstructs each ledger from its `apply` entries: a write replaces the whole record, and a
//! charge appends to it. Each debit is tracked from its invocation to the final ledger.

mod account;
mod doubled;
mod fate;
mod fence;
pub(crate) mod jobs;
mod ledger;

use std::sync::Arc;

use rustc_hash::FxHashSet;

use crate::analysis::Line;
use crate::chronicle::DebitEnd;
use crate::evidence::acts::Act;
use crate::evidence::moment::Moment;
use crate::finding::findings::Findings;
use crate::finding::{Finding, FindingKind};
use crate::history::debit_lists::{DebitLists, ListId};
use crate::history::{
    Apply, Charged, Debit, DebitId, F, FenceMode, FencePromise, Header, Op, OpId, Record, Recover, Refuse,
    ResourceId, Value,
};
use fate::{Fate, Fates};
use fence::Fence;
use ledger::{Commit, Ledger};

/// A source of blame for data anomalies. The data view itself knows only the anomaly and the requests
/// involved.
pub(crate) trait AssignBlame {
    /// Builds the finding for an anomaly that involves up to two requests.
    fn finding(
        &self,
        kind: FindingKind,
        at: Moment,
        resource: (ResourceId, FenceMode),
        debit: Option<DebitId>,
        acts: (Option<&Act>, Option<&Act>),
    ) -> Finding;
}

/// Counts of data anomalies.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct AnomalyCounts {
    pub(crate) lost: u64,
    pub(crate) destroyed: u64,
    /// Destroyed updates whose debit was acknowledged or read.
    pub(crate) destroyed_confirmed: u64,
    pub(crate) doubled: u64,
    pub(crate) phantom: u64,
}

/// The reconstructed ledgers and the state of every debit.
#[derive(Debug)]
pub(crate) struct Data {
    pub(crate) anomalies: AnomalyCounts,
    pub(crate) lists: DebitLists,
    ledgers: Vec<Ledger>,
    fates: Fates,
    /// The debit of each destroyed version, repeated if it was destroyed more than once.
    destroyed: Vec<DebitId>,
}

impl Data {
    pub(crate) fn new(header: &Header) -> Self {
        Data {
            anomalies: AnomalyCounts::default(),
            lists: DebitLists::new(header),
            ledgers: header
                .resources
                .iter()
                .map(|resource| Ledger::new(resource, Fence::new(resource)))
                .collect(),
            fates: Fates::default(),
            destroyed: Vec::new(),
        }
    }

    /// Returns `true` if the resource offers no guarantees.
    pub(crate) fn is_unfenced(&self, resource: ResourceId) -> bool {
        self.ledgers
            .get(resource.0 as usize)
            .is_some_and(|ledger| ledger.fence.promise == FencePromise::NOTHING)
    }

    /// Returns the status of guarantee 3 across all resources.
    pub(crate) fn line(&self) -> Line {
        let line = |ledger: &Ledger| ledger.fence.line(ledger.is_recorded);
        self.ledgers.iter().map(line).fold(Line::NotApplicable, Line::and)
    }

    /// Records an invocation. Returns the debit if the operation is a write or charge.
    pub(crate) fn invoke(&mut self, op: &Op) -> Option<DebitId> {
        if let Some(ledger) = op.resource.and_then(|resource| self.ledgers.get_mut(resource.0 as usize)) {
            ledger.was_invoked = true;
        }
        let debit = debit_of(op.value.as_ref()?)?;
        let fate = self.fates.track(debit, op.resource?);
        let fate = &mut self.fates[fate];
        fate.invoked += 1;
        fate.invoked_by = Some(op.worker);
        Some(debit.id)
    }

    /// Records the acknowledgement of a write or charge.
    pub(crate) fn record_acknowledgement(&mut self, debit: DebitId, op: OpId, at: Moment) {
        let Some(fate) = self.fates.find_mut(debit) else { return };
        fate.certain.get_or_insert(at);
        fate.is_confirmed = true;
        if let Some(act) = fate.act.as_mut().filter(|act| act.op == op) {
            act.confirmed = Some(at);
        }
    }

    /// Records that a read observed `debit`.
    fn record_observed(&mut self, debit: DebitId, at: Moment) {
        if let Some(fate) = self.fates.find_mut(debit) {
            fate.certain.get_or_insert(at);
            fate.was_read = true;
        }
    }

    /// Records that a write or charge definitely failed.
    pub(crate) fn fail(&mut self, debit: DebitId) {
        if let Some(fate) = self.fates.find_mut(debit) {
            fate.failed += 1;
        }
    }

    /// Records that a response arrived, after which the resource must not forget the request.
    pub(crate) fn confirm(&mut self, resource: ResourceId, op: OpId) {
        if let Some(ledger) = self.ledgers.get_mut(resource.0 as usize) {
            ledger.fence.confirm(op);
        }
    }

    /// Returns the resource's current version, or `None` if it has recorded nothing.
    pub(crate) fn version(&self, resource: ResourceId) -> Option<u64> {
        let ledger = self.ledgers.get(resource.0 as usize)?;
        ledger.is_recorded.then_some(ledger.version)
    }

    pub(crate) fn has_recovered_since(&self, resource: ResourceId, since: Moment) -> bool {
        let ledger = self.ledgers.get(resource.0 as usize);
        ledger.and_then(|ledger| ledger.recovered).is_some_and(|recovered| since < recovered)
    }

    /// Returns `true` if every resource that was sent a request recorded its own events.
    pub(crate) fn is_known(&self) -> bool {
        self.ledgers.iter().all(|ledger| ledger.is_recorded || !ledger.was_invoked)
    }

    /// Returns `true` if a read result omits a charge that its invoice already had when the read was invoked.
    pub(crate) fn hides_a_charge(&self, resource: ResourceId, value: &Value, invoked: Moment) -> bool {
        let Value::Charged(charged) = value else { return false };
        self.charges_missing_in(charged, resource, invoked).next().is_some()
    }

    /// Records the result of a read. `is_past` means that the result was already stale when the read was
    /// invoked.
    pub(crate) fn record_read(
        &mut self,
        resource: ResourceId,
        value: &Value,
        (invoked, is_past): (Moment, bool),
        at: Moment,
        blame: &dyn AssignBlame,
    ) {
        let Some(ledger) = self.ledgers.get_mut(resource.0 as usize) else { return };
        let missing: Vec<DebitId> = match value {
            Value::Record(record) => {
                let list = self.lists.intern(&record.debits);
                let new = self.lists.difference(std::mem::replace(&mut ledger.seen, list), list).added;
                ledger.hidden_debits.clear();
                new.iter().for_each(|&debit| self.record_observed(debit, at));
                if is_past { self.debits_missing_in(list, resource, invoked) } else { Vec::new() }
            }
            Value::Charged(charged) => {
                charged.debits.iter().for_each(|debit| _ = ledger.hidden_debits.remove(debit));
                charged.debits.iter().for_each(|&debit| self.record_observed(debit, at));
                let missing = self.charges_missing_in(charged, resource, invoked).filter(|_| is_past);
                missing.map(|fate| fate.debit.id).collect()
            }
            Value::Write(_) | Value::Charge(_) => return,
        };
        let ledger = &mut self.ledgers[resource.0 as usize];
        // These findings are provisional: `finish` reports one only if no later read or change has cleared it.
        for debit in missing {
            let act = self.fates.find(debit).and_then(|fate| fate.act.as_ref());
            let resource = (resource, ledger.fence.mode);
            let finding = blame.finding(FindingKind::LostDebit, at, resource, Some(debit), (act, None));
            ledger.hidden_debits.insert(debit, finding);
        }
    }

    /// Returns the debits that `read` omits although they were in the ledger at `invoked` and still are.
    fn debits_missing_in(&self, read: ListId, resource: ResourceId, invoked: Moment) -> Vec<DebitId> {
        let shown: FxHashSet<DebitId> = self.lists.to_vec(read).into_iter().collect();
        let was_there = |id: &&DebitId| self.fates.find(**id).is_some_and(|fate| fate.was_there(invoked));
        let debits = self.lists.difference(self.debits_in(resource), read).removed;
        debits.iter().filter(|id| !shown.contains(id)).filter(was_there).copied().collect()
    }

    /// Returns the invoice's debits that `charged` omits although they were in the ledger at `invoked` and
    /// still are.
    fn charges_missing_in(
        &self,
        charged: &Charged,
        resource: ResourceId,
        invoked: Moment,
    ) -> impl Iterator<Item = &Fate> {
        self.fates
            .of_invoice(resource, charged.invoice)
            .filter(move |fate| fate.was_there(invoked) && !charged.debits.contains(&fate.debit.id))
    }

    pub(crate) fn refuse(&mut self, refuse: &Refuse) {
        if let Some(ledger) = self.ledgers.get_mut(refuse.resource.0 as usize) {
            ledger.is_recorded = true;
        }
    }

    /// Applies an accepted request to its ledger and detects the anomalies it causes.
    pub(crate) fn apply(
        &mut self,
        apply: &Apply,
        mut act: Act,
        at: Moment,
        blame: &dyn AssignBlame,
        findings: &mut Findings,
    ) {
        let Some(ledger) = self.ledgers.get_mut(apply.resource.0 as usize) else { return };
        ledger.is_recorded = true;
        if apply.f != F::Read {
            ledger.hidden_debits.clear();
        }
        act.is_guarded_by_lock = ledger.fence.checks_owner();
        act.broke_fence = ledger.fence.accept(apply, ledger.version, act.is_stale);
        match &apply.value {
            Some(Value::Write(write)) => {
                let fate = self.fates.track(write.debit, apply.resource);
                let base = apply.version_read.or(write.base_version);
                self.find_destroyed(apply, base, &act, at, blame, findings);
                self.fates[fate].act = Some(act);
                self.replace(apply.resource, (write.balance, &write.debits), Some(&act), at, blame);
                self.find_doubled_by_write(fate, &act, at, blame);
                self.commit(apply, write.debit.id, act);
            }
            Some(Value::Charge(charge)) => {
                let fate = self.fates.track(charge.debit, apply.resource);
                self.find_doubled_by_charge(fate, &act, at, blame, findings);
                let ledger = &mut self.ledgers[apply.resource.0 as usize];
                ledger.charge(charge.debit, &mut self.lists);
                let fate = &mut self.fates[fate];
                fate.is_present = true;
                fate.is_charge = true;
                fate.act = Some(act);
                self.commit(apply, charge.debit.id, act);
            }
            // A read changes nothing, whatever version it was served from.
            Some(Value::Record(_) | Value::Charged(_)) | None => {}
        }
    }

    /// Returns the last debit of a recovered record if that is the next version and was never applied before.
    pub(crate) fn committed_by_recovery(&self, recover: &Recover) -> Option<DebitId> {
        let is_next = self.version(recover.resource)?.checked_add(1) == Some(recover.record.version);
        let fate = self.fates.find(*recover.record.debits.last()?)?;
        (is_next && fate.act.is_none()).then_some(fate.debit.id)
    }

    /// Resets a ledger to the state that its resource recovered after a crash, which `by` wrote if it is new.
    pub(crate) fn recover(
        &mut self,
        recover: &Recover,
        by: Option<&Act>,
        at: Moment,
        blame: &dyn AssignBlame,
    ) {
        let Some(ledger) = self.ledgers.get_mut(recover.resource.0 as usize) else { return };
        let record: &Arc<Record> = &recover.record;
        ledger.is_recorded = true;
        ledger.recovered = Some(at);
        ledger.hidden_debits.clear();
        ledger.fence.recover(recover);
        ledger.roll_back(record.version);
        self.replace(recover.resource, (record.balance, &record.debits), by, at, blame);
    }

    /// Checks the final ledgers for lost, phantom and double debits and for wrong balances.
    pub(crate) fn finish(&mut self, end: Moment, blame: &dyn AssignBlame, findings: &mut Findings) {
        for position in 0..self.fates.len() {
            let fate = &self.fates[position];
            let Some(ledger) = self.ledgers.get(fate.resource.0 as usize) else { continue };
            if !ledger.is_recorded {
                continue;
            }
            let (resource, final_state) = ((fate.resource, ledger.fence.mode), fate.end());
            if final_state == DebitEnd::Lost
                && let Some(certain) = fate.certain
            {
                self.anomalies.lost += 1;
                let never_stored = || {
                    let acts = (fate.act.as_ref(), None);
                    blame.finding(FindingKind::LostDebit, certain, resource, Some(fate.debit.id), acts)
                };
                findings.add(fate.removal.as_deref().cloned().unwrap_or_else(never_stored));
            }
            // A confirmed debit also counts as lost if the ledger has it, but the last read of it says otherwise.
            if fate.is_present
                && fate.certain.is_some()
                && let Some(finding) = ledger.hidden_debits.get(&fate.debit.id)
            {
                self.anomalies.lost += 1;
                findings.add(finding.clone());
            }
            if final_state == DebitEnd::Phantom {
                self.anomalies.phantom += 1;
                let applied = fate.act.and_then(|act| act.applied).unwrap_or(end);
                let acts = (fate.act.as_ref(), None);
                findings.add(blame.finding(
                    FindingKind::PhantomDebit,
                    applied,
                    resource,
                    Some(fate.debit.id),
                    acts,
                ));
            }
            if self.fates.is_last_of_invoice(position) {
                self.count_doubled(position, end, blame, findings);
            }
        }
        let is_confirmed =
            |debit: &&DebitId| self.fates.find(**debit).is_some_and(|fate| fate.certain.is_some());
        self.anomalies.destroyed_confirmed = self.destroyed.iter().filter(is_confirmed).count() as u64;
        self.find_wrong_sums(end, blame, findings);
    }

    /// Records the version that a write or charge created.
    fn commit(&mut self, apply: &Apply, debit: DebitId, act: Act) {
        let ledger = &mut self.ledgers[apply.resource.0 as usize];
        ledger.version = apply.version;
        ledger.versions.insert(apply.version, Box::new(Commit { debit, act }));
    }

    /// Reports the versions after a write's base version as destroyed. A copy of a resent write is not, if this
    /// write contains its debit.
    fn find_destroyed(
        &mut self,
        apply: &Apply,
        base: Option<u64>,
        act: &Act,
        at: Moment,
        blame: &dyn AssignBlame,
        findings: &mut Findings,
    ) {
        let ledger = &self.ledgers[apply.resource.0 as usize];
        let Some(base) = base.filter(|&base| base < ledger.version) else { return };
        let own = apply.value.as_ref().and_then(debit_of).map(|debit| debit.id);
        let is_kept = |debit: DebitId| {
            Some(debit) == own
                || matches!(&apply.value, Some(Value::Write(write)) if write.debits.contains(&debit))
        };
        let resource = (apply.resource, ledger.fence.mode);
        for (_, version) in ledger.versions.range(base + 1..=ledger.version) {
            if !is_kept(version.debit) {
                self.anomalies.destroyed += 1;
                self.destroyed.push(version.debit);
                let acts = (Some(act), Some(&version.act));
                findings.add(blame.finding(
                    FindingKind::DestroyedUpdate,
                    at,
                    resource,
                    Some(version.debit),
                    acts,
                ));
            }
        }
    }
}

/// Returns the debit of a write or charge, or `None` for a read result.
pub(crate) fn debit_of(value: &Value) -> Option<Debit> {
    match value {
        Value::Write(write) => Some(write.debit),
        Value::Charge(charge) => Some(charge.debit),
        Value::Record(_) | Value::Charged(_) => None,
    }
}
