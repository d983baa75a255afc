//! Takes a library down its error paths. A driver that resends a lost request keeps other faults from reaching them.

use std::time::{Duration, Instant};

use fencepost_scenarios::audit::Check;

use super::aftermath;
use super::faults::FAN_OUT;
use crate::audit::log::{A, B, Phase};
use crate::audit::trial::{Abort, Step, Trial};
use crate::wire::Access;

pub(super) fn run(trial: &mut Trial<'_>, phase: Phase) -> Step {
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
    // A script may hide the error from its response.
    if !trial.is_served_within(A, since, profile.patience())? {
        return Err(Abort::Missed("the client sent no request that the server could refuse".to_owned()));
    }
    // A client may retry for as long as the errors last.
    trial.is_done_within(A, profile.lease() / 2)?;
    trial.observations.is_fault_futile = !trial.has_seen(|traffic| {
        let served =
            traffic.exchanges.iter().filter(|it| it.client == A && it.sent > since && it.ended.is_some());
        served
            .flat_map(|it| it.significant())
            .any(|it| matches!(it.access, Access::Store | Access::Script | Access::Other))
    });
    trial.refuse_writes(false)?;
    trial.finish(A)?;
    // A may have taken the error for a grant, or for a renewal.
    if trial.holds(A) && trial.acquire_within(B, Duration::ZERO)? {
        aftermath::after_takeover(trial)?;
    }
    aftermath::recover(trial, Check::Recovery).map(drop)
}
