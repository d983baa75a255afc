//! One run, and whether all was done in it.

use std::collections::BTreeSet;

use fencepost_checker::{Analysis, Digest};
use fencepost_sim::RunEnd;

use crate::execution::obstacle::Obstacle;

/// What is kept of one run.
#[derive(Clone, Debug)]
pub struct SeedResult {
    /// All randomness of the run comes from it.
    pub seed: u64,
    /// The digest of its history.
    pub digest: Digest,
    /// The digest of its engine's events.
    pub engine_digest: u64,
    /// Why it ended: nothing was left to do, or its time was over.
    pub end: RunEnd,
    /// What the checker found in its history.
    pub analysis: Analysis,
    /// The longest time that the lock may be stuck.
    pub stuck_allowed_ns: u64,
    /// How many different jobs there were to do.
    pub planned_jobs: u64,
    /// What stood in the way of them, if they were not all finished.
    pub obstacles: BTreeSet<Obstacle>,
    /// Of each of the scenario's faults, whether it struck.
    pub struck: Vec<bool>,
}

impl SeedResult {
    /// Whether the run met its time limit while there was something left to do: nobody knows what would have
    /// come of it. A lease that nobody needs any more may run out later.
    pub fn is_cut_off(&self) -> bool {
        let is_all_done = self.analysis.counts.jobs_unfinished == 0 && self.analysis.waiting_at_end == 0;
        self.end == RunEnd::TimeLimit && !is_all_done
    }

    /// Whether not all work was finished: the lock was stuck for too long, somebody tried no more or still waited
    /// when the run ended, or jobs were left that a living client had to do. Who gave up because nobody could
    /// know whether the job was done did the right thing, and what the dead had to do is not the lock's
    /// matter.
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

    /// Whether the lock was stuck for longer than a lease and its detection take.
    pub fn is_lock_stuck(&self) -> bool {
        self.analysis.times.longest_stuck_ns > self.stuck_allowed_ns
    }
}
