//! Double debits: invoices that were charged more than once.

use super::fate::Fate;
use super::{AssignBlame, Data};
use crate::evidence::acts::Act;
use crate::evidence::moment::Moment;
use crate::finding::FindingKind;
use crate::finding::findings::Findings;
use crate::history::{FenceMode, ResourceId};

impl Data {
    /// Stores a provisional finding if a write booked a debit whose invoice already has one in the ledger.
    ///
    /// A later write can remove either debit, so only `count_doubled` decides, from the final ledger.
    pub(super) fn find_doubled_by_write(
        &mut self,
        fate: usize,
        act: &Act,
        at: Moment,
        blame: &dyn AssignBlame,
    ) {
        let other = self
            .fates
            .same_invoice(fate)
            .find(|other| other.is_present && other.debit.id != self.fates[fate].debit.id);
        // This write repeats the request that made the debit, not one that merely restored it.
        let Some(earlier) = other.and_then(|other| other.original.as_deref().copied().or(other.act)) else {
            return;
        };
        let resource = self.resource_of(fate);
        let debit = Some(self.fates[fate].debit.id);
        let finding =
            blame.finding(FindingKind::DoubleDebit, at, resource, debit, (Some(&earlier), Some(act)));
        self.fates[fate].doubled = Some(Box::new(finding));
    }

    /// Reports a charge for an invoice that was already charged. Charges are irreversible, so this counts
    /// regardless of the final ledger.
    pub(super) fn find_doubled_by_charge(
        &mut self,
        fate: usize,
        act: &Act,
        at: Moment,
        blame: &dyn AssignBlame,
        findings: &mut Findings,
    ) {
        let earlier =
            self.fates.same_invoice(fate).find(|other| other.is_present).and_then(|other| other.act);
        let Some(earlier) = earlier else { return };
        self.anomalies.doubled += 1;
        let debit = Some(self.fates[fate].debit.id);
        let resource = self.resource_of(fate);
        findings.add(blame.finding(
            FindingKind::DoubleDebit,
            at,
            resource,
            debit,
            (Some(&earlier), Some(act)),
        ));
    }

    /// Reports all but the first of the debits that writes left in the final ledger for one invoice. `last` is the
    /// index of the invoice's newest debit.
    pub(super) fn count_doubled(
        &mut self,
        last: usize,
        end: Moment,
        blame: &dyn AssignBlame,
        findings: &mut Findings,
    ) {
        if self.fates[last].previous.is_none() {
            return;
        }
        let mut booked: Vec<&Fate> = self
            .fates
            .same_invoice(last)
            .filter(|fate| fate.is_present && !fate.is_charge && fate.act.is_some())
            .collect();
        booked.sort_by_key(|fate| fate.act.and_then(|act| act.applied));
        let resource = self.resource_of(last);
        let mut doubled = 0;
        for pair in booked.windows(2) {
            let &[earlier, fate] = pair else { continue };
            doubled += 1;
            let blame_now = || {
                let acts = (earlier.act.as_ref(), fate.act.as_ref());
                blame.finding(FindingKind::DoubleDebit, end, resource, Some(fate.debit.id), acts)
            };
            findings.add(fate.doubled.as_deref().cloned().unwrap_or_else(blame_now));
        }
        self.anomalies.doubled += doubled;
    }

    fn resource_of(&self, fate: usize) -> (ResourceId, FenceMode) {
        let resource = self.fates[fate].resource;
        (resource, self.ledgers[resource.0 as usize].fence.mode)
    }
}
