//! The steps that follow a fault, which the other scripts share.
//!
//! [`after_takeover`] lets a stale A go on while B holds the lock, so that `invariants` can see whether A
//! damages that lock. The others require that the lock work again: that B gets a lock which A has left, that
//! A can acquire it again, and that A still renews it.

use std::time::{Duration, Instant};

use fencepost_scenarios::failure::checks::Check;
use fencepost_servers::tap::{Effect, RecordChange};

use crate::library::finding::span;
use crate::library::log::{A, B, Caller, Log};
use crate::library::timing::{ASSUMED_RENEWAL_PERIOD, PAST_RENEWAL, Ratio};
use crate::library::trial::{Abort, AuditTrial, Step};
use crate::testbed::POLL;

/// The time, in leases, within which `check` must report a loss. It exceeds a lease, so that a client may
/// learn of the loss from its next renewal or from its own deadline.
const LOSS_REPORT_LIMIT: Ratio = Ratio::new(3, 2);
/// The interval between two checks of a lost lock. It must be small beside [`LOSS_REPORT_LIMIT`].
const CHECK_INTERVAL: Duration = POLL.saturating_mul(5);
/// The time, in lock lifetimes, for which B tries to take a lock that A renews. Without a renewal, the lock
/// expires within it.
const RENEWAL_WATCH: Ratio = Ratio::new(5, 4);
/// The further time, in lock lifetimes, in which a request of A shows that its renewal was late, and has not
/// stopped.
const LATE_RENEWAL_WAIT: Ratio = Ratio::new(1, 2);

/// Lets A go on after B has acquired the lock: it renews, checks, releases, and tries to acquire the lock
/// again.
pub(super) fn after_takeover(trial: &mut AuditTrial<'_>) -> Step {
    let (profile, started) = (trial.profile, Instant::now());
    let log = trial.current_log();
    let taken = log.tenures().into_iter().rfind(|tenure| tenure.client == B).map(|tenure| tenure.granted);
    let has_lost = trial.holds(A) && taken.is_some_and(|taken| log.tenure_at(A, taken).is_some());
    if has_lost && profile.renews {
        // A check that fails at first can succeed again after a renewal.
        let assumed_period = ASSUMED_RENEWAL_PERIOD.of(profile.lease());
        trial.sleep(profile.renewal_period.map_or(assumed_period, |period| PAST_RENEWAL.of(period)))?;
    }
    if has_lost && profile.adapter.can_check {
        let end = started + LOSS_REPORT_LIMIT.of(profile.lease());
        loop {
            // Only a check that starts after the limit can fail the client.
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
            trial.sleep(CHECK_INTERVAL)?;
        }
        trial.pass(Check::LossReported);
    }
    trial.release_if_held(A)?;
    if trial.holds(B) {
        // A release may return before its request is sent, which must not pass for one of the acquire.
        trial.sleep(POLL)?;
        trial.acquire_within(A, Duration::ZERO)?;
    }
    Ok(())
}

/// Lets both clients release the lock, and then each acquire it. Returns `true` if A holds it in the end.
pub(super) fn recover(trial: &mut AuditTrial<'_>, check: Check) -> Step<bool> {
    trial.release_if_held(B)?;
    trial.release_if_held(A)?;
    // B goes first, because A may take its own abandoned lock for a grant.
    if !lock_is_freed(trial, check)? {
        return Ok(false);
    }
    // A failed call may have left A believing that it still holds the lock.
    trial.acquire_within(A, Duration::ZERO)?;
    trial.release_if_held(B)?;
    trial.release_if_held(A)?;
    if trial.profile.renews {
        trial.pass(Check::RenewalStops);
    }
    locks_again(trial, check)
}

/// Requires that B obtain a lock that A no longer wants, and returns `true` if it does.
///
/// Otherwise, the last change of the remaining lock decides the failed check: `renewal-stops` if A has just
/// renewed it, `expiry` if it is A's for another reason, and `check` if no cause is apparent.
pub(super) fn lock_is_freed(trial: &mut AuditTrial<'_>, check: Check) -> Step<bool> {
    let started = Instant::now();
    if trial.acquire_within(B, trial.profile.acquire_timeout())? {
        trial.pass(Check::Expiry);
        return Ok(true);
    }
    let (log, blocked) =
        (trial.current_log(), format!("B cannot acquire the lock for {}", span(started.elapsed())));
    let author = |change: &RecordChange| log.author(change);
    let is_recent = |change: &RecordChange| change.seen.elapsed() < trial.profile.lifetime();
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
            let lease = last.remaining.map_or("without an expiry".to_owned(), |remaining| {
                format!("with a lease of {}", span(remaining))
            });
            trial.fail_after_waiting(Check::Expiry, format!("{blocked}: A leaves a lock {lease}."));
        }
        _ => trial.fail_after_waiting(
            check,
            format!("{blocked}{}, although A no longer holds it.", last_error(trial, B)),
        ),
    }
    Ok(false)
}

/// Requires that A obtain a free lock, and returns `true` if it does.
pub(super) fn locks_again(trial: &mut AuditTrial<'_>, check: Check) -> Step<bool> {
    let started = Instant::now();
    if trial.acquire_within(A, trial.profile.acquire_timeout())? {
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

/// Requires that A, which holds the lock, keep it beyond its lease if it did so without a fault. Returns
/// `false` if B has taken the lock.
pub(super) fn keeps_renewing(trial: &mut AuditTrial<'_>, check: Check) -> Step<bool> {
    if !trial.profile.renews {
        return Ok(true);
    }
    let (started, lifetime) = (Instant::now(), trial.profile.lifetime());
    let is_lost = trial.acquire_within(B, RENEWAL_WATCH.of(lifetime))?;
    if is_lost {
        // Some libraries renew so late that a small delay loses the lock, with or without a fault.
        if check != Check::RenewalRetry
            && trial.is_served_within(A, started, LATE_RENEWAL_WAIT.of(lifetime))?
        {
            return Err(Abort::Missed("A still renewed, but too late to keep the lock".to_owned()));
        }
        trial.fail(check, "A no longer renews the lock in time, and B acquires it.".to_owned());
    }
    trial.pass(check);
    Ok(!is_lost)
}

/// Returns the latest change of a lock that is still on a server.
fn remaining_lock<'a>(trial: &AuditTrial<'_>, log: &'a Log) -> Option<&'a RecordChange> {
    let changes = &log.traffic.changes;
    let is_last = |(index, change): &(usize, &RecordChange)| {
        changes[index + 1..].iter().all(|later| (later.node, &later.name) != (change.node, &change.name))
    };
    let mut last = changes.iter().enumerate().rev().filter(is_last).map(|(_, change)| change);
    last.find(|change| {
        !matches!(change.effect, Effect::Deleted | Effect::Expired) && trial.profile.is_lock(log, change)
    })
}

/// Returns the error of the caller's last call as ` (message)` for the end of a sentence, or an empty string.
pub(super) fn last_error(trial: &AuditTrial<'_>, caller: impl Into<Caller> + Copy) -> String {
    trial.last_error(caller).map(|error| format!(" ({error})")).unwrap_or_default()
}
