//! Queries on the data view that are used to build a chronicle.

use rustc_hash::FxHashMap;

use super::Data;
use crate::chronicle::{Account, DebitEnd, DebitFate};
use crate::evidence::moment::Moment;
use crate::history::debit_lists::ListId;
use crate::history::{DebitId, JobId, ResourceId};

impl Data {
    /// Returns a snapshot of a ledger, or `None` if the resource is undeclared.
    pub(crate) fn account(&self, resource: ResourceId) -> Option<Account> {
        let ledger = self.ledgers.get(resource.0 as usize)?;
        Some(Account {
            start: ledger.initial,
            balance: ledger.balance,
            debits: self.lists.to_vec(ledger.debits.id()),
            is_recorded: ledger.is_recorded,
        })
    }

    /// Returns a ledger's current debits, in ledger order.
    pub(crate) fn debits_in(&self, resource: ResourceId) -> ListId {
        self.ledgers.get(resource.0 as usize).map(|ledger| ledger.debits.id()).unwrap_or_default()
    }

    /// Returns a ledger's current balance, or 0 if the resource is undeclared.
    pub(crate) fn balance_of(&self, resource: ResourceId) -> i128 {
        self.ledgers.get(resource.0 as usize).map_or(0, |ledger| ledger.balance)
    }

    /// Returns every debit seen for `invoice`.
    pub(crate) fn debits_for(&self, resource: ResourceId, invoice: JobId) -> impl Iterator<Item = DebitId> {
        self.fates.of_invoice(resource, invoice).map(|fate| fate.debit.id)
    }

    /// Returns the outcome of each debit, assuming that the history ends now.
    pub(crate) fn debits(&self, gone: &FxHashMap<DebitId, Moment>) -> impl Iterator<Item = DebitFate> {
        let is_recorded = |resource: ResourceId| {
            self.ledgers.get(resource.0 as usize).is_some_and(|ledger| ledger.is_recorded)
        };
        self.fates.iter().map(move |fate| DebitFate {
            debit: fate.debit,
            resource: fate.resource,
            worker: fate.invoked_by.or(fate.act.map(|act| act.worker)),
            is_confirmed: fate.is_confirmed,
            was_read: fate.was_read,
            gone: gone.get(&fate.debit.id).copied(),
            end: if is_recorded(fate.resource) { fate.end() } else { DebitEnd::Unknown },
        })
    }
}
