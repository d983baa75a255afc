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
    /// The number of distinct jobs planned.
    pub planned_jobs: u64,
    /// The possible causes of unfinished jobs.
    pub(crate) obstacles: BTreeSet<Obstacle>,
    /// Whether each of the scenario's faults fired before all work was done.
    pub fired: Vec<bool>,
}

impl SeedResult {
    /// Returns `true` if the run hit its time limit with work remaining, so its outcome is unknown. The pending
    /// expiry of an unused lease does not count as work, but a write that a temporary fault still holds back does.
    pub fn is_cut_off(&self) -> bool {
        let is_all_done = self.analysis.counts.jobs_unfinished == 0 && self.analysis.waiting_at_end == 0;
        self.end == RunEnd::TimeLimit && (!is_all_done || self.obstacles.iter().any(Obstacle::is_limit))
    }
}
