//! Counts summed over seeds, each with an example run.

use fencepost_checker::Analysis;
use fencepost_checker::finding::{Finding, FindingKind};

use crate::definition::expectation::{Count, Property};

/// A count over seeds.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Tally {
    /// The sum over all seeds.
    pub total: u64,
    /// The number of seeds with a nonzero count.
    pub seeds: u64,
    /// The first such seed, with its first matching finding if there is one.
    pub first: Option<Example>,
}

/// A run to replay.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Example {
    /// The seed to replay.
    pub seed: u64,
    /// A 1-based index into [`Analysis::findings`], or `None` for the most severe finding.
    pub finding: Option<usize>,
}

impl Example {
    /// Refers to a run without selecting a finding.
    pub const fn of(seed: u64) -> Example {
        Example { seed, finding: None }
    }

    /// Refers to the first finding that satisfies `predicate`.
    pub(super) fn find(seed: u64, analysis: &Analysis, predicate: impl Fn(&Finding) -> bool) -> Example {
        Example { seed, finding: analysis.findings.iter().position(predicate).map(|position| position + 1) }
    }
}

impl Tally {
    pub(super) fn add(&mut self, count: u64, example: impl FnOnce() -> Example) {
        self.total += count;
        if count > 0 {
            self.seeds += 1;
            self.first.get_or_insert_with(example);
        }
    }
}

impl Count {
    /// Returns the value of this count in one history.
    pub fn of(self, analysis: &Analysis) -> u64 {
        let (counts, times) = (&analysis.counts, &analysis.times);
        match self {
            Count::DoubleHolders => counts.double_holders,
            Count::DoubleHoldersActing => counts.double_holders - counts.double_holders_dormant,
            Count::DoubleGrants => counts.double_grants,
            Count::DuplicateRuns => counts.duplicate_runs,
            Count::StaleAccepted => counts.stale_accepted,
            Count::StaleRejected => counts.stale_rejected,
            Count::Conflicts => counts.conflicts,
            Count::LostDebits => counts.lost_debits,
            Count::DestroyedUpdates => counts.destroyed_updates,
            Count::DestroyedConfirmed => counts.destroyed_confirmed,
            Count::DoubleDebits => counts.double_debits,
            Count::PhantomDebits => counts.phantom_debits,
            Count::TokenFaults => counts.token_faults,
            Count::Unfinished => analysis.waiting_at_end,
            Count::JobsFinished => counts.jobs_finished,
            Count::JobsGivenUp => counts.jobs_given_up,
            Count::JobsUnknown => counts.jobs_unknown,
            Count::JobsUnfinished => counts.jobs_unfinished,
            Count::JobsMissed => counts.jobs_missed,
            Count::AcquireAttempts => counts.acquire_attempts,
            Count::StuckMs => times.stuck_over_ns / 1_000_000,
            Count::BlockedMs => times.blocked_over_ns / 1_000_000,
        }
    }

    /// Returns `true` if the finding contributes to this count.
    pub(crate) fn counts(self, finding: &Finding) -> bool {
        match self {
            Count::DoubleHolders => finding.kind == FindingKind::Overlap,
            Count::DoubleHoldersActing => finding.kind == FindingKind::Overlap && !finding.dormant,
            Count::LostDebits => finding.kind == FindingKind::LostDebit,
            Count::DestroyedUpdates => finding.kind == FindingKind::DestroyedUpdate,
            Count::DoubleDebits => finding.kind == FindingKind::DoubleDebit,
            Count::PhantomDebits => {
                matches!(finding.kind, FindingKind::PhantomDebit | FindingKind::SumMismatch)
            }
            _ => false,
        }
    }

    pub(super) fn is_safety(self) -> bool {
        self.property() == Property::Safety
    }
}
