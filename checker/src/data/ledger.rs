//! A ledger reconstructed from the entries of its resource.

use std::collections::BTreeMap;
use std::sync::Arc;

use rustc_hash::{FxHashMap, FxHashSet};

use super::fence::Fence;
use super::{AssignBlame, Data};
use crate::evidence::acts::Act;
use crate::evidence::moment::Moment;
use crate::finding::findings::Findings;
use crate::finding::{Finding, FindingKind};
use crate::history::{Debit, DebitId, FenceMode, Record, Resource, ResourceId};

#[derive(Debug)]
pub(super) struct Ledger {
    pub(super) fence: Fence,
    /// Whether any worker invoked an operation on the resource.
    pub(super) was_invoked: bool,
    /// Whether the resource recorded anything.
    pub(super) is_recorded: bool,
    /// The moment of the latest crash recovery, if any.
    pub(super) recovered: Option<Moment>,
    /// Debits that were present but omitted from the latest read that covered them. Cleared when the ledger
    /// changes.
    pub(super) denied: FxHashMap<DebitId, Finding>,
    pub(super) version: u64,
    /// The request that committed each version.
    pub(super) versions: BTreeMap<u64, Commit>,
    pub(super) initial: i128,
    pub(super) balance: i128,
    /// The sum of the amounts of `debits`.
    booked: i128,
    pub(super) debits: Vec<DebitId>,
    /// The last record that a read returned. Debits appended after it have not been observed yet.
    seen: Option<Arc<Record>>,
    /// The request that made the balance disagree with the debits, or `None` if the resource did.
    culprit: Option<Act>,
    is_wrong: bool,
    changed: Option<Moment>,
}

#[derive(Debug)]
pub(super) struct Commit {
    pub(super) debit: DebitId,
    pub(super) act: Act,
}

impl Ledger {
    pub(super) fn new(resource: &Resource, fence: Fence) -> Self {
        Ledger {
            fence,
            was_invoked: false,
            is_recorded: false,
            recovered: None,
            denied: FxHashMap::default(),
            version: 0,
            versions: BTreeMap::new(),
            initial: resource.balance.into(),
            balance: resource.balance.into(),
            booked: 0,
            debits: Vec::new(),
            seen: None,
            culprit: None,
            is_wrong: false,
            changed: None,
        }
    }

    pub(super) fn charge(&mut self, debit: Debit) {
        self.debits.push(debit.id);
        self.booked += i128::from(debit.amount);
        self.balance -= i128::from(debit.amount);
    }

    /// Discards the versions after `version`, following a crash recovery.
    pub(super) fn roll_back(&mut self, version: u64) {
        self.version = version;
        if let Some(later) = version.checked_add(1) {
            self.versions.split_off(&later);
        }
    }

    /// Records a read and returns the index in `record.debits` from which debits may be newly observed.
    pub(super) fn newly_seen(&mut self, record: &Arc<Record>) -> usize {
        let known = match &self.seen {
            Some(seen) if record.debits.starts_with(&seen.debits) => seen.debits.len(),
            _ => 0,
        };
        self.seen = Some(Arc::clone(record));
        known
    }
}

impl Data {
    /// Replaces the whole record after a write or recovery, marking the debits it omits as wiped.
    pub(super) fn replace(
        &mut self,
        resource: ResourceId,
        (balance, debits): (i64, &[DebitId]),
        by: Option<&Act>,
        at: Moment,
        blame: &dyn AssignBlame,
    ) {
        let ledger = &mut self.ledgers[resource.0 as usize];
        let before = std::mem::replace(&mut ledger.debits, debits.to_vec());
        ledger.changed = Some(at);
        let fence = ledger.fence.mode;
        let added = if debits.starts_with(&before) {
            &debits[before.len()..]
        } else {
            self.wipe(&before, (resource, fence), by, at, blame, debits);
            debits
        };
        for id in added {
            // The amount of a debit that was never invoked is unknown.
            let unknown = Debit { id: *id, invoice: Default::default(), amount: 0 };
            let fate = self.fates.track(unknown, resource);
            let fate = &mut self.fates[fate];
            // A write that restores a removed debit becomes responsible for it.
            let is_back = !fate.is_present && fate.wiped.is_some();
            fate.is_present = true;
            if fate.act.is_none() || is_back {
                fate.act = by.copied();
            }
        }
        let added_sum = self.fates.sum(added);
        let ledger = &mut self.ledgers[resource.0 as usize];
        ledger.booked = if added.len() == debits.len() { added_sum } else { ledger.booked + added_sum };
        ledger.balance = balance.into();
        let is_wrong = ledger.initial - ledger.booked != ledger.balance;
        if is_wrong && !ledger.is_wrong {
            ledger.culprit = by.copied();
        }
        ledger.is_wrong = is_wrong;
    }

    fn wipe(
        &mut self,
        before: &[DebitId],
        resource: (ResourceId, FenceMode),
        by: Option<&Act>,
        at: Moment,
        blame: &dyn AssignBlame,
        after: &[DebitId],
    ) {
        for id in before {
            if let Some(fate) = self.fates.find_mut(*id) {
                fate.is_present = false;
            }
        }
        let stays: FxHashSet<DebitId> = after.iter().copied().collect();
        for id in before.iter().filter(|id| !stays.contains(id)) {
            let Some(fate) = self.fates.find_mut(*id) else { continue };
            let finding =
                blame.finding(FindingKind::LostDebit, at, resource, Some(*id), (fate.act.as_ref(), by));
            fate.wiped = Some(Box::new(finding));
        }
    }

    /// Reports ledgers whose balance does not match their debits.
    pub(super) fn find_wrong_sums(&mut self, end: Moment, blame: &dyn AssignBlame, findings: &mut Findings) {
        for (position, ledger) in (0..).zip(&self.ledgers) {
            let is_known = |&id: &DebitId| self.fates.find(id).is_some_and(|fate| fate.invoked > 0);
            if !ledger.is_recorded || !ledger.is_wrong || !ledger.debits.iter().all(is_known) {
                continue;
            }
            self.anomalies.phantom += 1;
            let made = ledger.changed.unwrap_or(end);
            let resource = (ResourceId(position), ledger.fence.mode);
            findings.add(blame.finding(
                FindingKind::SumMismatch,
                made,
                resource,
                None,
                (ledger.culprit.as_ref(), None),
            ));
        }
    }
}
