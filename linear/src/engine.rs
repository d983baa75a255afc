//! The linearizability search, for any [`Model`].
//!
//! The algorithm is the just-in-time linearization of Lowe, "Testing for linearizability" (2017). See also
//! Wing and Gong, "Testing and Verifying Concurrent Objects" (1993), and Horn and Kroening, "Faster
//! Linearizability Checking via P-Compositionality" (2015).
//!
//! The search scans the history once and tracks every reachable *configuration*: a model state plus the set
//! of pending operations that are already linearized. It linearizes an operation as late as possible: at its
//! completion, or just before another operation that depends on it. Five techniques limit the work:
//!
//! - **Eager reads.** A read-only operation is linearized as soon as it is legal. It leaves the state
//!   unchanged, so this rules nothing out.
//! - **Dominance.** An *indeterminate* operation, one whose outcome is unknown, may never take effect, so it
//!   is linearized only where it changes the state. Of two otherwise equal configurations, one that has
//!   consumed a subset of the other's indeterminate operations dominates it (`frontier.rs`).
//! - **Symmetry.** Equal indeterminate operations are interchangeable. Thirty such releases need a count up
//!   to thirty rather than every subset.
//! - **Depth-first fallback**, if the frontier still grows too large (`dfs.rs`).
//! - **Partitioning.** Independent partitions are checked separately and in parallel (`problem.rs`).

mod dfs;
mod erased;
mod frontier;
mod problem;
mod search;
mod table;

use std::sync::atomic::AtomicU64;
use std::time::{Duration, Instant};

use rayon::prelude::*;

use crate::model::Model;
use crate::operation::Operation;
use erased::{Adapter, ErasedModel};
pub use problem::NotUnderstood;
use search::Paths;

/// Histories of up to this many operations usually take less time to check than to hand to the thread pool.
const SHORT_HISTORY: usize = 128;

/// Resource limits for a search, which checks them every few thousand steps.
#[derive(Clone, Copy, Debug)]
pub struct Budget {
    /// Wall-clock time limit.
    pub time: Duration,
    /// Approximate memory limit per partition, in bytes.
    pub memory: usize,
}

impl Default for Budget {
    fn default() -> Self {
        Budget { time: Duration::from_secs(60), memory: 1 << 30 }
    }
}

/// Stop conditions shared by the searches of all partitions.
#[derive(Debug)]
struct Limits {
    deadline: Instant,
    memory: usize,
    /// Event index of the earliest violation found so far. No partition needs to search past it.
    first_violation: AtomicU64,
}

impl Limits {
    fn new(budget: Budget) -> Self {
        Limits {
            deadline: Instant::now() + budget.time,
            memory: budget.memory,
            first_violation: AtomicU64::new(u64::MAX),
        }
    }
}

/// The result of a linearizability check.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum CheckResult {
    /// The history is linearizable.
    Linearizable,
    /// The history is not linearizable.
    Illegal(Stuck),
    /// The search exhausted its [`Budget`] before reaching a verdict.
    Unknown(Reached),
}

/// The point past which no linearization can be extended.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Stuck {
    /// Index of the completed operation that cannot be linearized.
    pub operation: usize,
    /// Descriptions of up to ten states that the object can be in at that point.
    pub states: Vec<String>,
    /// A partial linearization up to that point, as operation indices. Only `explain` fills it in.
    pub order: Vec<usize>,
}

/// The progress of a search that exhausted its budget.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Reached {
    /// Index of the operation that the search was trying to linearize.
    pub operation: usize,
    /// Number of configurations stored at that point.
    pub configurations: usize,
    /// The limit that was exceeded.
    pub why: ExhaustedLimit,
}

/// An exhausted limit of a [`Budget`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ExhaustedLimit {
    /// The time limit.
    Time,
    /// The memory limit.
    Memory,
}

/// Checks whether `operations` are linearizable with respect to `model`.
///
/// # Errors
/// Returns [`NotUnderstood`] if the model does not support an operation.
pub fn check<M: Model>(
    model: &M,
    operations: &[Operation],
    budget: Budget,
) -> Result<CheckResult, NotUnderstood> {
    check_erased(&mut Adapter::new(model, operations.len()), operations, budget)
}

fn check_erased(
    model: &mut dyn ErasedModel,
    operations: &[Operation],
    budget: Budget,
) -> Result<CheckResult, NotUnderstood> {
    let limits = Limits::new(budget);
    let partitions = problem::partition(model, operations)?;
    let run = |partition: &[usize], limits: &Limits| {
        search::run(model, operations, partition, limits, Paths::disabled())
    };
    if let [partition] = &partitions[..] {
        return Ok(run(partition, &limits));
    }
    if operations.len() <= SHORT_HISTORY {
        // A hard partition must not starve the others, so this attempt gives up at its first deadline check.
        let limits = Limits::new(Budget { time: Duration::ZERO, ..budget });
        let answers: Vec<CheckResult> = partitions.iter().map(|partition| run(partition, &limits)).collect();
        if !answers.iter().any(|answer| matches!(answer, CheckResult::Unknown(_))) {
            return Ok(combine(answers, operations));
        }
    }
    Ok(combine(partitions.par_iter().map(|partition| run(partition, &limits)).collect(), operations))
}

/// Combines the results of all partitions. The earliest violation in the history wins, whichever was found first.
fn combine(answers: Vec<CheckResult>, operations: &[Operation]) -> CheckResult {
    let rank = |answer: &CheckResult| match answer {
        CheckResult::Illegal(stuck) => {
            (0, operations[stuck.operation].outcome.as_ref().map(|outcome| outcome.at))
        }
        CheckResult::Unknown(_) => (1, None),
        CheckResult::Linearizable => (2, None),
    };
    answers.into_iter().min_by_key(rank).unwrap_or(CheckResult::Linearizable)
}

/// Checks a history like [`check`], and records the longest partial linearization in [`Stuck::order`].
///
/// Intended for short histories that are known not to be linearizable.
///
/// # Errors
/// Returns [`NotUnderstood`] if the model does not support an operation.
pub(crate) fn explain<M: Model>(
    model: &M,
    operations: &[Operation],
    budget: Budget,
) -> Result<CheckResult, NotUnderstood> {
    explain_erased(&mut Adapter::new(model, operations.len()), operations, budget)
}

fn explain_erased(
    model: &mut dyn ErasedModel,
    operations: &[Operation],
    budget: Budget,
) -> Result<CheckResult, NotUnderstood> {
    let limits = Limits::new(budget);
    let partitions = problem::partition(model, operations)?;
    let mut answers = partitions
        .iter()
        .map(|partition| search::run(model, operations, partition, &limits, Paths::enabled()));
    Ok(answers.find(|answer| *answer != CheckResult::Linearizable).unwrap_or(CheckResult::Linearizable))
}
