//! A ledger reconstructed from the entries of its resource.

use std::collections::BTreeMap;

use rustc_hash::FxHashMap;

use super::fence::Fence;
use super::{AssignBlame, Data};
use crate::evidence::acts::Act;
use crate::evidence::moment::Moment;
use crate::finding::findings::Findings;
use crate::finding::{Finding, FindingKind};
use crate::history::debit_lists::{DebitLists, Difference, IndexedList, ListId};
use crate::history::{Debit, DebitId, Resource, ResourceId};

/// The reconstructed state of one resource.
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
    pub(super) hidden_debits: FxHashMap<DebitId, Finding>,
    pub(super) version: u64,
    /// The request that committed each version.
    pub(super) versions: BTreeMap<u64, Box<Commit>>,
    /// The balance before the first debit.
    pub(super) initial: i128,
    pub(super) balance: i128,
    /// The sum of the amounts of `debits`.
    booked: i128,
    pub(super) debits: IndexedList,
    /// The debits that the latest read returned.
    pub(super) seen: ListId,
    /// The request that made the balance disagree with the debits, or `None` if the resource did.
    culprit: Option<Act>,
    /// Whether the balance differs from `initial` less `booked`.
    is_wrong: bool,
    /// The moment of the last write or recovery.
    changed: Option<Moment>,
}

/// The write or charge that created a version.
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
            hidden_debits: FxHashMap::default(),
            version: 0,
            versions: BTreeMap::new(),
            initial: resource.balance.into(),
            balance: resource.balance.into(),
            booked: 0,
            debits: IndexedList::default(),
            seen: ListId::default(),
            culprit: None,
            is_wrong: false,
            changed: None,
        }
    }

    pub(super) fn charge(&mut self, debit: Debit, lists: &mut DebitLists) {
        self.debits.change_to(lists.append(self.debits.id(), debit.id), lists);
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
}

impl Data {
    /// Replaces the whole record after a write or recovery, with a provisional finding for each debit that it omits.
    pub(super) fn replace(
        &mut self,
        resource: ResourceId,
        (balance, debits): (i64, &[DebitId]),
        by: Option<&Act>,
        at: Moment,
        blame: &dyn AssignBlame,
    ) {
        let ledger = &mut self.ledgers[resource.0 as usize];
        let Difference { removed, added } = ledger.debits.change_to(self.lists.intern(debits), &self.lists);
        ledger.changed = Some(at);
        for &id in removed.iter().filter(|&&id| !ledger.debits.contains(id)) {
            let Some(fate) = self.fates.find_mut(id) else { continue };
            let (resource, acts) = ((resource, ledger.fence.mode), (fate.act.as_ref(), by));
            // A recovery may undo only the write that restored the debit, which leaves an earlier write to blame.
            let versions = fate.removed_in.zip(fate.act.and_then(|act| act.version));
            let undoes_restoration = versions
                .is_some_and(|(removed_in, restored_in)| (removed_in..restored_in).contains(&ledger.version));
            if !undoes_restoration {
                fate.removal =
                    Some(Box::new(blame.finding(FindingKind::LostDebit, at, resource, Some(id), acts)));
                fate.removed_in = by.and_then(|act| act.version);
            }
            fate.is_present = false;
        }
        for id in &added {
            // The amount of a debit that was never invoked is unknown.
            let unknown = Debit { id: *id, invoice: Default::default(), amount: 0 };
            let fate = self.fates.track(unknown, resource);
            let fate = &mut self.fates[fate];
            // A write that restores a removed debit becomes responsible for it.
            let is_restored = !fate.is_present && fate.removal.is_some();
            fate.is_present = true;
            if is_restored && fate.original.is_none() {
                fate.original = fate.act.map(Box::new);
            }
            if fate.act.is_none() || is_restored {
                fate.act = by.copied();
            }
        }
        ledger.booked += self.fates.sum(&added) - self.fates.sum(&removed);
        ledger.balance = balance.into();
        let is_wrong = ledger.initial - ledger.booked != ledger.balance;
        if is_wrong && !ledger.is_wrong {
            ledger.culprit = by.copied();
        }
        ledger.is_wrong = is_wrong;
    }

    /// Reports ledgers whose balance does not match their debits.
    pub(super) fn find_wrong_sums(&mut self, end: Moment, blame: &dyn AssignBlame, findings: &mut Findings) {
        for (position, ledger) in (0..).zip(&self.ledgers) {
            // A debit that was never invoked has no known amount, and is already reported as a phantom.
            let was_invoked = |&id: &DebitId| self.fates.find(id).is_some_and(|fate| fate.invoked > 0);
            if !ledger.is_recorded
                || !ledger.is_wrong
                || !self.lists.to_vec(ledger.debits.id()).iter().all(was_invoked)
            {
                continue;
            }
            self.anomalies.phantom += 1;
            let changed = ledger.changed.unwrap_or(end);
            let resource = (ResourceId(position), ledger.fence.mode);
            findings.add(blame.finding(
                FindingKind::SumMismatch,
                changed,
                resource,
                None,
                (ledger.culprit.as_ref(), None),
            ));
        }
    }
}
