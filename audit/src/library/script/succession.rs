//! The experiments in which the lock is granted several times during a fault.
//!
//! [`stale_waiter`] looks for a waiter that takes the end of the lock that it watched for its own turn,
//! although a new holder has come since. [`rotating_majority`] looks for Redlock tokens that go backwards,
//! because each server counts only the grants that reach it. `invariants` judges both from the log.

use std::time::{Duration, Instant};

use fencepost_servers::tap::{Effect, Exchange, Interference};

use super::faults::{FAN_OUT, arm, wait_for_fault};
use super::waiters::begin_waiting;
use crate::library::log::{A, B, Mark, Phase};
use crate::library::profile::Target;
use crate::library::timing::Ratio;
use crate::library::trial::{Abort, AuditTrial, Step};
use crate::testbed::POLL;

/// The servers that each grant does not reach. Counters that start equal are highest on server 2 after four
/// grants, and the fifth misses it.
const MINORITIES: [[usize; 2]; 5] = [[3, 4], [3, 4], [0, 1], [0, 1], [2, 4]];
/// The time, in leases, for which B keeps the lock after a stale waiter's fault has ended. A wrong grant to A
/// shows only within it, so it must leave A time to act, and end within B's lease.
pub(crate) const STALE_WAITER_WINDOW: Ratio = Ratio::new(1, 2);
/// The longest wait, in lock lifetimes, for a leftover record to expire. That takes one, and the second is a
/// margin.
const EXPIRY_WAIT: Ratio = Ratio::new(2, 1);
/// The interval at which the servers are read during that wait. It must be small beside a lease.
const READ_INTERVAL: Duration = POLL.saturating_mul(5);

/// Pauses A while it waits, or delays it at `target`. B then releases the lock and acquires it again. B holds
/// the lock whenever A can reach the server, so A must not acquire it.
pub(super) fn stale_waiter(trial: &mut AuditTrial<'_>, target: Option<&Target>) -> Step {
    let profile = trial.profile;
    trial.must_acquire(B)?;
    let held = Instant::now();
    // A's one acquire must still be waiting when the fault ends.
    let wait = profile.acquire_timeout() + profile.lifetime();
    if let Some(target) = target {
        arm(trial, target, Interference::HoldRequest);
        trial.begin(A, Phase::Acquire, wait)?;
        wait_for_fault(trial)?;
        trial.partition(0);
    } else {
        begin_waiting(trial, wait)?;
        trial.pause()?;
    }
    if !profile.is_valid(held, Instant::now()) {
        return Err(Abort::Missed("A was not yet waiting within B's lease".to_owned()));
    }
    if !profile.renews {
        trial.release_if_held(B)?;
    }
    // A's place in the queue expires first. If B queued behind A, B's entry would be too old to prove that
    // its new lease is intact.
    let end = Instant::now() + EXPIRY_WAIT.of(profile.lifetime());
    while Instant::now() < end && has_expiring_record(trial) {
        trial.sleep(READ_INTERVAL)?;
    }
    trial.release_if_held(B)?;
    // A waiter whose session lives on may keep its place, and B out.
    trial.acquire_within(B, EXPIRY_WAIT.of(profile.lifetime()))?;
    if target.is_some() {
        trial.mark(Mark::Heal);
        trial.heal();
    } else {
        trial.resume()?;
    }
    trial.is_done_within(A, STALE_WAITER_WINDOW.of(profile.lease()))?;
    trial.release_if_held(B)?;
    if trial.is_done_within(A, profile.lease())? {
        trial.release_if_held(A)?;
    }
    Ok(())
}

/// Returns `true` if a server has a record of A that will expire, such as its place in a queue.
fn has_expiring_record(trial: &AuditTrial<'_>) -> bool {
    let log = trial.current_log();
    let (changes, exchanges) = (&log.traffic.changes, &log.traffic.exchanges);
    changes.iter().enumerate().any(|(index, change)| {
        let mut later =
            changes[index..].iter().filter(|other| (other.node, &other.name) == (change.node, &change.name));
        change.effect == Effect::Created
            && change.remaining.is_some()
            && change.by.is_some_and(|by| exchanges[by].client == A)
            && !later.any(|other| matches!(other.effect, Effect::Expired | Effect::Deleted))
    })
}

/// Lets A and B take turns while each grant misses two servers. The servers keep their data, so tokens must
/// still increase.
pub(super) fn rotating_majority(trial: &mut AuditTrial<'_>) -> Step {
    let profile = trial.profile;
    for (minority, client) in MINORITIES.into_iter().zip([A, B].into_iter().cycle()) {
        trial.mark(Mark::Unreachable(minority));
        // The requests are lost, because a partition would deliver them later, and so even out the counters.
        let lose = move |exchange: &Exchange| {
            (exchange.is_significant() && minority.contains(&exchange.node))
                .then_some(Interference::LoseRequest)
        };
        trial.tap.iter().for_each(|tap| tap.set_trigger(Some(Box::new(lose))));
        trial.begin(client, Phase::Acquire, EXPIRY_WAIT.of(profile.lifetime()))?;
        if !(trial.is_done_within(client, profile.acquire_timeout())? && trial.holds(client)) {
            return Err(Abort::Missed("a client could not acquire the lock on three servers".to_owned()));
        }
        trial.begin(client, Phase::Release, Duration::ZERO)?;
        // A release may be waiting for the other two servers.
        if !trial.is_done_within(client, profile.lease())? {
            trial.disarm();
            trial.finish(client)?;
        }
        trial.sleep(FAN_OUT)?;
    }
    trial.disarm();
    Ok(())
}
