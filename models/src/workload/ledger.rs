//! `ledger`: lock → read → work → write the new record → release. An overlap *loses* debits: the record is
//! replaced whole, so a write from an older read destroys what came between.

use fencepost_checker::history::{Debit, Value, Write};

use super::{Harm, Pace, Steps, Words, WorkloadInfo};
use crate::client::journal::Journal;
use crate::client::ledger::Question;

pub(super) const LEDGER: WorkloadInfo = WorkloadInfo {
    name: "ledger",
    summary: "lock, read, work, write the new record, release: an overlap loses debits",
    harm: Harm::LostDebits,
    pace: Pace::OneAfterTheOther,
    shares_jobs: false,
    calls_downstream: false,
    // A key names an invoice that is charged: here a record is written.
    suits: |fence| !fence.keys,
    words: Words {
        job: "job",
        act: "write",
        done: "done",
        task: ["books debits in one {ledger}", "book debits in one {ledger}"],
        way: "Each reads the record, works, and writes the whole record anew with its debit added. If two do \
              that at once, the second one writes over what the first one wrote.",
    },
    steps: &Ledger,
};

#[derive(Debug)]
struct Ledger;

impl Steps for Ledger {
    fn question(&self, _: bool) -> Option<Question> {
        Some(Question::Record)
    }

    fn is_done(&self, answer: &Value, journal: &Journal) -> bool {
        matches!(answer, Value::Record(record) if journal.is_done(&record.debits))
    }

    fn change(&self, answer: Option<&Value>, debit: Debit) -> Value {
        let Some(Value::Record(record)) = answer else { unreachable!("each job reads the record") };
        let mut debits = record.debits.clone();
        debits.push(debit.id);
        let balance = record.balance - debit.amount;
        Value::Write(Write { base_version: Some(record.version), debit, balance, debits })
    }
}
