//! Shows that a release frees the lock. Otherwise every handover waits for an expiry, and the runs look clean.

use std::time::{Duration, Instant};

use super::{acquire, must_acquire};
use crate::adapter::RequestOutcome;
use crate::error::Error;
use crate::testbed::Testbed;

/// The number of handovers that must fail to show a defect. One can be spoilt by a stall of the machine.
const FAILURES: usize = 3;
/// The largest number of handovers that are tried.
const HANDOVERS: usize = 5;

/// The result of releasing a lock and letting another client acquire it.
enum Handover {
    /// The second client had the lock before the lease could have expired.
    Freed,
    /// The lock stayed taken for this reason, although the first client was prompt.
    Failed(String),
    /// The lease may have expired, or the second client may have been too slow to take a free lock.
    Late,
}

/// Passes new locks from one client to another until one handover is too quick to be an expiry. Returns `false` if the
/// machine is too slow to tell.
pub(super) fn probe<'a>(new_lock: impl Fn() -> Testbed<'a>, lease: Duration) -> Result<bool, Error> {
    let mut failures = 0;
    for _ in 0..HANDOVERS {
        match try_handover(&new_lock(), lease)? {
            Handover::Freed => return Ok(true),
            Handover::Failed(problem) if failures + 1 == FAILURES => return Err(Error::NoRelease(problem)),
            Handover::Failed(_) => failures += 1,
            Handover::Late => {}
        }
    }
    Ok(false)
}

fn try_handover(testbed: &Testbed<'_>, lease: Duration) -> Result<Handover, Error> {
    let ((holder, _), (waiter, _)) = (testbed.connect(0)?, testbed.connect(1)?);
    let started = Instant::now();
    let grant = must_acquire(testbed, &holder, "a client could not acquire a free lock")?;
    let lease = grant.lease.filter(|granted| !granted.is_zero()).unwrap_or(lease);
    let acquired = started.elapsed();
    let released = holder.release()?;
    // A failure counts only if most of the lease was left, so that a slow machine is not taken for a defect.
    let is_prompt = acquired < lease / 4 && started.elapsed() < lease / 2;
    let problem = match released {
        RequestOutcome::Fail(error) | RequestOutcome::Info(error) if error.is_empty() => {
            "`release` failed".to_owned()
        }
        RequestOutcome::Fail(error) | RequestOutcome::Info(error) => format!("`release` failed: {error}"),
        RequestOutcome::Ok(()) => {
            let has_lock = acquire(testbed, &waiter, lease / 2)?.is_ok();
            let is_before_expiry = started.elapsed() < lease * 9 / 10;
            if has_lock {
                waiter.release()?;
            }
            if has_lock && is_before_expiry {
                return Ok(Handover::Freed);
            }
            "`release` reported success, but a second client could not acquire the lock".to_owned()
        }
    };
    Ok(if is_prompt { Handover::Failed(problem) } else { Handover::Late })
}
