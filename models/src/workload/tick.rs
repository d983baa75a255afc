//! `tick`: try the lock once per tick of the local clock → run the task → charge → release. A tick is a
//! shared job, identified by its scheduled time. Nodes do not check whether it has run, so a late node that
//! finds the lock free runs it *again* without violating mutual exclusion.
//!
//! The control flow is in `harness/worker/schedule.rs`.

use fencepost_checker::history::{Charge, Debit, Value};

use super::{Harm, Pace, Steps, Words, WorkloadInfo};
use crate::client::journal::Journal;
use crate::client::ledger::LedgerQuery;

pub(super) const TICK: WorkloadInfo = WorkloadInfo {
    name: "tick",
    summary: "try the lock once per tick, run the task, charge, release: a duplicate run charges twice",
    anomaly: Harm::DoubleDebits,
    pace: Pace::Scheduled,
    shares_jobs: true,
    calls_downstream: false,
    // The excluded fences depend on a preceding read, and this task does not read.
    supports: |fence| !fence.versions && !fence.compares_tokens(true),
    words: Words {
        job: "tick",
        act: "charge",
        done: "run",
        task: ["runs a task at each tick of its clock", "run one task at each tick of their clocks"],
        procedure: "Each tries the lock once. The winner runs the task and charges for it, and the others skip \
              that tick. If two run the same tick, it is charged twice.",
    },
    steps: &Tick,
};

#[derive(Debug)]
struct Tick;

impl Steps for Tick {
    fn query(&self, _: bool) -> Option<LedgerQuery> {
        None
    }

    fn is_done(&self, _: &Value, _: &Journal) -> bool {
        false
    }

    fn change(&self, _: Option<&Value>, debit: Debit) -> Value {
        Value::Charge(Charge { base_version: None, debit })
    }
}
