//! `batch`: take an account from a shared list → lock it → check whether it is invoiced → prepare the invoice
//! → insert it → release. Each account has its own efficiency lock: an overlap *duplicates* the work, and a
//! unique key can discard the second invoice.
//!
//! The control flow is in `harness/worker/batch.rs`.

use super::invoice::Invoice;
use super::{Harm, Pace, Words, WorkloadInfo};

pub(super) const BATCH: WorkloadInfo = WorkloadInfo {
    name: "batch",
    summary: "lock the next account in a list, work, charge, release: an overlap duplicates work",
    anomaly: Harm::DoubleDebits,
    pace: Pace::Batch,
    shares_jobs: true,
    calls_downstream: false,
    // Tokens of different locks are not comparable, and every account changes the ledger's version.
    supports: |fence| !fence.versions && !fence.has_bar(),
    words: Words {
        job: "account",
        act: "charge",
        done: "invoiced",
        task: ["works through a list of accounts", "work through one list of accounts"],
        procedure: "Each takes the next account, checks in the {ledger} whether it is invoiced, prepares the \
              invoice, and charges it. If two take the same account, the work is done twice.",
    },
    steps: &Invoice,
};
