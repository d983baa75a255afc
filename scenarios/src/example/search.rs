//! Selects the run that `replay` narrates if the user names neither a seed nor a row: one that shows a failure.

use fencepost_reports::verdict::Verdict;

use crate::execution::runner;
use crate::{Row, Scenario};

/// Maximum number of runs to try, which keeps the startup delay short.
const ATTEMPTS_MAX: usize = 64;
/// Maximum number of liveness failures to look past for a finding. Such runs are long.
const STALLS_MAX: usize = 8;
/// The unit in which outages are compared, so that an ordinary handover does not select a run.
const OUTAGE_UNIT_NS: u64 = 5_000_000_000;

/// The rank of a run without a finding. A greater one is more worth narrating, and the first field counts most.
#[derive(Default, PartialEq, PartialOrd)]
struct Severity {
    is_stalled: bool,
    breaks_contract: bool,
    /// The number of doublings from [`OUTAGE_UNIT_NS`] to the longest outage, so that similar outages tie and the first
    /// run wins. `None` if it is shorter than that, or if another field already ranks the run.
    outage_doublings: Option<u32>,
}

/// Returns the row and seed of the first run with a finding, trying seed 0 of every row, then seed 1, and so on.
/// Falls back to the first liveness failure, then to the first run that violates a guarantee, then to the first with
/// about the longest outage. The search skips rows without a lock, which always fail.
pub fn default_run(scenario: &Scenario, rows: &[Row]) -> Option<(Row, u64)> {
    let with_lock = || rows.iter().copied().filter(|row| !row.lock.is_unlocked());
    let runs = (0..ATTEMPTS_MAX as u64).flat_map(|seed| with_lock().map(move |row| (row, seed)));
    let mut chosen = (*rows.first()?, 0);
    let mut worst = Severity::default();
    let mut stalls = 0;
    for (row, seed) in runs.take(ATTEMPTS_MAX) {
        let Ok((result, liveness)) = runner::run_with_liveness(&scenario.run_config(row, seed)) else {
            continue;
        };
        if !result.analysis.findings.is_empty() {
            return Some((row, seed));
        }
        let is_stalled = liveness.verdict() == Verdict::Fail;
        let breaks_contract = !result.analysis.contract.broken().is_empty();
        let outage_doublings = (liveness.longest_outage_ns() / OUTAGE_UNIT_NS)
            .checked_ilog2()
            .filter(|_| !is_stalled && !breaks_contract);
        let severity = Severity { is_stalled, breaks_contract, outage_doublings };
        if severity > worst {
            (worst, chosen) = (severity, (row, seed));
        }
        stalls += usize::from(is_stalled);
        // Every row gets its first run, even if all of them stall.
        if stalls == STALLS_MAX.max(rows.len()) {
            break;
        }
    }
    Some(chosen)
}
