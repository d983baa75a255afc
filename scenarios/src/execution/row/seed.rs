//! The result of one run.

use std::collections::BTreeSet;

use fencepost_checker::{Analysis, Digest};
use fencepost_sim::RunEnd;

use crate::execution::obstacle::Obstacle;

/// The summary of one run, without its history.
#[derive(Clone, Debug)]
pub struct SeedResult {
    /// The seed of all randomness in the run.
    pub seed: u64,
    /// The digest of its history.
    pub digest: Digest,
    /// The digest of its engine's events.
    pub engine_digest: u64,
    /// The reason why the run ended.
    pub end: RunEnd,
    /// The checker's analysis of the history.
    pub analysis: Analysis,
    /// The longest tolerated stall of the lock, in nanoseconds.
    pub stuck_allowed_ns: u64,
    /// The number of distinct jobs planned.
    pub planned_jobs: u64,
    /// The possible causes of unfinished jobs.
    pub obstacles: BTreeSet<Obstacle>,
    /// Whether each of the scenario's faults fired before all work was done.
    #[doc(alias = "fired")]
    pub struck: Vec<bool>,
}

impl SeedResult {
    /// Returns `true` if the run hit its time limit with work remaining, so its outcome is unknown. The pending
    /// expiry of an unused lease does not count as work.
    pub fn is_cut_off(&self) -> bool {
        let is_all_done = self.analysis.counts.jobs_unfinished == 0 && self.analysis.waiting_at_end == 0;
        self.end == RunEnd::TimeLimit && !is_all_done
    }

    /// Returns `true` if the run violated liveness: it hit the time limit, the lock stalled, a client gave up or
    /// was still waiting at the end, or jobs remained although no client was dead. Abandoning a job whose write is
    /// indeterminate is correct and does not count.
    pub fn is_stuck(&self) -> bool {
        let counts = &self.analysis.counts;
        let is_dead_client =
            |it: &Obstacle| matches!(it, Obstacle::Dead(name) if name.starts_with("client-"));
        self.is_cut_off()
            || counts.jobs_given_up > counts.jobs_unknown
            || self.analysis.waiting_at_end > 0
            || (counts.jobs_unfinished > 0 && !self.obstacles.iter().any(is_dead_client))
            || self.is_lock_stuck()
    }

    /// Returns `true` if the lock stalled for longer than it takes a lease to expire and a client to notice.
    pub fn is_lock_stuck(&self) -> bool {
        self.analysis.times.longest_stuck_ns > self.stuck_allowed_ns
    }
}
