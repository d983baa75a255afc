//! `leader`: win the election → check, work and charge for one task after another, all under the same grant. Two leaders
//! take the same task, which *doubles* its debit.
//!
//! The control flow is in `harness/worker/leader.rs`.

use super::invoice::Invoice;
use super::{Harm, Pace, Words, WorkloadInfo};

pub(super) const LEADER: WorkloadInfo = WorkloadInfo {
    name: "leader",
    summary: "keep the lock and run all tasks while the others stand by: two leaders charge twice",
    anomaly: Harm::DoubleDebits,
    pace: Pace::Sequential,
    shares_jobs: true,
    calls_downstream: false,
    supports: |_| true,
    words: Words {
        job: "task",
        act: "charge",
        done: "done",
        task: [
            "works through a queue of tasks as its leader",
            "elect a leader to work through a queue of tasks",
        ],
        procedure: "The leader checks in the {ledger} whether the next task is done, works, and charges for it. If two \
              lead at once, a task is charged twice.",
    },
    steps: &Invoice,
};
