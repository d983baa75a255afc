//! Cross-checks verdicts on a second simulation engine.
//!
//! The scenario runs again with fewer seeds. For each row and count, the engines must agree on whether the count is
//! nonzero. Only counts that are always zero or frequently nonzero on the first engine are compared.

use crate::definition::expectation::Count;
use crate::definition::fence_names::fence_name;
use crate::execution::runner::Results;

/// The number of seeds on the second engine. With fewer, even frequent events could be missed.
pub const SEEDS: u64 = 30;
/// An event in a smaller percentage of runs could be missed by chance.
const FREQUENT_PERCENT: u64 = 25;

/// The result of comparing two engines.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct EngineComparison {
    /// The number of verdicts compared.
    pub compared: u64,
    /// The number skipped because the event is rare or too few seeds were run.
    pub rare: u64,
    /// Whether both engines ran the same seeds and produced identical histories, as they do when task order does
    /// not matter.
    pub same_histories: bool,
    /// One line per disagreement.
    pub different: Vec<String>,
}

impl EngineComparison {
    /// Compares the results of one engine with those of another, which ran the same rows.
    pub fn of(own: &Results, other: &Results) -> EngineComparison {
        let same_histories = own.runs() == other.runs() && own.digest() == other.digest();
        let mut comparison = EngineComparison { same_histories, ..EngineComparison::default() };
        for (own, other) in own.rows.iter().zip(&other.rows) {
            for count in Count::ALL {
                let (here, there) = (own.tally(*count).seeds, other.tally(*count).seeds);
                let is_rare = here > 0 && here * 100 < own.seeds * FREQUENT_PERCENT;
                if own.seeds < SEEDS || is_rare {
                    comparison.rare += 1;
                    continue;
                }
                comparison.compared += 1;
                if (here > 0) != (there > 0) {
                    comparison.different.push(format!(
                        "{}, fence {}, {}: {count} in {here} of {} seeds here, in {there} of {} there",
                        own.row.lock.name,
                        fence_name(own.row.fence),
                        own.row.workload.name,
                        own.seeds,
                        other.seeds
                    ));
                }
            }
        }
        comparison
    }

    /// Returns the number of compared verdicts that agree.
    pub fn agreeing(&self) -> u64 {
        self.compared - self.different.len() as u64
    }
}
