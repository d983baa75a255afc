//! Orders reviewed designs, when a review compares several.
//!
//! Designs are compared by each [`Advantage`] in turn, and the first difference decides. One that passes as
//! given therefore beats one that needs a fence, even if its outage is longer.

use fencepost_reports::exit::Exit;

use super::Evidence;
use super::outcome::{FaultTest, Outcome};

/// The reason why one design ranks above another. Earlier reasons outweigh later ones.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Advantage {
    /// The other design fails without any fault.
    WorksWithoutFaults,
    /// No variant of the other design passed.
    Passes,
    /// The other design needs a change.
    NeedsNoChange,
    /// The other design corrupts the data as it was given.
    KeepsData,
    /// The other design needs more changes.
    FewerChanges,
    /// The other design never recovers from a dead holder.
    Recovers,
    /// More faults could be tested.
    MoreTested,
    /// More faults lead to no overlap, by design.
    MoreWithstood,
    /// The outage after a holder dies is shorter.
    ShorterOutage,
}

/// The score of a design by one criterion. A lower penalty is better.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Score {
    penalty: u64,
    criterion: Advantage,
}

/// The position of a design: a score for each [`Advantage`], in their order. A lower rank is better.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Rank([Score; 9]);

impl Rank {
    /// Ranks a design by its results as `given`, and by its `best` results, which took that many `changes`.
    pub fn new(given: Evidence<'_>, best: Evidence<'_>, changes: usize) -> Rank {
        use Advantage::*;
        let score = |criterion, penalty| Score { penalty, criterion };
        let count_tests = |is_match: fn(&FaultTest) -> bool| {
            best.faults.iter().filter(|test| is_match(test)).count() as u64
        };
        let is_untested =
            |test: &FaultTest| matches!(test.outcome, Outcome::Inapplicable(_)) || test.lacks_replica();
        // Rounding to the nearest second makes outages equal that differ only by a round trip.
        let outage_seconds = best.outage.map_or(u64::MAX, |outage| (outage.ns + 500_000_000) / 1_000_000_000);
        Rank([
            score(WorksWithoutFaults, given.is_broken_at_rest().into()),
            score(Passes, (best.exit() != Exit::AsExpected).into()),
            score(NeedsNoChange, (changes > 0).into()),
            score(KeepsData, given.corrupts_data().into()),
            score(FewerChanges, changes as u64),
            score(Recovers, best.outage.is_some_and(|outage| outage.is_open).into()),
            score(MoreTested, count_tests(is_untested)),
            score(MoreWithstood, count_tests(|test| test.outcome != Outcome::Held)),
            score(ShorterOutage, outage_seconds),
        ])
    }

    /// Returns the reason for ranking above `other`, or `None` if this rank is not better.
    pub fn advantage(self, other: Rank) -> Option<Advantage> {
        let (deciding, _) = self.0.into_iter().zip(other.0).find(|(ours, theirs)| ours != theirs)?;
        (self < other).then_some(deciding.criterion)
    }
}
