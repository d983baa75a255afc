//! The experiments that kill, pause or partition A, lose one of its requests, or restart the servers.
//!
//! A fault at a request takes three steps, which other scripts use too. [`arm`] tells the tap the target,
//! such as the first `DEL` of a release. [`reach`] makes the calls that lead A to it. [`wait_for_fault`]
//! returns once the tap has injected the fault there.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use fencepost_scenarios::failure::checks::Check;
use fencepost_servers::process::lock;
use fencepost_servers::tap::{Effect, Exchange, Interference, Traffic};
use fencepost_servers::wire::Role;

use super::aftermath;
use crate::library::experiment::{MINORITY, Outage, Rival};
use crate::library::finding::span;
use crate::library::log::{A, B, Mark, Phase};
use crate::library::profile::Target;
use crate::library::timing::{PAST_EXPIRY, PAST_RENEWAL, Ratio, SHORT_ACQUIRE, VISIBLE_EXTENSION};
use crate::library::trial::{Abort, AuditTrial, Step};
use crate::testbed::POLL;

/// The time for a client to send the same request to its other servers.
pub(super) const FAN_OUT: Duration = Duration::from_millis(40);
/// The time after a lost response, in leases, within which A must get the lock. It ends well before A's
/// unnoticed grant expires, after which any client would succeed.
const OWN_KEY_WINDOW: Ratio = Ratio::new(1, 2);
/// The time, in leases, that B gets to take over beyond [`PAST_EXPIRY`]. It is a margin for B's own retries.
const TAKEOVER_MARGIN: Ratio = Ratio::new(1, 2);
/// The time, in leases, that A's call gets to return after an outage. It is short, because the steps after it
/// must fall within B's lease.
const RETURN_WAIT: Ratio = Ratio::new(1, 4);
/// The time, in leases, that a check gets while A cannot reach the server. One that uses only local state
/// returns at once, and the rest of B's lease is needed for the steps after it.
const LOCAL_CHECK_WAIT: Ratio = Ratio::new(1, 6);

/// Kills A while it holds the lock, or once the server has run `target`. B must then get the lock. A client
/// that sends `SETNX` and then `EXPIRE` fails if it is killed between them.
pub(super) fn kill(trial: &mut AuditTrial<'_>, target: Option<&Target>) -> Step {
    match target {
        Some(target) => reach(trial, target, Interference::HoldResponse)?,
        None => trial.must_acquire(A)?,
    }
    trial.kill(A);
    trial.heal();
    aftermath::lock_is_freed(trial, Check::Expiry)?;
    trial.release_if_held(B).map(drop)
}

/// Closes A's connection before a request or its response, and requires that both clients recover.
pub(super) fn lose(trial: &mut AuditTrial<'_>, target: &Target, fault: Interference) -> Step {
    reach(trial, target, fault)?;
    let lost = Instant::now();
    trial.finish(A)?;
    trial.disarm();
    match target.phase {
        Phase::Acquire => {
            if fault == Interference::LoseResponse {
                retry_over_own_key(trial, lost)?;
            }
            // A may have taken the error for a grant.
            if trial.holds(A) {
                trial.acquire_within(B, Duration::ZERO)?;
            }
        }
        Phase::Renew if !aftermath::keeps_renewing(trial, Check::RenewalRetry)? => {
            aftermath::after_takeover(trial)?
        }
        _ => {}
    }
    aftermath::recover(trial, Check::Recovery).map(drop)
}

/// Lets A try again after a grant that it has not heard of. A resent `SET NX`, for example, is refused
/// because of A's own key, which raises `own-key`.
fn retry_over_own_key(trial: &mut AuditTrial<'_>, lost: Instant) -> Step {
    let (log, lease) = (trial.current_log(), trial.profile.lease());
    let is_faulted = |index: usize| log.traffic.exchanges[index].fault.is_some();
    let mut granted = log.traffic.changes.iter().filter(|change| change.by.is_some_and(is_faulted));
    // If the faulted request did not write the lock, A has no grant to miss.
    if !granted.any(|change| change.effect.is_write() && trial.profile.is_lock(&log, change)) {
        return Ok(());
    }
    let is_held =
        trial.holds(A) || trial.acquire_within(A, OWN_KEY_WINDOW.of(lease).saturating_sub(lost.elapsed()))?;
    let mut changes =
        trial.current_log().traffic.changes.into_iter().filter(|change| trial.profile.is_lock(&log, change));
    if !is_held || changes.any(|change| change.effect == Effect::Expired) {
        let explanation = "A misses its own grant, which blocks every client until it expires.";
        trial.fail(Check::OwnKey, explanation.to_owned());
    }
    trial.pass(Check::OwnKey);
    Ok(())
}

/// Keeps A from the servers until B has taken the lock, then lets A go on, and requires that both clients
/// recover.
pub(super) fn outage(trial: &mut AuditTrial<'_>, outage: &Outage, rival: Rival) -> Step {
    let profile = trial.profile;
    begin_outage(trial, outage)?;
    // A lock without a lease does not expire, so B waits only briefly, and need not get it.
    let window = if profile.granted.is_some() {
        PAST_EXPIRY.of(profile.lifetime()) + TAKEOVER_MARGIN.of(profile.lease())
    } else {
        profile.lease()
    };
    let is_taken = trial.acquire_within(B, window)?;
    let taken = Instant::now();
    // A's deadline may lie a little after the server's, and an extension of B's lock must be large enough to
    // see.
    trial.sleep(VISIBLE_EXTENSION.of(profile.lease()))?;
    // A paused client cannot check, and a restart takes the lock before A's deadline.
    if is_taken && !outage.is_pause() && *outage != Outage::Restart {
        check_beyond_deadline(trial)?;
    }
    if rival == Rival::HasReleased {
        trial.release_if_held(B)?;
    }
    end_outage(trial, outage)?;
    if trial.holds(B) && !profile.renews && !profile.is_valid(taken, Instant::now()) {
        return Err(Abort::Missed(
            "the machine was too slow to end the fault within B's lease; raise --lease".to_owned(),
        ));
    }
    // A client that counts its lease from the response believes again in a lease that ended long ago.
    if is_taken
        && matches!(outage, Outage::Hold(target, Interference::HoldResponse) if target.phase.maintains())
    {
        trial.sleep(FAN_OUT)?;
        check_beyond_deadline(trial)?;
    }
    // An acquire may be waiting for B.
    if trial.is_done_within(A, RETURN_WAIT.of(profile.lease()))? && is_taken {
        aftermath::after_takeover(trial)?;
    }
    let check = if *outage == Outage::Restart { Check::Restart } else { Check::Recovery };
    if aftermath::recover(trial, check)?
        && matches!(outage, Outage::Pause | Outage::Restart)
        && rival == Rival::Holds
    {
        aftermath::keeps_renewing(trial, check)?;
    }
    trial.release_if_held(A)?;
    trial.release_if_held(B).map(drop)
}

/// Restarts the servers while the lock is free. Both clients must reconnect, and A must still renew.
pub(super) fn idle_restart(trial: &mut AuditTrial<'_>) -> Step {
    // The first turn loads A's scripts. The second shows that A can lock again without a restart.
    for held in [PAST_RENEWAL.of(trial.profile.renewal_period.unwrap_or_default()), Duration::ZERO] {
        trial.must_acquire(A)?;
        trial.sleep(held)?;
        if !trial.release_if_held(A)? && trial.profile.is_release_effective {
            return Err(Abort::Missed("A's release failed before the restart".to_owned()));
        }
    }
    trial.sleep(FAN_OUT)?;
    trial.restart_servers()?;
    if aftermath::recover(trial, Check::Restart)? {
        aftermath::keeps_renewing(trial, Check::Restart)?;
    }
    trial.release_if_held(A)?;
    trial.release_if_held(B).map(drop)
}

/// Brings A to the point at which the outage begins, and injects it.
fn begin_outage(trial: &mut AuditTrial<'_>, outage: &Outage) -> Step {
    match outage {
        Outage::Hold(target, fault) => reach(trial, target, *fault)?,
        Outage::HoldAndReset(target) | Outage::PauseBefore(target) => {
            reach(trial, target, Interference::HoldRequest)?
        }
        Outage::HoldTakeover(target) | Outage::PauseTakeover(target) => {
            trial.must_acquire(B)?;
            trial.kill(B);
            arm(trial, target, Interference::HoldRequest);
            trial.begin(A, Phase::Acquire, trial.profile.acquire_timeout())?;
            wait_for_fault(trial)?;
        }
        Outage::Pause | Outage::Partition | Outage::PartialPartition | Outage::Restart => {
            trial.must_acquire(A)?
        }
    }
    match outage {
        _ if outage.is_pause() => trial.pause()?,
        Outage::Restart => trial.restart_servers()?,
        // A client that asks its servers in turn must get to those that it reaches.
        Outage::PartialPartition => trial.partition(MINORITY),
        _ => trial.partition(0),
    }
    match outage {
        Outage::Partition | Outage::PartialPartition => trial.mark(Mark::Partition),
        // B restarts only after A's takeover has begun, so that a slow start cannot let the dead holder's
        // lock expire first.
        Outage::HoldTakeover(_) | Outage::PauseTakeover(_) => drop(trial.connect(B, "")?),
        _ => {}
    }
    Ok(())
}

/// Ends the outage, and returns once the server has run the requests that were held back.
fn end_outage(trial: &mut AuditTrial<'_>, outage: &Outage) -> Step {
    match outage {
        Outage::Pause => trial.resume(),
        Outage::Restart => Ok(()),
        // A finds the response when it wakes, as if it had only just sent the request.
        Outage::PauseBefore(_) | Outage::PauseTakeover(_) => {
            deliver(trial, Mark::Resume)?;
            trial.sleep(POLL)?;
            trial.adapter(A)?.resume();
            Ok(())
        }
        Outage::HoldAndReset(_) => {
            trial.reset_connections();
            deliver(trial, Mark::Heal)
        }
        _ => deliver(trial, Mark::Heal),
    }
}

/// Logs `mark`, restores A's link, and waits for at most a lease until the server has run what was held back.
/// A request that may block counts as run soon after its delivery.
fn deliver(trial: &AuditTrial<'_>, mark: Mark) -> Step {
    let healed = Instant::now();
    trial.mark(mark);
    trial.heal();
    let is_due =
        |exchange: &&Exchange| exchange.client == A && exchange.sent < healed && exchange.is_significant();
    let is_over = |exchange: &Exchange| {
        let may_block = exchange.requests.iter().any(|request| request.role == Role::MayBlock);
        exchange.ended.is_some()
            || may_block && exchange.delivered.is_some_and(|time| time.elapsed() > FAN_OUT)
    };
    trial
        .wait_for(trial.profile.lease(), |traffic| traffic.exchanges.iter().filter(is_due).all(is_over))
        .map(drop)
}

/// Calls A's `check` after B has taken over. It must not succeed, because A can tell from its own clock that
/// its lease has ended.
fn check_beyond_deadline(trial: &mut AuditTrial<'_>) -> Step {
    if !(trial.profile.adapter.can_check && trial.is_done_within(A, Duration::ZERO)? && trial.holds(A)) {
        return Ok(());
    }
    trial.begin(A, Phase::Check, Duration::ZERO)?;
    // A check that asks the server may not return yet, and claims nothing.
    if trial.is_done_within(A, LOCAL_CHECK_WAIT.of(trial.profile.lease()))?
        && trial.last_call(A).is_some_and(|call| call.is_ok())
    {
        let explanation = "A's check still succeeds after the lease has ended and B has acquired the lock.";
        trial.fail(Check::LocalDeadline, explanation.to_owned());
    }
    trial.pass(Check::LocalDeadline);
    Ok(())
}

/// Runs A until `fault` fires at the target. A's call may be unfinished.
pub(super) fn reach(trial: &mut AuditTrial<'_>, target: &Target, fault: Interference) -> Step {
    arm(trial, target, fault);
    match target.phase {
        Phase::Acquire if trial.profile.has_queue() => {
            trial.begin(A, target.phase, trial.profile.acquire_timeout())?
        }
        Phase::Acquire => trial.begin(A, target.phase, SHORT_ACQUIRE.of(trial.profile.lease()))?,
        Phase::Renew | Phase::Check => trial.must_acquire(A)?,
        _ => {
            trial.must_acquire(A)?;
            // As in the trace, where a renewal may have loaded the extension's script.
            if target.phase == Phase::Extend && trial.profile.renews {
                trial.sleep(trial.profile.extension_delay())?;
            }
            trial.begin(A, target.phase, Duration::ZERO)?;
        }
    }
    wait_for_fault(trial)
}

/// Makes the tap inject a fault at the target, once on each server.
pub(super) fn arm(trial: &AuditTrial<'_>, target: &Target, fault: Interference) {
    let (log, target, mut counts) = (Arc::clone(&trial.log), target.clone(), BTreeMap::new());
    let trigger = move |exchange: &Exchange| {
        if exchange.client != A || lock(&log).phase(exchange) != Some(target.phase) {
            return None;
        }
        // An exchange can hold several such requests. It is faulted if the target is among them.
        let count = counts.entry(exchange.store).or_insert(0);
        let before = *count;
        *count += exchange.significant().filter(|request| request.signature == target.signature).count();
        (before..*count).contains(&target.occurrence).then_some(fault)
    };
    if let Some(tap) = &trial.tap {
        tap.set_trigger(Some(Box::new(trigger)));
    }
}

/// Returns `true` if a fault has taken effect. One at a response has not until the server has run the
/// request.
pub(super) fn has_fault_fired(traffic: &Traffic) -> bool {
    traffic.exchanges.iter().any(|exchange| {
        exchange.fault.is_some_and(|fault| fault.precedes_request() || exchange.ended.is_some())
    })
}

/// Waits until the armed fault has fired, and has had time to do so on every server. Aborts the script if it
/// does not fire, or hits a request that the server did not run, as after `NOSCRIPT`.
pub(super) fn wait_for_fault(trial: &AuditTrial<'_>) -> Step {
    let timeout = trial.profile.acquire_timeout();
    if !trial.wait_for(timeout, has_fault_fired)? {
        return Err(Abort::Missed(format!(
            "the request to fault did not come within {}; --verbose lists the requests that came without a fault",
            span(timeout)
        )));
    }
    // A brief delay has no time to spare, unless the request has other servers to reach.
    let is_brief = |exchange: &Exchange| {
        matches!(exchange.fault, Some(Interference::DelayRequest | Interference::DelayResponse))
    };
    let is_urgent = trial
        .tap
        .iter()
        .all(|tap| tap.nodes() == 1 && tap.with_traffic(|traffic| traffic.exchanges.iter().any(is_brief)));
    let has_hit_preliminary = |traffic: &Traffic| {
        traffic.exchanges.iter().any(|exchange| exchange.fault.is_some() && exchange.is_preliminary())
    };
    if trial.wait_for(if is_urgent { Duration::ZERO } else { FAN_OUT }, has_hit_preliminary)? {
        return Err(Abort::Missed("the fault hit a request that the server did not run".to_owned()));
    }
    Ok(())
}
