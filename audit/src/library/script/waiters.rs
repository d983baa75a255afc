//! Lets many waiters queue for the lock, each of which must be served.
//!
//! A release may wake only one waiter. If that one has given up or died, the others sleep on although the
//! lock is free. [`clients`] and [`threads`] look for such a lost wake-up, and [`dead`] for a queue entry
//! that never expires.

use std::time::{Duration, Instant};

use fencepost_scenarios::failure::checks::Check;
use fencepost_servers::process::lock;
use fencepost_servers::tap::{Exchange, Traffic};

use super::aftermath::last_error;
use crate::library::finding::span;
use crate::library::log::{A, B, CLIENTS, Caller, Phase, Scope};
use crate::library::timing::{Ratio, SHORT_ACQUIRE};
use crate::library::trial::{Abort, AuditTrial, HANG_TIMEOUT, SCRIPT_POLL, Step};
use crate::testbed::POLL;

/// The `wait_ms` of a patient waiter, which outlasts the experiment. A waiter that timed out would try again,
/// and so hide a lost wake-up.
const LONG_WAIT: Duration = Duration::from_secs(60);
/// The `wait_ms`, in leases, of the waiter that gives up. It is shorter than [`QUEUEING_TIME`], so it ends
/// before the release.
const IMPATIENT_WAIT: Ratio = Ratio::new(1, 5);
/// The time, in leases, for which A keeps the lock while the waiters queue.
const QUEUEING_TIME: Ratio = Ratio::new(1, 4);
/// The time, in leases, for which each waiter holds the lock. Any waiter that woke at the same time gets its
/// chance to enter, and so to show as a second holder.
const HOLD_TIME: Ratio = Ratio::new(1, 20);
/// The time, in leases, within which A must have sent the requests of a waiter. It ends while B still holds
/// the lock.
const JOIN_TIMEOUT: Ratio = Ratio::new(3, 4);
/// The further time, in leases, for those requests to take effect. With [`JOIN_TIMEOUT`], it stays below a
/// lease.
const JOIN_MARGIN: Ratio = Ratio::new(1, 8);
/// The `wait_ms`, in leases, of the acquire during which an adapter is pinged. It must outlast two
/// [`PING_MARGIN`]s.
const PINGED_WAIT: Ratio = Ratio::new(1, 2);
/// The time, in leases, for that acquire to begin before the ping, and for its response to arrive after it.
const PING_MARGIN: Ratio = Ratio::new(1, 10);

/// Lets B, C and D wait for A's lock.
pub(super) fn clients(trial: &mut AuditTrial<'_>) -> Step {
    serve(trial, (B..CLIENTS.len()).map(Caller::from).collect())
}

/// Lets six threads of A and B wait for A's lock, if the adapter can run calls at once.
pub(super) fn threads(trial: &mut AuditTrial<'_>) -> Step {
    let thread = |(client, thread)| Caller { client, scope: Scope { thread, lock: 0 } };
    if !responds_during_acquire(trial, thread((B, 1)))? {
        return Ok(());
    }
    serve(trial, [(B, 0), (B, 1), (A, 1), (B, 2), (A, 2), (B, 3)].map(thread).into())
}

/// Kills A while it waits, and requires that B can acquire the lock again. A dead waiter must not keep its
/// place in a queue.
pub(super) fn dead(trial: &mut AuditTrial<'_>) -> Step {
    let (lease, timeout) = (trial.profile.lease(), trial.profile.acquire_timeout());
    trial.must_acquire(B)?;
    // The wait is short, because a queue entry may be meant to last as long as the wait.
    begin_waiting(trial, lease)?;
    trial.kill(A);
    trial.release_if_held(B)?;
    // A queue's timeout need not shrink with the lease.
    if !trial.acquire_within(B, HANG_TIMEOUT.max(timeout))? {
        let (waited, error) = (span(HANG_TIMEOUT.max(timeout)), last_error(trial, B));
        trial.fail_after_waiting(
            Check::Expiry,
            format!("B releases it, and then cannot acquire it for {waited}{error}."),
        );
    }
    trial.release_if_held(B).map(drop)
}

/// Begins an acquire of A while B holds the lock, and returns once A has taken its place.
pub(super) fn begin_waiting(trial: &mut AuditTrial<'_>, wait: Duration) -> Step {
    let (profile, lease, since) = (trial.profile, trial.profile.lease(), Instant::now());
    trial.begin(A, Phase::Acquire, wait)?;
    // Its first request may only open a session, and a slow client joins the queue much later.
    let is_waiting = |traffic: &Traffic| {
        let own = traffic.exchanges.iter().filter(|exchange| exchange.client == A && exchange.sent > since);
        let sent: Vec<_> = own.flat_map(Exchange::significant).map(|request| &request.signature).collect();
        !sent.is_empty() && profile.waiting.iter().all(|target| sent.contains(&&target.signature))
    };
    if !trial.wait_for(JOIN_TIMEOUT.of(lease), is_waiting)? {
        return Err(Abort::Missed("A was not yet waiting when most of B's lease had passed".to_owned()));
    }
    trial.sleep(JOIN_MARGIN.of(lease))
}

/// Returns `false` if the adapter handles one request at a time, so that a waiter would block the holder's
/// release.
fn responds_during_acquire(trial: &mut AuditTrial<'_>, waiter: Caller) -> Step<bool> {
    trial.must_acquire(A)?;
    trial.begin(waiter, Phase::Acquire, PINGED_WAIT.of(trial.profile.lease()))?;
    trial.sleep(PING_MARGIN.of(trial.profile.lease()))?;
    trial.adapter(waiter.client)?.ping().map_err(Abort::Crashed)?;
    let is_concurrent = !trial.is_done_within(waiter, PING_MARGIN.of(trial.profile.lease()))?;
    trial.release_if_held(A)?;
    trial.release_if_held(waiter)?;
    Ok(is_concurrent)
}

/// Requires that every patient waiter get the lock in turn. The first waiter gives up while A holds the lock.
/// A then releases it, and queues behind the others.
fn serve(trial: &mut AuditTrial<'_>, mut waiters: Vec<Caller>) -> Step {
    let (lease, impatient) = (trial.profile.lease(), waiters[0]);
    trial.begin_evidence();
    trial.must_acquire(A)?;
    for &waiter in &waiters {
        let wait = if waiter == impatient { IMPATIENT_WAIT.of(lease) } else { LONG_WAIT };
        trial.begin(waiter, Phase::Acquire, wait)?;
        trial.sleep(SCRIPT_POLL)?;
    }
    trial.sleep(QUEUEING_TIME.of(lease))?;
    trial.release_if_held(A)?;
    // A's new attempt could wake the others and hide a lost wake-up, so it follows their first grant.
    let (mut returning, mut freed) = (Some(Caller::from(A)), Instant::now());
    while let Some(&first) = waiters.first() {
        if freed.elapsed() > HANG_TIMEOUT.max(trial.profile.acquire_timeout()) {
            let name = lock(&trial.log).name_of(first);
            let (free, error) = (span(freed.elapsed()), last_error(trial, first));
            trial.fail_after_waiting(
                Check::Waiters,
                format!("{name} still waits {free} after the last release{error}."),
            );
            break;
        }
        trial.sleep(POLL)?;
        for waiter in std::mem::take(&mut waiters) {
            if !trial.is_done_within(waiter, Duration::ZERO)? {
                waiters.push(waiter);
            } else if trial.holds(waiter) {
                if let Some(next) = returning.take() {
                    trial.begin(next, Phase::Acquire, LONG_WAIT)?;
                    waiters.push(next);
                }
                trial.sleep(HOLD_TIME.of(lease))?;
                trial.release_if_held(waiter)?;
                freed = Instant::now();
            } else if waiter != impatient {
                // The library limits its wait, or refuses a long one.
                trial.begin(waiter, Phase::Acquire, SHORT_ACQUIRE.of(lease))?;
                waiters.push(waiter);
            }
        }
    }
    trial.pass(Check::Waiters);
    Ok(())
}
