//! Decides whether a record is part of the lock by its effect on who can acquire.

use std::time::{Duration, Instant};

use crate::adapter::RequestOutcome;
use crate::audit::log::{A, B};
use crate::audit::trial::{Abort, Step, Trial};
use crate::process::lock;
use crate::tap::Traffic;

/// A record is not needed if, without it, the lock still excludes a rival, can be released, and expires.
pub(super) fn run(trial: &mut Trial<'_>, pattern: &str) -> Step {
    let profile = trial.profile;
    trial.must_acquire(A)?;
    let held = Instant::now();
    // Only a refusal or a renewal may write the record.
    let was_refused = is_refused(trial, B)?;
    let log = lock(&trial.log).clone();
    let matches = |name: &str| log.pattern(name) == pattern;
    let exists = |it: &Traffic| it.changes.iter().any(|change| matches(&change.name));
    trial.wait_for(profile.renewal_period.unwrap_or_default() * 5 / 4, exists)?;
    let is_released = was_refused && remove(trial, matches) && is_refused(trial, B)? && trial.let_go(A)?;
    if !is_released && !profile.renews && profile.granted.is_some_and(|lease| held.elapsed() > lease) {
        return Err(Abort::Missed(
            "the machine was too slow to finish within A's lease; raise --lease".to_owned(),
        ));
    }
    if is_released && trial.acquire_within(B, Duration::ZERO)? {
        trial.kill(B);
        remove(trial, matches);
        trial.observations.is_record_unneeded = trial.acquire_within(A, profile.patience())?;
    }
    trial.let_go(A)?;
    trial.let_go(B).map(drop)
}

/// Returns `true` if an acquire fails without an error.
fn is_refused(trial: &mut Trial<'_>, client: usize) -> Step<bool> {
    trial.acquire_within(client, Duration::ZERO)?;
    Ok(trial.last_call(client).is_some_and(|call| matches!(call.end, Some((_, RequestOutcome::Fail(_))))))
}

/// Removes the records whose names match. Returns `true` if there was one, and none is left.
pub(super) fn remove(trial: &Trial<'_>, matches: impl Fn(&str) -> bool) -> bool {
    let Some(tap) = &trial.tap else { return false };
    let matching = || {
        let records =
            tap.stores().flat_map(|node| tap.refresh(node).into_iter().flatten().map(move |it| (node, it.0)));
        Vec::from_iter(records.filter(|(_, name)| matches(name)))
    };
    let found = matching();
    found.iter().for_each(|(node, name)| tap.wire.remove(*node, name));
    !found.is_empty() && matching().is_empty()
}
