//! Decides whether a record is part of the lock by its effect on who can acquire.
//!
//! A library may keep statistics beside its lock, such as a counter of calls. Any client may change those, so
//! the owner checks must ignore them. `session` runs this script for each record of a lock that has several,
//! and reads the result from `is_record_unneeded`.

use std::time::{Duration, Instant};

use fencepost_servers::process::lock;
use fencepost_servers::tap::Traffic;

use crate::adapter::RequestOutcome;
use crate::library::log::{A, B};
use crate::library::timing::PAST_RENEWAL;
use crate::library::trial::{Abort, AuditTrial, Step};

/// Removes the records with this pattern. They are not needed if, without them, the lock still excludes a
/// rival, can be released, and expires.
pub(super) fn run(trial: &mut AuditTrial<'_>, pattern: &str) -> Step {
    let profile = trial.profile;
    trial.must_acquire(A)?;
    let held = Instant::now();
    // B tries first, and a renewal is awaited, because it may take either to write the record.
    let was_refused = is_refused(trial, B)?;
    let log = lock(&trial.log).clone();
    let matches = |name: &str| log.pattern(name) == pattern;
    let exists = |traffic: &Traffic| traffic.changes.iter().any(|change| matches(&change.name));
    trial.wait_for(PAST_RENEWAL.of(profile.renewal_period.unwrap_or_default()), exists)?;
    let is_released =
        was_refused && remove(trial, matches) && is_refused(trial, B)? && trial.release_if_held(A)?;
    // If A's lease has ended meanwhile, the failure says nothing about the record.
    if !is_released && !profile.renews && profile.granted.is_some_and(|lease| held.elapsed() > lease) {
        return Err(Abort::Missed(
            "the machine was too slow to finish within A's lease; raise --lease".to_owned(),
        ));
    }
    if is_released && trial.acquire_within(B, Duration::ZERO)? {
        // The lock of a dead holder must still expire without the record.
        trial.kill(B);
        remove(trial, matches);
        trial.observations.is_record_unneeded = trial.acquire_within(A, profile.acquire_timeout())?;
    }
    trial.release_if_held(A)?;
    trial.release_if_held(B).map(drop)
}

/// Returns `true` if an acquire fails without an error.
fn is_refused(trial: &mut AuditTrial<'_>, client: usize) -> Step<bool> {
    trial.acquire_within(client, Duration::ZERO)?;
    Ok(trial.last_call(client).is_some_and(|call| matches!(call.outcome(), Some(RequestOutcome::Fail(_)))))
}

/// Removes the records whose names match. Returns `true` if there was one, and none is left.
pub(super) fn remove(trial: &AuditTrial<'_>, matches: impl Fn(&str) -> bool) -> bool {
    let Some(tap) = &trial.tap else { return false };
    let matching = || {
        let records = tap
            .stores()
            .flat_map(|node| tap.refresh(node).into_iter().flatten().map(move |(name, _)| (node, name)));
        records.filter(|(_, name)| matches(name)).collect::<Vec<_>>()
    };
    let found = matching();
    found.iter().for_each(|(node, name)| tap.wire.remove(*node, name));
    !found.is_empty() && matching().is_empty()
}
