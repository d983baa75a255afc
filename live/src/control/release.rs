//! Shows that a release frees the lock. Otherwise every handover waits for an expiry, and the runs look clean.

use std::time::{Duration, Instant};

use super::{acquire, must_acquire};
use crate::adapter::RequestOutcome;
use crate::error::Error;
use crate::testbed::Testbed;

/// The number of trials that must show a defect. One can be spoilt by a stall of the machine.
const FAILURES: usize = 3;
const TRIALS: usize = 5;

enum Trial {
    Freed,
    /// Holds what went wrong.
    Failed(String),
    /// The lease may have expired, or the second client may have been too slow to take a free lock.
    Late,
}

/// Passes new locks from one client to another until one handover is too quick to be an expiry. Returns `false` if the
/// machine is too slow to tell.
pub(super) fn probe<'a>(new_lock: impl Fn() -> Testbed<'a>, lease: Duration) -> Result<bool, Error> {
    let mut failures = 0;
    for _ in 0..TRIALS {
        match trial(&new_lock(), lease)? {
            Trial::Freed => return Ok(true),
            Trial::Failed(problem) if failures + 1 == FAILURES => return Err(Error::NoRelease(problem)),
            Trial::Failed(_) => failures += 1,
            Trial::Late => {}
        }
    }
    Ok(false)
}

fn trial(testbed: &Testbed<'_>, lease: Duration) -> Result<Trial, Error> {
    let ((holder, _), (waiter, _)) = (testbed.connect(0)?, testbed.connect(1)?);
    let started = Instant::now();
    let grant = must_acquire(testbed, &holder, "a client could not acquire a free lock")?;
    let lease = grant.lease.filter(|it| !it.is_zero()).unwrap_or(lease);
    let acquired = started.elapsed();
    let released = holder.release()?;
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
                return Ok(Trial::Freed);
            }
            "`release` reported success, but a second client could not acquire the lock".to_owned()
        }
    };
    Ok(if is_prompt { Trial::Failed(problem) } else { Trial::Late })
}
