//! Analysis of lock ownership, belief and their divergence.

mod again;
mod availability;
mod meetings;
mod servers;
mod sleepers;
mod tenures;
mod waiting;

use crate::story::Story;

/// Double holders, and those that are dormant.
fn double_holders(story: &Story) -> (u64, u64) {
    let counts = story.analyse().counts;
    (counts.double_holders, counts.double_holders_dormant)
}
