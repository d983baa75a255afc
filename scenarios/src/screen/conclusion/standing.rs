//! The badge of a lock in a scenario's report: the colour and the words for its [`Standing`], which is the conclusion
//! from all its fences in one workload.

use fencepost_checker::history::FenceMode;
use fencepost_reports::signal::Signal;

use super::either;
use crate::definition::fence_names::fence_name;
use crate::verdict::{LockVerdict, Standing};

/// Formats fences as `token or version`.
pub(crate) fn alternatives(fences: &[FenceMode]) -> String {
    either(&fences.iter().map(|fence| fence_name(*fence)).collect::<Vec<_>>())
}

/// Returns the colour of a lock's standing. [`Signal::Fail`] is kept for wrong data that no fence rules out.
pub(crate) fn signal(lock: &LockVerdict<'_>) -> Signal {
    match lock.standing {
        Standing::Unprotected => Signal::Fail,
        Standing::Withstands => Signal::Pass,
        standing if standing.is_failure() => Signal::Warn,
        _ => Signal::Unknown,
    }
}

/// Returns the standing in a few words.
pub(crate) fn label(lock: &LockVerdict<'_>) -> String {
    let is_fenced = lock.rows.iter().any(|row| row.row.fence != FenceMode::Off);
    let needs = format!("needs {}", alternatives(&lock.fences));
    let label = match lock.standing {
        Standing::Unprotected if lock.has_lost_commits() => "its server lost commits",
        Standing::Unprotected if is_fenced => "corrupts data",
        Standing::Unprotected => "corrupts data; no fence tried",
        Standing::Fenced => &needs,
        Standing::Guarded => "fenced by its own store",
        Standing::Exposed => "lock failed; no loss seen",
        Standing::Stalled => return "stalls".to_owned(),
        Standing::NotReached => "fails elsewhere, not here",
        Standing::Unexplained => "no anomaly in these runs",
        Standing::NoFault => "no fault injected",
        Standing::Withstands => "withstands this fault",
        _ => return "inconclusive".to_owned(),
    };
    format!("{label}{}", if lock.stalls { "; stalls" } else { "" })
}
