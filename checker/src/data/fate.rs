//! Tracks each debit from its invocation to the final ledger.

use std::ops::{Index, IndexMut};

use rustc_hash::FxHashMap;

use crate::chronicle::DebitEnd;
use crate::evidence::acts::Act;
use crate::evidence::moment::Moment;
use crate::finding::Finding;
use crate::history::{Debit, DebitId, JobId, ResourceId, WorkerId};

/// The tracked state of one debit.
#[derive(Debug)]
pub(super) struct Fate {
    pub(super) debit: Debit,
    pub(super) resource: ResourceId,
    /// The index of the previous debit for the same invoice, if any.
    pub(super) previous: Option<usize>,
    /// The last worker to request the debit.
    pub(super) invoked_by: Option<WorkerId>,
    /// The number of invocations that carry the debit.
    pub(super) invoked: u32,
    /// The number of those that definitely failed.
    pub(super) failed: u32,
    /// The moment at which an acknowledgement or read first proved that the debit was applied.
    pub(super) certain: Option<Moment>,
    /// Whether the worker received an acknowledgement.
    pub(super) is_confirmed: bool,
    pub(super) was_read: bool,
    /// Whether the debit is in the ledger now.
    pub(super) is_present: bool,
    /// Whether a charge booked the debit, as opposed to a write.
    pub(super) is_charge: bool,
    /// The request that last added the debit to the ledger.
    pub(super) act: Option<Act>,
    /// The request that first added the debit, if another one has restored it since.
    pub(super) original: Option<Box<Act>>,
    /// The provisional finding for the debit's latest removal from the ledger.
    pub(super) removal: Option<Box<Finding>>,
    /// The version that the write in `removal` created, if that is known.
    pub(super) removed_in: Option<u64>,
    /// The provisional finding for adding the debit when its invoice was already charged.
    pub(super) doubled: Option<Box<Finding>>,
}

impl Fate {
    /// Returns `true` if the debit is in the ledger and was added before `then`.
    pub(super) fn was_there(&self, then: Moment) -> bool {
        let since = self.act.and_then(|act| act.applied);
        self.is_present && since.is_none_or(|since| since < then)
    }

    /// Returns the debit's final state, assuming that the history ends now.
    pub(super) fn end(&self) -> DebitEnd {
        let may_have_succeeded = self.failed < self.invoked;
        match (self.is_present, may_have_succeeded) {
            (true, true) => DebitEnd::Booked,
            (true, false) => DebitEnd::Phantom,
            (false, true) if self.certain.is_some() => DebitEnd::Lost,
            (false, true) => DebitEnd::Unknown,
            (false, false) => DebitEnd::Refused,
        }
    }
}

/// The state of all debits, in order of first appearance. A `fate: usize` is an index in that order.
#[derive(Debug, Default)]
pub(super) struct Fates {
    #[allow(clippy::vec_box, reason = "growing a long vector of large items briefly triples its memory")]
    all: Vec<Box<Fate>>,
    by_id: FxHashMap<DebitId, usize>,
    last_of_invoice: FxHashMap<(ResourceId, JobId), usize>,
}

impl Fates {
    /// Returns the index of `debit`, starting to track it if it is new.
    pub(super) fn track(&mut self, debit: Debit, resource: ResourceId) -> usize {
        if let Some(&fate) = self.by_id.get(&debit.id) {
            return fate;
        }
        let fate = self.all.len();
        let previous = self.last_of_invoice.insert((resource, debit.invoice), fate);
        self.by_id.insert(debit.id, fate);
        self.all.push(Box::new(Fate {
            debit,
            resource,
            previous,
            invoked_by: None,
            invoked: 0,
            failed: 0,
            certain: None,
            is_confirmed: false,
            was_read: false,
            is_present: false,
            is_charge: false,
            act: None,
            original: None,
            removal: None,
            removed_in: None,
            doubled: None,
        }));
        fate
    }

    pub(super) fn len(&self) -> usize {
        self.all.len()
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = &Fate> {
        self.all.iter().map(Box::as_ref)
    }

    pub(super) fn find(&self, debit: DebitId) -> Option<&Fate> {
        self.by_id.get(&debit).map(|&fate| &self[fate])
    }

    pub(super) fn find_mut(&mut self, debit: DebitId) -> Option<&mut Fate> {
        self.by_id.get(&debit).map(|&fate| &mut *self.all[fate])
    }

    /// Returns `true` if the debit is the most recently seen for its invoice.
    pub(super) fn is_last_of_invoice(&self, fate: usize) -> bool {
        let Fate { resource, debit, .. } = &self[fate];
        self.last_of_invoice.get(&(*resource, debit.invoice)) == Some(&fate)
    }

    /// Returns this debit and all others for the same invoice, newest first.
    pub(super) fn same_invoice(&self, fate: usize) -> impl Iterator<Item = &Fate> {
        let Fate { resource, debit, .. } = &self[fate];
        self.of_invoice(*resource, debit.invoice)
    }

    /// Returns all debits for `invoice`, newest first.
    pub(super) fn of_invoice(&self, resource: ResourceId, invoice: JobId) -> impl Iterator<Item = &Fate> {
        let last = self.last_of_invoice.get(&(resource, invoice)).copied();
        std::iter::successors(last, |&fate| self.all[fate].previous).map(|fate| &self[fate])
    }

    /// Sums the amounts of `debits`. Unknown debits count as zero.
    pub(super) fn sum(&self, debits: &[DebitId]) -> i128 {
        debits.iter().map(|&id| self.find(id).map_or(0, |fate| i128::from(fate.debit.amount))).sum()
    }
}

impl Index<usize> for Fates {
    type Output = Fate;

    fn index(&self, fate: usize) -> &Fate {
        &self.all[fate]
    }
}

impl IndexMut<usize> for Fates {
    fn index_mut(&mut self, fate: usize) -> &mut Fate {
        &mut self.all[fate]
    }
}
