//! Orders reviewed designs, as an experienced reviewer would.

use super::Evidence;
use super::outcome::{FaultTest, Outcome};
use crate::execution::exit::Exit;

/// The reason why one design ranks above another. Earlier reasons outweigh later ones.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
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

/// The position of a design: a score for each reason, in their order. A lower rank is better.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Rank([(u64, Advantage); 9]);

impl Rank {
    /// Ranks a design, given its results with the `changes` that fix it.
    pub fn new(given: Evidence<'_>, best: Evidence<'_>, changes: usize) -> Rank {
        use Advantage::*;
        let count = |is_one: fn(&FaultTest) -> bool| best.faults.iter().filter(|it| is_one(it)).count();
        // Outages that differ by a round trip are equal.
        let seconds = best.outage.map_or(u64::MAX, |it| (it.ns + 500_000_000) / 1_000_000_000);
        Rank([
            (given.is_broken_at_rest().into(), WorksWithoutFaults),
            ((best.exit() != Exit::AsExpected).into(), Passes),
            ((changes > 0).into(), NeedsNoChange),
            (given.corrupts_data().into(), KeepsData),
            (changes as u64, FewerChanges),
            (best.outage.is_some_and(|it| it.is_open).into(), Recovers),
            (
                count(|it| matches!(it.outcome, Outcome::Inapplicable(_)) || it.lacks_replica()) as u64,
                MoreTested,
            ),
            (count(|it| it.outcome != Outcome::Held) as u64, MoreWithstood),
            (seconds, ShorterOutage),
        ])
    }

    /// Returns the reason for ranking above `other`, or `None` if this rank is not better.
    pub fn advantage(self, other: Rank) -> Option<Advantage> {
        let ((_, reason), _) = self.0.into_iter().zip(other.0).find(|(ours, theirs)| ours != theirs)?;
        (self < other).then_some(reason)
    }
}
