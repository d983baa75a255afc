//! `invoice`: lock → check whether charged → slow call → charge → release. All workers process the same
//! invoices. An overlap *doubles* debits, because both holders see the invoice as uncharged.

use fencepost_checker::history::{Charge, Debit, Value};

use super::{Harm, Pace, Steps, Words, WorkloadInfo};
use crate::client::journal::Journal;
use crate::client::ledger::LedgerQuery;

pub(super) const INVOICE: WorkloadInfo = WorkloadInfo {
    name: "invoice",
    summary: "lock, check if charged, slow call, charge, release: an overlap charges twice",
    anomaly: Harm::DoubleDebits,
    pace: Pace::Sequential,
    shares_jobs: true,
    calls_downstream: true,
    supports: |_| true,
    words: Words {
        job: "invoice",
        act: "charge",
        done: "charged",
        task: ["processes a list of invoices", "process the same invoices"],
        procedure: "Each checks in the {ledger} whether an invoice is charged, calls a slow service, and charges \
              it. If two do that at once, the invoice is charged twice.",
    },
    steps: &Invoice,
};

#[derive(Debug)]
pub(super) struct Invoice;

impl Steps for Invoice {
    fn query(&self, is_redo: bool) -> Option<LedgerQuery> {
        (!is_redo).then_some(LedgerQuery::IsCharged)
    }

    fn is_done(&self, response: &Value, _: &Journal) -> bool {
        matches!(response, Value::Charged(charged) if !charged.debits.is_empty())
    }

    fn change(&self, response: Option<&Value>, debit: Debit) -> Value {
        let base_version = response.and_then(|response| match response {
            Value::Charged(charged) => Some(charged.version),
            _ => None,
        });
        Value::Charge(Charge { base_version, debit })
    }
}
