//! What workers do under the lock, and what an overlap costs them: one file a workload.
//!
//! A workload says what it reads and what it writes; the way of a job, which is the same for all, is the
//! worker's (`worker.rs`).

mod batch;
mod invoice;
mod ledger;
mod tick;

use std::fmt::Debug;

use fencepost_checker::history::{Debit, FenceMode, FencePromise, Value};

use crate::base::aims::Aims;
use crate::client::journal::Journal;
use crate::client::ledger::Question;
use crate::resources::downstream;
use crate::resources::fence::FENCES;

/// All workloads, in the order in which tables show them.
pub const WORKLOADS: &[WorkloadInfo] = &[ledger::LEDGER, invoice::INVOICE, tick::TICK, batch::BATCH];

/// A workload as users name it.
#[derive(Clone, Copy, Debug)]
pub struct WorkloadInfo {
    /// What users call it.
    pub name: &'static str,
    /// What it does, in one line.
    pub summary: &'static str,
    /// What an overlap costs.
    pub harm: Harm,
    /// When a worker turns to a job.
    pub pace: Pace,
    /// Whether all workers go through the same jobs, and not each through its own.
    pub shares_jobs: bool,
    /// Whether the work of a job is a call to the slow service, and not the worker's own.
    pub calls_downstream: bool,
    /// Whether a fence that promises this makes sense for it.
    pub(crate) suits: fn(FencePromise) -> bool,
    /// How stories speak of it.
    pub words: Words,
    /// Its part of a job.
    pub(crate) steps: &'static dyn Steps,
}

/// How stories speak of a workload. `{ledger}` stands for the name of the resource.
#[derive(Clone, Copy, Debug)]
pub struct Words {
    /// One of its jobs, a noun that takes an `s`: `invoice`.
    pub job: &'static str,
    /// The request that ends a job, and, with an `s`, what its worker does then: `charge`.
    pub act: &'static str,
    /// What has been done to a job in the end: `charged`.
    pub done: &'static str,
    /// What one worker is there for, and what several are.
    pub task: [&'static str; 2],
    /// How each of them does it, and what comes of two that do it at once.
    pub way: &'static str,
}

/// What two holders at once do to the data.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Harm {
    /// Debits vanish.
    LostDebits,
    /// Something is charged twice.
    DoubleDebits,
}

/// When a worker turns to a job, and what it does if somebody else has the lock.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Pace {
    /// When it is done with the last one. It waits for the lock, and tries again what did not work.
    OneAfterTheOther,
    /// When its own wall clock says so. It asks for the lock once, and lets the job be if it does not get it.
    AtEachTick,
    /// When it is done with the last one: it takes the next of a list that all share, each with a lock of its own. It
    /// asks for the lock once, and takes another job if it does not get it.
    FromAList,
}

/// A workload's part of a job.
pub(crate) trait Steps: Debug + Sync {
    /// What the worker reads before it works. One that `repeats` a job of unknown outcome does not look what
    /// became of it.
    fn question(&self, repeats: bool) -> Option<Question>;

    /// Whether the job is done already, as far as the answer and the worker's journal tell.
    fn is_done(&self, answer: &Value, journal: &Journal) -> bool;

    /// What the worker writes in the end.
    fn change(&self, answer: Option<&Value>, debit: Debit) -> Value;
}

impl WorkloadInfo {
    /// How many locks guard so many jobs.
    pub(crate) fn locks(&self, jobs: u32) -> u32 {
        if self.pace == Pace::FromAList { jobs } else { 1 }
    }

    /// The fence modes that its resource can have, in the order in which tables show them.
    pub fn fences(&self) -> impl Iterator<Item = FenceMode> {
        let suits = self.suits;
        FENCES.iter().map(|fence| fence.mode).filter(move |mode| suits(mode.promise()))
    }

    /// Whether its resource can have a fence.
    pub fn can_have(&self, fence: FenceMode) -> bool {
        (self.suits)(fence.promise())
    }

    /// What a fault can aim at in the services that it calls, besides the ledger.
    pub fn aims(&self) -> &'static Aims {
        if self.calls_downstream { &downstream::AIMS } else { &Aims::NOTHING }
    }
}

impl PartialEq for WorkloadInfo {
    fn eq(&self, other: &Self) -> bool {
        self.name == other.name
    }
}

impl Eq for WorkloadInfo {}
