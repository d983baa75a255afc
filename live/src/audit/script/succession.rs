//! The experiments in which the lock is granted several times during a fault.

use std::time::{Duration, Instant};

use super::faults::{FAN_OUT, arm, wait_for_fault};
use super::waiters::begin_waiting;
use crate::audit::log::{A, B, Mark, Phase};
use crate::audit::profile::Target;
use crate::audit::trial::{Abort, Step, Trial};
use crate::tap::{Effect, Exchange, Interference};
use crate::testbed::POLL;

/// The servers that each grant does not reach. Counters that start equal are highest on server 2 after four grants, and
/// the fifth misses it.
const MINORITIES: [[usize; 2]; 5] = [[3, 4], [3, 4], [0, 1], [0, 1], [2, 4]];

/// B holds the lock whenever A can reach the server, so A must not acquire it.
pub(super) fn stale_waiter(trial: &mut Trial<'_>, target: Option<&Target>) -> Step {
    let profile = trial.profile;
    trial.must_acquire(B)?;
    let held = Instant::now();
    let wait = profile.patience() + profile.lifetime();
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
        trial.let_go(B)?;
    }
    // If B queued behind A, its entry would be too old to prove that its new lease is intact.
    let end = Instant::now() + profile.lifetime() * 2;
    while Instant::now() < end && has_expiring_record(trial) {
        trial.sleep(POLL * 5)?;
    }
    trial.let_go(B)?;
    // A waiter whose session lives on may keep its place, and B out.
    trial.acquire_within(B, profile.lifetime() * 2)?;
    if target.is_some() {
        trial.mark(Mark::Heal);
        trial.heal();
    } else {
        trial.resume()?;
    }
    trial.is_done_within(A, profile.lease() / 2)?;
    trial.let_go(B)?;
    if trial.is_done_within(A, profile.lease())? {
        trial.let_go(A)?;
    }
    Ok(())
}

/// Returns `true` if a server has a record of A that will expire, such as its place in a queue.
fn has_expiring_record(trial: &Trial<'_>) -> bool {
    let log = trial.current_log();
    let (changes, exchanges) = (&log.traffic.changes, &log.traffic.exchanges);
    changes.iter().enumerate().any(|(index, change)| {
        let mut later =
            changes[index..].iter().filter(|it| (it.node, &it.name) == (change.node, &change.name));
        change.effect == Effect::Created
            && change.remaining.is_some()
            && change.by.is_some_and(|by| exchanges[by].client == A)
            && !later.any(|it| matches!(it.effect, Effect::Expired | Effect::Deleted))
    })
}

/// The servers keep their data, so tokens must still increase.
pub(super) fn rotating_majority(trial: &mut Trial<'_>) -> Step {
    let profile = trial.profile;
    for (minority, client) in MINORITIES.into_iter().zip([A, B].into_iter().cycle()) {
        trial.mark(Mark::Unreachable(minority));
        // A partition would deliver the requests later, and so even out the counters.
        let lose = move |it: &Exchange| {
            (it.is_significant() && minority.contains(&it.node)).then_some(Interference::LoseRequest)
        };
        trial.tap.iter().for_each(|tap| tap.set_trigger(Some(Box::new(lose))));
        trial.begin(client, Phase::Acquire, profile.lifetime() * 2)?;
        if !(trial.is_done_within(client, profile.patience())? && trial.holds(client)) {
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
