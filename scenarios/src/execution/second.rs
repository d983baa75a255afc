//! A second opinion: does a verdict depend on the event loop that ran the worlds?
//!
//! The same scenario runs on another one, with fewer seeds. Per row and count it is compared whether something happened at all, where
//! it happens in no run here, or in so many that it must be seen there, too. All else is not compared.

use crate::definition::expectation::Count;
use crate::definition::scenario::fence_name;
use crate::execution::runner::Results;

/// So many seeds the other engine runs with. With fewer, it is left to chance what is seen at all.
pub const SEEDS: u64 = 30;
/// What happens in fewer runs, in percent, can be missing in so few by chance.
const OFTEN: u64 = 25;

/// What the comparison came to.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Opinion {
    /// How many verdicts were compared.
    pub compared: u64,
    /// How many are too rare to be compared, or seen in too few seeds.
    pub rare: u64,
    /// Whether both ran the same seeds, and all histories are the same to the byte: so it is where everything happens one after the
    /// other, and nothing is left to the order of tasks.
    pub same_histories: bool,
    /// Where the two differ, a line each.
    pub different: Vec<String>,
}

impl Opinion {
    /// Compares the results of one engine with those of another, which ran the same rows.
    pub fn of(own: &Results, other: &Results) -> Opinion {
        let same_histories = own.runs() == other.runs() && own.digest() == other.digest();
        let mut opinion = Opinion { same_histories, ..Opinion::default() };
        for (own, other) in own.rows.iter().zip(&other.rows) {
            for count in Count::ALL {
                let (here, there) = (own.tally(*count).seeds, other.tally(*count).seeds);
                if own.seeds < SEEDS || here > 0 && here * 100 < own.seeds * OFTEN {
                    opinion.rare += 1;
                    continue;
                }
                opinion.compared += 1;
                if (here > 0) != (there > 0) {
                    opinion.different.push(format!(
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
        opinion
    }

    /// How many of the compared verdicts agree.
    pub fn agreeing(&self) -> u64 {
        self.compared - self.different.len() as u64
    }
}
