//! `invoice`: lock → charged already? → slow call → charge → release. All workers go through the same
//! invoices. An overlap *doubles* debits: both holders see the invoice uncharged.

use fencepost_checker::history::{Charge, Debit, Value};

use super::{Harm, Pace, Steps, Words, WorkloadInfo};
use crate::client::journal::Journal;
use crate::client::ledger::Question;

pub(super) const INVOICE: WorkloadInfo = WorkloadInfo {
    name: "invoice",
    summary: "lock, charged already?, slow call, charge, release: an overlap charges twice",
    harm: Harm::DoubleDebits,
    pace: Pace::OneAfterTheOther,
    shares_jobs: true,
    calls_downstream: true,
    suits: |_| true,
    words: Words {
        job: "invoice",
        act: "charge",
        done: "charged",
        task: ["goes through the same invoices", "go through the same invoices"],
        way: "Each asks the {ledger} whether an invoice is charged, calls a slow service, and charges it. If two \
              do that at once, the invoice is charged twice.",
    },
    steps: &Invoice,
};

#[derive(Debug)]
pub(super) struct Invoice;

impl Steps for Invoice {
    fn question(&self, repeats: bool) -> Option<Question> {
        (!repeats).then_some(Question::IsCharged)
    }

    fn is_done(&self, answer: &Value, _: &Journal) -> bool {
        matches!(answer, Value::Charged(charged) if !charged.debits.is_empty())
    }

    fn change(&self, answer: Option<&Value>, debit: Debit) -> Value {
        let base_version = answer.and_then(|answer| match answer {
            Value::Charged(charged) => Some(charged.version),
            _ => None,
        });
        Value::Charge(Charge { base_version, debit })
    }
}
