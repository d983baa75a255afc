//! Lets many waiters queue for the lock, each of which must be served.

use std::time::{Duration, Instant};

use fencepost_scenarios::audit::Check;

use super::aftermath::last_error;
use crate::audit::finding::span;
use crate::audit::log::{A, B, CLIENTS, Caller, Phase, Scope};
use crate::audit::trial::{Abort, HANG, Step, Trial};
use crate::process::lock;
use crate::tap::{Exchange, Traffic};
use crate::testbed::POLL;

/// A waiter that timed out would try again, and so hide a lost wake-up.
const LONG_WAIT: Duration = Duration::from_secs(60);

pub(super) fn clients(trial: &mut Trial<'_>) -> Step {
    serve(trial, (B..CLIENTS.len()).map(Caller::from).collect())
}

pub(super) fn threads(trial: &mut Trial<'_>) -> Step {
    let thread = |(client, thread)| Caller(client, Scope { thread, lock: 0 });
    if !responds_during_acquire(trial, thread((B, 1)))? {
        return Ok(());
    }
    serve(trial, [(B, 0), (B, 1), (A, 1), (B, 2), (A, 2), (B, 3)].map(thread).into())
}

/// A dead waiter must not keep its place in a queue.
pub(super) fn dead(trial: &mut Trial<'_>) -> Step {
    let (lease, patience) = (trial.profile.lease(), trial.profile.patience());
    trial.must_acquire(B)?;
    // An entry may be meant to last as long as the wait.
    begin_waiting(trial, lease)?;
    trial.kill(A);
    trial.let_go(B)?;
    // A queue's timeout need not shrink with the lease.
    if !trial.acquire_within(B, HANG.max(patience))? {
        let (waited, error) = (span(HANG.max(patience)), last_error(trial, B));
        trial.fail_after_waiting(
            Check::Expiry,
            format!("B releases it, and then cannot acquire it for {waited}{error}."),
        );
    }
    trial.let_go(B).map(drop)
}

/// Begins an acquire of A while B holds the lock, and returns once A has taken its place.
pub(super) fn begin_waiting(trial: &mut Trial<'_>, wait: Duration) -> Step {
    let (profile, lease, since) = (trial.profile, trial.profile.lease(), Instant::now());
    trial.begin(A, Phase::Acquire, wait)?;
    // Its first request may only open a session, and a slow client joins the queue much later.
    let is_waiting = |traffic: &Traffic| {
        let own = traffic.exchanges.iter().filter(|exchange| exchange.client == A && exchange.sent > since);
        let sent = Vec::from_iter(own.flat_map(Exchange::significant).map(|request| &request.signature));
        !sent.is_empty() && profile.waiting.iter().all(|target| sent.contains(&&target.signature))
    };
    if !trial.wait_for(lease * 3 / 4, is_waiting)? {
        return Err(Abort::Missed("A was not yet waiting when most of B's lease had passed".to_owned()));
    }
    trial.sleep(lease / 8)
}

/// Returns `false` if the adapter handles one request at a time, so that a waiter would block the holder's release.
fn responds_during_acquire(trial: &mut Trial<'_>, waiter: Caller) -> Step<bool> {
    trial.must_acquire(A)?;
    trial.begin(waiter, Phase::Acquire, trial.profile.lease() / 2)?;
    trial.sleep(trial.profile.lease() / 10)?;
    trial.adapter(waiter.0)?.ping().map_err(Abort::Crashed)?;
    let is_concurrent = !trial.is_done_within(waiter, trial.profile.lease() / 10)?;
    trial.let_go(A)?;
    trial.let_go(waiter)?;
    Ok(is_concurrent)
}

/// The first waiter gives up while A holds the lock. A then releases it, and queues behind the others.
fn serve(trial: &mut Trial<'_>, mut waiters: Vec<Caller>) -> Step {
    let (lease, impatient) = (trial.profile.lease(), waiters[0]);
    trial.begin_proof();
    trial.must_acquire(A)?;
    for &waiter in &waiters {
        trial.begin(waiter, Phase::Acquire, if waiter == impatient { lease / 5 } else { LONG_WAIT })?;
        trial.sleep(POLL / 2)?;
    }
    trial.sleep(lease / 4)?;
    trial.let_go(A)?;
    // A new attempt could wake the others, so it follows their first grant.
    let (mut returning, mut freed) = (Some(Caller::from(A)), Instant::now());
    while let Some(&first) = waiters.first() {
        if freed.elapsed() > HANG.max(trial.profile.patience()) {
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
                // Any waiter that woke at the same time gets its chance to enter.
                trial.sleep(lease / 20)?;
                trial.let_go(waiter)?;
                freed = Instant::now();
            } else if waiter != impatient {
                // The library limits its wait, or refuses a long one.
                trial.begin(waiter, Phase::Acquire, lease / 4)?;
                waiters.push(waiter);
            }
        }
    }
    trial.pass(Check::Waiters);
    Ok(())
}
