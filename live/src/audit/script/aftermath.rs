//! The steps that follow a fault.

use std::time::{Duration, Instant};

use fencepost_scenarios::audit::Check;

use crate::audit::finding::span;
use crate::audit::log::{A, B, Caller, Log};
use crate::audit::trial::{Abort, Step, Trial};
use crate::tap::{Change, Effect};
use crate::testbed::POLL;

/// Lets A go on after B has acquired the lock: it renews, checks, releases, and tries to acquire the lock again.
pub(super) fn after_takeover(trial: &mut Trial<'_>) -> Step {
    let (profile, started) = (trial.profile, Instant::now());
    let log = trial.current_log();
    let taken = log.tenures().into_iter().rfind(|tenure| tenure.client == B).map(|tenure| tenure.granted);
    let has_lost = trial.holds(A) && taken.is_some_and(|taken| log.tenure_at(A, taken).is_some());
    if has_lost && profile.renews {
        // A check that fails at first can succeed again after a renewal.
        trial.sleep(profile.renewal_period.map_or(profile.lease() / 2, |period| period * 5 / 4))?;
    }
    if has_lost && profile.adapter.can_check {
        let end = started + profile.lease() * 3 / 2;
        loop {
            let is_last = Instant::now() > end;
            if !trial.check(A)? {
                break;
            } else if is_last {
                let explanation = format!(
                    "B acquires the lock, but A's check still succeeds {} later, with the server in reach.",
                    span(started.elapsed())
                );
                trial.fail_after_waiting(Check::LossReported, explanation);
                break;
            }
            trial.sleep(POLL * 5)?;
        }
        trial.pass(Check::LossReported);
    }
    trial.let_go(A)?;
    if trial.holds(B) {
        // A release may return before its request is sent, which must not pass for one of the acquire.
        trial.sleep(POLL)?;
        trial.acquire_within(A, Duration::ZERO)?;
    }
    Ok(())
}

/// Lets both clients release the lock, and then each acquire it. Returns `true` if A holds it in the end.
pub(super) fn recover(trial: &mut Trial<'_>, check: Check) -> Step<bool> {
    trial.let_go(B)?;
    trial.let_go(A)?;
    // B goes first, because A may take its own abandoned lock for a grant.
    if !lock_is_freed(trial, check)? {
        return Ok(false);
    }
    // A failed call may have left A believing that it still holds the lock.
    trial.acquire_within(A, Duration::ZERO)?;
    trial.let_go(B)?;
    trial.let_go(A)?;
    if trial.profile.renews {
        trial.pass(Check::RenewalStops);
    }
    locks_again(trial, check)
}

/// Requires that B obtain a lock that A no longer wants. `check` fails if no cause is apparent.
pub(super) fn lock_is_freed(trial: &mut Trial<'_>, check: Check) -> Step<bool> {
    let started = Instant::now();
    if trial.acquire_within(B, trial.profile.patience())? {
        trial.pass(Check::Expiry);
        return Ok(true);
    }
    let (log, blocked) =
        (trial.current_log(), format!("B cannot acquire the lock for {}", span(started.elapsed())));
    let author = |change: &Change| log.author(change);
    let is_recent = |change: &Change| change.seen.elapsed() < trial.profile.lifetime();
    match remaining_lock(trial, &log) {
        Some(last) if is_recent(last) && author(last) == Some(A) => {
            trial.fail_after_waiting(
                Check::RenewalStops,
                format!("{blocked}: A has given it up, but goes on renewing it."),
            );
        }
        Some(last) if is_recent(last) && last.owner == Some(A) => {
            trial.fail_after_waiting(
                Check::Expiry,
                format!("{blocked}: its own attempts extend the lock that A left."),
            );
        }
        Some(last) if last.owner.or(author(last)) == Some(A) => {
            let lease = last
                .remaining
                .map_or("without an expiry".to_owned(), |it| format!("with a lease of {}", span(it)));
            trial.fail_after_waiting(Check::Expiry, format!("{blocked}: A leaves a lock {lease}."));
        }
        _ => trial.fail_after_waiting(
            check,
            format!("{blocked}{}, although A no longer holds it.", last_error(trial, B)),
        ),
    }
    Ok(false)
}

/// Requires that A obtain a free lock.
pub(super) fn locks_again(trial: &mut Trial<'_>, check: Check) -> Step<bool> {
    let started = Instant::now();
    if trial.acquire_within(A, trial.profile.patience())? {
        trial.pass(check);
        return Ok(true);
    }
    let log = trial.current_log();
    let last = remaining_lock(trial, &log).and_then(|change| log.author(change));
    // A lock that B's release has left is the concern of another check.
    if last != Some(B) || trial.profile.is_release_effective {
        let waited = span(started.elapsed());
        trial.fail_after_waiting(
            check,
            format!("A cannot acquire the free lock again for {waited}{}.", last_error(trial, A)),
        );
    }
    Ok(false)
}

/// Requires that A, which holds the lock, keep it beyond its lease if it did so without a fault.
pub(super) fn keeps_renewing(trial: &mut Trial<'_>, check: Check) -> Step<bool> {
    if !trial.profile.renews {
        return Ok(true);
    }
    let (started, lifetime) = (Instant::now(), trial.profile.lifetime());
    let is_lost = trial.acquire_within(B, lifetime * 5 / 4)?;
    if is_lost {
        // Some libraries renew so late that a small delay loses the lock, with or without a fault.
        if check != Check::RenewalRetry && trial.is_served_within(A, started, lifetime / 2)? {
            return Err(Abort::Missed("A still renewed, but too late to keep the lock".to_owned()));
        }
        trial.fail(check, "A no longer renews the lock in time, and B acquires it.".to_owned());
    }
    trial.pass(check);
    Ok(!is_lost)
}

/// Returns the latest change of a lock that is still on a server.
fn remaining_lock<'a>(trial: &Trial<'_>, log: &'a Log) -> Option<&'a Change> {
    let changes = &log.traffic.changes;
    let is_last = |(index, change): &(usize, &Change)| {
        changes[index + 1..].iter().all(|later| (later.node, &later.name) != (change.node, &change.name))
    };
    let mut last = changes.iter().enumerate().rev().filter(is_last).map(|(_, change)| change);
    last.find(|it| !matches!(it.effect, Effect::Deleted | Effect::Expired) && trial.profile.is_lock(log, it))
}

pub(super) fn last_error(trial: &Trial<'_>, caller: impl Into<Caller> + Copy) -> String {
    trial.last_error(caller).map(|error| format!(" ({error})")).unwrap_or_default()
}
