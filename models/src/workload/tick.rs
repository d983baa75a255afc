//! `tick`: at each tick of its own clock every node tries the lock once → the task → charge → give it back. A tick
//! is a job that all nodes have; its name is the instant for which it is scheduled. Nobody looks whether it was run:
//! a node that comes late to a free lock runs it *again*, though no two ever held the lock at once.
//!
//! How a node goes about it is in `worker/schedule.rs`.

use fencepost_checker::history::{Charge, Debit, Value};

use super::{Harm, Pace, Steps, Words, WorkloadInfo};
use crate::client::journal::Journal;
use crate::client::ledger::Question;

pub(super) const TICK: WorkloadInfo = WorkloadInfo {
    name: "tick",
    summary: "at each tick all try the lock once, one runs the task and charges: a second run charges twice",
    harm: Harm::DoubleDebits,
    pace: Pace::AtEachTick,
    shares_jobs: true,
    calls_downstream: false,
    // The others go by what was read before, and this task reads nothing.
    suits: |fence| !fence.versions && !fence.compares_tokens(true),
    words: Words {
        job: "tick",
        act: "charge",
        done: "run",
        task: ["runs a task at each tick of its clock", "run one task at each tick of their clocks"],
        way: "Each asks for the lock once; whoever gets it runs the task and charges for it, and the others let that \
              tick be. If two run it for one tick, it is charged twice.",
    },
    steps: &Tick,
};

#[derive(Debug)]
struct Tick;

impl Steps for Tick {
    fn question(&self, _: bool) -> Option<Question> {
        None
    }

    fn is_done(&self, _: &Value, _: &Journal) -> bool {
        false
    }

    fn change(&self, _: Option<&Value>, debit: Debit) -> Value {
        Value::Charge(Charge { base_version: None, debit })
    }
}
