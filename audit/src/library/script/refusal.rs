//! Makes Redis respond to the writes of one phase with errors.
//!
//! This takes a library down its error paths, which other faults may never reach, because a driver resends a
//! lost request. For example, a library may go on renewing a lock after its release has raised an error.

use std::time::{Duration, Instant};

use fencepost_scenarios::failure::checks::Check;
use fencepost_servers::wire::Access;

use super::aftermath;
use super::faults::FAN_OUT;
use crate::library::log::{A, B, Phase};
use crate::library::timing::Ratio;
use crate::library::trial::{Abort, AuditTrial, Step};

/// The longest further time, in leases, for which writes are refused while A's call has not returned. A
/// client may retry for as long as the errors last, so they must end without waiting for it.
const ERROR_WINDOW: Ratio = Ratio::new(1, 2);

/// Refuses writes during A's acquire, renewal or release, and then requires that both clients recover.
pub(super) fn run(trial: &mut AuditTrial<'_>, phase: Phase) -> Step {
    let profile = trial.profile;
    if phase != Phase::Acquire {
        trial.must_acquire(A)?;
    }
    trial.refuse_writes(true)?;
    let since = Instant::now();
    if phase == Phase::Renew {
        trial.sleep(profile.lifetime())?;
    } else {
        trial.begin(A, phase, FAN_OUT)?;
    }
    // Any request that the server has run counts, because a script may hide the error from its response.
    if !trial.is_served_within(A, since, profile.acquire_timeout())? {
        return Err(Abort::Missed("the client sent no request that the server could refuse".to_owned()));
    }
    trial.is_done_within(A, ERROR_WINDOW.of(profile.lease()))?;
    // The fault has tested nothing if A sent only requests that cannot write.
    trial.observations.is_fault_ineffective = !trial.has_seen(|traffic| {
        let served = traffic
            .exchanges
            .iter()
            .filter(|exchange| exchange.client == A && exchange.sent > since && exchange.ended.is_some());
        served
            .flat_map(|exchange| exchange.significant())
            .any(|request| matches!(request.access, Access::Store | Access::Script | Access::Other))
    });
    trial.refuse_writes(false)?;
    trial.finish(A)?;
    // A may have taken the error for a grant, or for a renewal.
    if trial.holds(A) && trial.acquire_within(B, Duration::ZERO)? {
        aftermath::after_takeover(trial)?;
    }
    aftermath::recover(trial, Check::Recovery).map(drop)
}
