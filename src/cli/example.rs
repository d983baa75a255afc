//! Selects the run that `replay` narrates by default.

use fencepost_scenarios::{Row, Scenario, SeedResult, runner};

/// Maximum number of runs to try, which keeps the startup delay short.
const ATTEMPTS_MAX: usize = 64;

/// Returns the row and seed of the first run with a finding, trying seed 0 of every row, then seed 1, and so on.
/// Falls back to the first run that violates a guarantee, then to the first run. The search skips rows without a
/// lock, which always fail.
pub(super) fn default_run(scenario: &Scenario, rows: &[Row]) -> Option<(Row, u64)> {
    let with_lock = || rows.iter().copied().filter(|row| row.lock.name != "none");
    let runs = (0..ATTEMPTS_MAX as u64).flat_map(|seed| with_lock().map(move |row| (row, seed)));
    let mut broken = None;
    for (row, seed) in runs.take(ATTEMPTS_MAX) {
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
