//! The experiments that inject a fault into A.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use fencepost_scenarios::audit::Check;

use super::aftermath;
use crate::audit::experiment::{Outage, Rival};
use crate::audit::finding::span;
use crate::audit::log::{A, B, Mark, Phase};
use crate::audit::profile::Target;
use crate::audit::trial::{Abort, Step, Trial};
use crate::process::lock;
use crate::tap::{Effect, Exchange, Interference, Traffic};
use crate::testbed::POLL;
use crate::wire::Role;

/// The time for a client to send the same request to its other servers.
pub(super) const FAN_OUT: Duration = Duration::from_millis(40);

pub(super) fn kill(trial: &mut Trial<'_>, target: Option<&Target>) -> Step {
    match target {
        Some(target) => reach(trial, target, Interference::HoldResponse)?,
        None => trial.must_acquire(A)?,
    }
    trial.kill(A);
    trial.heal();
    aftermath::lock_is_freed(trial, Check::Expiry)?;
    trial.let_go(B).map(drop)
}

pub(super) fn lose(trial: &mut Trial<'_>, target: &Target, fault: Interference) -> Step {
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

/// Lets A try again after a grant that it has not heard of.
fn retry_over_own_key(trial: &mut Trial<'_>, lost: Instant) -> Step {
    let (log, lease) = (trial.current_log(), trial.profile.lease());
    let is_faulted = |index: usize| log.traffic.exchanges[index].fault.is_some();
    let mut granted = log.traffic.changes.iter().filter(|it| it.by.is_some_and(is_faulted));
    if !granted.any(|it| it.effect.is_write() && trial.profile.is_lock(&log, it)) {
        return Ok(());
    }
    let is_held = trial.holds(A) || trial.acquire_within(A, (lease / 2).saturating_sub(lost.elapsed()))?;
    let mut changes =
        trial.current_log().traffic.changes.into_iter().filter(|it| trial.profile.is_lock(&log, it));
    if !is_held || changes.any(|change| change.effect == Effect::Expired) {
        let explanation = "A misses its own grant, which blocks every client until it expires.";
        trial.fail(Check::OwnKey, explanation.to_owned());
    }
    trial.pass(Check::OwnKey);
    Ok(())
}

pub(super) fn outage(trial: &mut Trial<'_>, outage: &Outage, rival: Rival) -> Step {
    let profile = trial.profile;
    begin_outage(trial, outage)?;
    let window = if profile.granted.is_some() {
        profile.lifetime() * 3 / 2 + profile.lease() / 2
    } else {
        profile.lease()
    };
    let is_taken = trial.acquire_within(B, window)?;
    let taken = Instant::now();
    // A's deadline may lie a little after the server's, and an extension of B's lock must be large enough to see.
    trial.sleep(profile.lease() / 20)?;
    if is_taken && !outage.is_pause() && *outage != Outage::Restart {
        check_beyond_deadline(trial)?;
    }
    if rival == Rival::HasReleased {
        trial.let_go(B)?;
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
    if trial.is_done_within(A, profile.lease() / 4)? && is_taken {
        aftermath::after_takeover(trial)?;
    }
    let check = if *outage == Outage::Restart { Check::Restart } else { Check::Recovery };
    if aftermath::recover(trial, check)?
        && matches!(outage, Outage::Pause | Outage::Restart)
        && rival == Rival::Holds
    {
        aftermath::keeps_renewing(trial, check)?;
    }
    trial.let_go(A)?;
    trial.let_go(B).map(drop)
}

pub(super) fn idle_restart(trial: &mut Trial<'_>) -> Step {
    // The first turn loads A's scripts. The second shows that A can lock again without a restart.
    for held in [trial.profile.renewal_period.unwrap_or_default() * 5 / 4, Duration::ZERO] {
        trial.must_acquire(A)?;
        trial.sleep(held)?;
        if !trial.let_go(A)? && trial.profile.is_release_effective {
            return Err(Abort::Missed("A's release failed before the restart".to_owned()));
        }
    }
    trial.sleep(FAN_OUT)?;
    trial.restart_servers()?;
    if aftermath::recover(trial, Check::Restart)? {
        aftermath::keeps_renewing(trial, Check::Restart)?;
    }
    trial.let_go(A)?;
    trial.let_go(B).map(drop)
}

fn begin_outage(trial: &mut Trial<'_>, outage: &Outage) -> Step {
    match outage {
        Outage::Hold(target, fault) => reach(trial, target, *fault)?,
        Outage::HoldAndReset(target) | Outage::PauseBefore(target) => {
            reach(trial, target, Interference::HoldRequest)?
        }
        Outage::HoldTakeover(target) | Outage::PauseTakeover(target) => {
            trial.must_acquire(B)?;
            trial.kill(B);
            arm(trial, target, Interference::HoldRequest);
            trial.begin(A, Phase::Acquire, trial.profile.patience())?;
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
        Outage::PartialPartition => trial.partition(2),
        _ => trial.partition(0),
    }
    match outage {
        Outage::Partition | Outage::PartialPartition => trial.mark(Mark::Partition),
        Outage::HoldTakeover(_) | Outage::PauseTakeover(_) => drop(trial.connect(B, "")?),
        _ => {}
    }
    Ok(())
}

/// Returns once the server has run the requests that were held back.
fn end_outage(trial: &mut Trial<'_>, outage: &Outage) -> Step {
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

fn deliver(trial: &Trial<'_>, mark: Mark) -> Step {
    let healed = Instant::now();
    trial.mark(mark);
    trial.heal();
    let is_due = |it: &&Exchange| it.client == A && it.sent < healed && it.is_significant();
    let is_over = |it: &Exchange| {
        let may_block = it.requests.iter().any(|request| request.role == Role::MayBlock);
        it.ended.is_some() || may_block && it.delivered.is_some_and(|time| time.elapsed() > FAN_OUT)
    };
    trial.wait_for(trial.profile.lease(), |it| it.exchanges.iter().filter(is_due).all(is_over)).map(drop)
}

fn check_beyond_deadline(trial: &mut Trial<'_>) -> Step {
    if !(trial.profile.adapter.can_check && trial.is_done_within(A, Duration::ZERO)? && trial.holds(A)) {
        return Ok(());
    }
    trial.begin(A, Phase::Check, Duration::ZERO)?;
    // A check that asks the server may not return yet, and claims nothing.
    if trial.is_done_within(A, trial.profile.lease() / 6)?
        && trial.last_call(A).is_some_and(|call| call.is_ok())
    {
        let explanation = "A's check still succeeds after the lease has ended and B has acquired the lock.";
        trial.fail(Check::LocalDeadline, explanation.to_owned());
    }
    trial.pass(Check::LocalDeadline);
    Ok(())
}

/// Runs A until `fault` strikes at the target. A's call may be unfinished.
pub(super) fn reach(trial: &mut Trial<'_>, target: &Target, fault: Interference) -> Step {
    arm(trial, target, fault);
    match target.phase {
        Phase::Acquire if trial.profile.has_queue() => {
            trial.begin(A, target.phase, trial.profile.patience())?
        }
        Phase::Acquire => trial.begin(A, target.phase, trial.profile.lease() / 4)?,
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
pub(super) fn arm(trial: &Trial<'_>, target: &Target, fault: Interference) {
    let (log, target, mut counts) = (Arc::clone(&trial.log), target.clone(), BTreeMap::new());
    let trigger = move |exchange: &Exchange| {
        if exchange.client != A || lock(&log).phase(exchange) != Some(target.phase) {
            return None;
        }
        let count = counts.entry(exchange.store).or_insert(0);
        let before = *count;
        *count += exchange.significant().filter(|request| request.signature == target.signature).count();
        (before..*count).contains(&target.occurrence).then_some(fault)
    };
    if let Some(tap) = &trial.tap {
        tap.set_trigger(Some(Box::new(trigger)));
    }
}

pub(super) fn has_struck(traffic: &Traffic) -> bool {
    traffic
        .exchanges
        .iter()
        .any(|it| it.fault.is_some_and(|fault| fault.precedes_request() || it.ended.is_some()))
}

pub(super) fn wait_for_fault(trial: &Trial<'_>) -> Step {
    let patience = trial.profile.patience();
    if !trial.wait_for(patience, has_struck)? {
        return Err(Abort::Missed(format!(
            "the request to fault did not come within {}; --verbose lists the requests that came without a fault",
            span(patience)
        )));
    }
    // A brief delay has no time to spare, unless the request has other servers to reach.
    let is_brief =
        |it: &Exchange| matches!(it.fault, Some(Interference::DelayRequest | Interference::DelayResponse));
    let hurries = trial
        .tap
        .iter()
        .all(|tap| tap.nodes() == 1 && tap.with_traffic(|it| it.exchanges.iter().any(is_brief)));
    if trial.wait_for(if hurries { Duration::ZERO } else { FAN_OUT }, |traffic| {
        traffic.exchanges.iter().any(|it| it.fault.is_some() && it.is_preliminary())
    })? {
        return Err(Abort::Missed("the fault hit a request that the server did not run".to_owned()));
    }
    Ok(())
}
