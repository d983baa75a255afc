//! Which run of a scenario to tell if nobody says which.

use fencepost_scenarios::{Row, Scenario, SeedResult, runner};

/// So many runs are tried at most: that takes about as long as starting to read.
const TRIED_MAX: usize = 64;

/// The first run in which somebody is harmed, of seed 0 of all rows, then of seed 1, and so on: the row and the seed. If there is
/// none among those that are tried, the first in which a promise is broken; or else the first of all. Of rows without a lock
/// none is taken: there something always goes wrong.
pub(super) fn worth_telling(scenario: &Scenario, rows: &[Row]) -> Option<(Row, u64)> {
    let with_lock = || rows.iter().copied().filter(|row| row.lock.name != "none");
    let runs = (0..).flat_map(|seed| with_lock().map(move |row| (row, seed)));
    let mut broken = None;
    for (row, seed) in runs.take(TRIED_MAX) {
        let Ok(SeedResult { analysis, .. }) = runner::run_seed(&scenario.run_config(row, seed)) else {
            continue;
        };
        if !analysis.findings.is_empty() {
            return Some((row, seed));
        }
        if !analysis.contract.broken().is_empty() {
            broken.get_or_insert((row, seed));
        }
    }
    broken.or(rows.first().map(|&row| (row, 0)))
}
