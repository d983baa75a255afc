//! The owner and belief views of one lock, and the differences between them.
//!
//! Overlaps, stalled waits, token order and the status of the service's guarantees are derived from these two
//! views.

pub(crate) mod availability;
pub(crate) mod belief;
pub(crate) mod guarantees;
pub(crate) mod overhead;
pub(crate) mod overlap;
pub(crate) mod owner;
mod tokens;
mod waiting;

use crate::analysis::{Contract, Line};
use crate::evidence::grants::{Grant, Grants, Slot};
use crate::evidence::meter::IntervalStats;
use crate::history::{Lock, LockId};
use belief::Believers;
use overlap::Overlaps;
use owner::Owners;
use tokens::Tokens;
use waiting::Waiting;

/// The tracked state of one lock.
#[derive(Debug)]
pub(crate) struct Views {
    pub(crate) owners: Owners,
    pub(crate) believers: Believers,
    pub(crate) overlaps: Overlaps,
    pub(crate) waiting: Waiting,
    pub(crate) tokens: Tokens,
    pub(crate) stale_belief: IntervalStats,
    pub(crate) ghost_owner: IntervalStats,
}

impl Views {
    pub(crate) fn new(lock: LockId, tolerance_ns: u64) -> Self {
        let mut views = Views {
            owners: Owners::default(),
            believers: Believers::default(),
            overlaps: Overlaps::new(lock),
            waiting: Waiting::default(),
            tokens: Tokens::default(),
            stale_belief: IntervalStats::default(),
            ghost_owner: IntervalStats::default(),
        };
        views.raise_tolerance(tolerance_ns);
        views
    }

    /// Raises the tolerance after a longer round trip, discarding the intervals that no longer exceed it.
    pub(crate) fn raise_tolerance(&mut self, tolerance_ns: u64) {
        let Views { stale_belief, ghost_owner, waiting, .. } = self;
        for sum in [stale_belief, ghost_owner, &mut waiting.stuck, &mut waiting.blocked] {
            sum.raise_floor(tolerance_ns);
        }
    }

    /// Compares the views of a grant after one of them changed.
    pub(crate) fn compare(&mut self, grants: &mut Grants, slot: Slot, now_ns: u64) {
        let grant = &mut grants[slot];
        let (believes, owns) = (grant.is_believed(), grant.owns());
        grant.stale_belief.set(believes && !owns, now_ns, &mut self.stale_belief);
        grant.ghost_owner.set(owns && !believes, now_ns, &mut self.ghost_owner);
    }

    /// Finalises the measurements of a grant whose views can no longer change.
    pub(crate) fn close(&mut self, grant: &mut Grant, now_ns: u64) {
        // Guarantee 1c: catch acknowledgements without a grant that were undetectable when they arrived.
        self.owners.violations.truth_broken |= grant.was_concluded_too_early();
        grant.stale_belief.finish(now_ns, &mut self.stale_belief);
        grant.ghost_owner.finish(now_ns, &mut self.ghost_owner);
        self.tokens.forget(grant.hold);
    }

    /// Returns `true` if the lock has a service that recorded at least one event.
    pub(crate) fn has_owner_view(&self, lock: &Lock) -> bool {
        lock.service && self.owners.is_recorded
    }

    /// Returns the status of the guarantees that concern this lock.
    pub(crate) fn contract(&self, lock: &Lock) -> Contract {
        let violations = self.owners.violations;
        let is_recorded = self.owners.is_recorded;
        let line = |is_broken| guarantees::service_line(lock, is_recorded, is_broken);
        Contract {
            exclusion: line(violations.exclusion_broken),
            tenure: line(violations.tenure_broken),
            truth: line(violations.truth_broken),
            delay: guarantees::delay_line(lock, is_recorded, violations.delay_broken),
            tokens: guarantees::token_line(lock, self.tokens.returned, self.tokens.is_broken),
            resource: Line::NotApplicable,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::evidence::meter::Meter;

    #[test]
    fn short_intervals_count_only_towards_the_total() {
        let mut views = Views::new(LockId(0), 5);
        let sums = |views: &mut Views| {
            let Views { stale_belief, ghost_owner, waiting, .. } = views;
            [stale_belief, ghost_owner, &mut waiting.stuck, &mut waiting.blocked].map(|sum| {
                let mut meter = Meter::default();
                for (holds, now_ns) in
                    [(true, 0), (false, 5), (true, 10), (false, 16), (true, 20), (false, 27)]
                {
                    meter.set(holds, now_ns, sum);
                }
                meter.finish(30, sum);
                (sum.total_ns, sum.over_ns(0))
            })
        };
        assert_eq!(sums(&mut views), [(18, 13); 4]);
        views.raise_tolerance(6);
        assert_eq!(sums(&mut views), [(36, 14); 4]);
    }
}
