//! The experiments on renewals and manual extensions.

use std::time::{Duration, Instant};

use fencepost_scenarios::audit::Check;

use super::aftermath::{self, last_error};
use super::faults::reach;
use crate::audit::experiment::Rival;
use crate::audit::finding::{Finding, span};
use crate::audit::invariants;
use crate::audit::log::{A, B, Log, Mark, Phase};
use crate::audit::profile::{Profile, Target, trace};
use crate::audit::trial::{Abort, Step, Trial};
use crate::tap::{Change, Exchange, Interference};
use crate::testbed::POLL;
use crate::wire::{Access, Answer, Request};

pub(super) fn overstay(trial: &mut Trial<'_>) -> Step {
    trial.must_acquire(A)?;
    // One long call shows the library's own interval between attempts.
    let (held, window) = (Instant::now(), trial.profile.lifetime() * 3 / 2);
    if trial.call(B, Phase::Acquire, window)?
        || trial.acquire_within(B, window.saturating_sub(held.elapsed()))?
    {
        judge_lapse(trial, held);
        aftermath::after_takeover(trial)?;
    } else {
        trial.pass(Check::Renewal);
    }
    trial.let_go(A)?;
    trial.let_go(B).map(drop)
}

pub(super) fn long_hold(trial: &mut Trial<'_>) -> Step {
    trial.must_acquire(A)?;
    if aftermath::keeps_renewing(trial, Check::Renewal)? && aftermath::keeps_renewing(trial, Check::Renewal)?
    {
        // Each renewal may have added a lease to the remaining time.
        trial.kill(A);
        aftermath::lock_is_freed(trial, Check::Expiry)?;
    }
    trial.let_go(B)?;
    trial.let_go(A).map(drop)
}

/// The purpose of a holder's background request.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Intent {
    Unrelated,
    Unclear,
    Renewal,
}

/// Tells a renewal without effect from a client that does not renew, once B has taken a running holder's lock.
fn judge_lapse(trial: &mut Trial<'_>, held: Instant) {
    let (log, now) = (trial.current_log(), Instant::now());
    let intent =
        trace(&log, A, Phase::Renew, now).into_iter().map(|it| intent(&log, trial.profile, it, held)).max();
    let lost = format!("B acquires the lock after {}", span(now - held));
    match (trial.profile.adapter.renews, intent) {
        // A grant within the lease fails another check.
        _ if invariants::has_two_holders(&log, trial.profile) => {}
        (Some(false), _) | (None, None | Some(Intent::Unrelated)) => {}
        (_, Some(Intent::Renewal)) => {
            trial.fail(Check::Renewal, format!("{lost}, although A sends renewals."))
        }
        (Some(true), _) => {
            trial.fail(Check::Renewal, format!("{lost}, although the adapter says that A renews it."))
        }
        (None, Some(Intent::Unclear)) => {
            let reason = "A loses its lock while it sends requests that may be failed renewals; --verbose lists them. \
                          Add \"renews\": true or false to the response to setup";
            trial.observations.doubts.push((Check::Renewal, reason.to_owned()));
        }
    }
}

fn intent(log: &Log, profile: &Profile, exchange: &Exchange, held: Instant) -> Intent {
    let changes = || log.traffic.changes.iter();
    let granted = || changes().filter(|it| it.seen < held && profile.is_lock(log, it));
    let is_own = |it: &&Change| it.by.is_some_and(|by| std::ptr::eq(&log.traffic.exchanges[by], exchange));
    let (to_lock, beside): (Vec<_>, Vec<_>) =
        changes().filter(is_own).partition(|own| granted().any(|it| it.name == own.name));
    // The lock's hash or table can hold other things too, such as the job's progress.
    let writes_beside_lock = to_lock.is_empty() && !beside.is_empty();
    // A record's name begins with its key or table.
    let is_lock = |key: &String| granted().any(|record| record.name.split(' ').next() == Some(key));
    // A script that only reads may have stopped at an owner check, unless it has also been seen to succeed.
    let has_succeeded = |script: &Request| {
        let mut runs =
            log.traffic.exchanges.iter().filter(|it| it.client == A && it.sent > held && it.script.is_some());
        runs.any(|run| {
            run.significant().any(|it| it.signature == script.signature)
                && run.responses.iter().all(|it| it.summary.answer == Answer::Yes)
        })
    };
    let of = |request: &Request| match request.access {
        Access::Ping | Access::Read | Access::Subscribe => Intent::Unrelated,
        Access::Script
            if exchange.is_preliminary() || exchange.script.is_some() && has_succeeded(request) =>
        {
            Intent::Unrelated
        }
        Access::Store if request.keys.iter().any(is_lock) && !writes_beside_lock => Intent::Renewal,
        _ => Intent::Unclear,
    };
    exchange.significant().chain(exchange.script.iter().flatten()).map(of).max().unwrap_or(Intent::Unrelated)
}

pub(super) fn extension(trial: &mut Trial<'_>) -> Step {
    trial.must_acquire(A)?;
    outlast_by_extension(trial, Instant::now())?;
    trial.let_go(B)?;
    trial.let_go(A).map(drop)
}

fn must_extend(trial: &mut Trial<'_>) -> Step {
    if trial.call(A, Phase::Extend, Duration::ZERO)? {
        return Ok(());
    }
    Err(Abort::Missed(format!("A's extension of a lock that it holds fails{}", last_error(trial, A))))
}

/// Requires that one extension keep A's lock beyond the lease that began at `held`.
pub(super) fn outlast_by_extension(trial: &mut Trial<'_>, held: Instant) -> Step {
    let (profile, lease) = (trial.profile, trial.profile.lease());
    trial.sleep(profile.extension_delay().saturating_sub(held.elapsed()))?;
    let extended = Instant::now();
    must_extend(trial)?;
    // B comes after the end of the first lease, and well before that of the second.
    trial.sleep(profile.extension_delay().saturating_sub(extended.elapsed()))?;
    if trial.call(B, Phase::Acquire, lease / 5)? {
        if extended.elapsed() > profile.lease() * 9 / 10 {
            return Err(Abort::Missed("B's acquire outlasted the extended lease".to_owned()));
        }
        let (lease, after) = (span(profile.requested), span(extended.elapsed()));
        let explanation = format!("A extends its lease to {lease}, but B acquires the lock {after} later.");
        trial.observations.findings.push(Finding::proven(Check::Renewal, Instant::now(), explanation));
    }
    trial.pass(Check::Renewal);
    Ok(())
}

/// Lets B take the lock that A holds. That needs a pause only if A renews.
pub(super) fn outlast_lease(trial: &mut Trial<'_>, rival: Rival) -> Step {
    let profile = trial.profile;
    if profile.renews {
        trial.pause()?;
    }
    if !trial.acquire_within(B, profile.patience())? {
        return Err(Abort::Missed("A's lock did not expire".to_owned()));
    }
    // An extension of B's lock must be large enough to see.
    trial.sleep(profile.lease() / 20)?;
    if rival == Rival::HasReleased {
        trial.let_go(B)?;
    }
    if profile.renews { trial.resume() } else { Ok(()) }
}

pub(super) fn late_extension(trial: &mut Trial<'_>, rival: Rival) -> Step {
    trial.must_acquire(A)?;
    // A refusal proves nothing if every extension is refused.
    must_extend(trial)?;
    outlast_lease(trial, rival)?;
    trial.call(A, Phase::Extend, Duration::ZERO)?;
    trial.pass(Check::LossReported);
    aftermath::recover(trial, Check::Recovery).map(drop)
}

/// The delay is short, so that neither the lease nor a usual timeout ends.
pub(super) fn release_in_flight(
    trial: &mut Trial<'_>,
    target: &Target,
    delay: Interference,
    acquires_again: bool,
) -> Step {
    let lease = trial.profile.lease();
    // A first release may have to load code or a script, for which the delay leaves no time.
    trial.must_acquire(A)?;
    trial.let_go(A)?;
    trial.begin_proof();
    reach(trial, target, delay)?;
    if overtakes(trial, Phase::Release)? && acquires_again {
        // The renewal finds no lock, and A hears of that only once it holds the lock again.
        trial.cluster.iter().for_each(|cluster| cluster.deliver_delayed_requests(A));
        trial.wait_for(lease / 4, |it| {
            it.exchanges.iter().all(|it| it.fault.is_none() || it.ended.is_some())
        })?;
        overtakes(trial, Phase::Acquire)?;
    }
    trial.mark(Mark::Heal);
    trial.heal();
    if acquires_again && was_too_slow(&trial.current_log(), trial.profile) {
        let reason =
            "those calls took so long that the renewal may have timed out; lower --parallel or raise --lease";
        trial.observations.doubts.push((Check::Renewal, reason.to_owned()));
    }
    trial.finish(A)?;
    if !acquires_again {
        // A grant to B would end a renewal that has outlived the release.
        trial.sleep(trial.profile.renewal_period.unwrap_or(lease / 2) * 3 / 2)?;
    } else if trial.holds(A) || trial.acquire_within(A, lease / 4)? {
        aftermath::keeps_renewing(trial, Check::Renewal)?;
    }
    aftermath::recover(trial, Check::Recovery).map(drop)
}

/// Begins a call of A, and returns `true` if it ends. It may instead wait for the renewal, or share its connection.
fn overtakes(trial: &mut Trial<'_>, phase: Phase) -> Step<bool> {
    let quarter = trial.profile.lease() / 4;
    trial.begin(A, phase, quarter)?;
    trial.is_done_within(A, quarter)
}

/// Returns `true` if A's calls overtook its delayed renewal, but only after a usual timeout. A client that keeps its
/// connection does not show that timeout, and ignores the response that the experiment is about.
fn was_too_slow(log: &Log, profile: &Profile) -> bool {
    let mut requests = log.traffic.exchanges.iter().filter(|it| it.client == A && it.is_significant());
    let Some(delayed) = requests.find(|it| it.fault.is_some()) else { return false };
    // A release may cancel the renewal, or wait for its timeout.
    let released = log.calls_of(A).rfind(|it| it.phase == Phase::Release).and_then(|it| it.ended());
    let late = Some(delayed.sent + profile.lease() / 5)..log.marked(Mark::Heal);
    delayed.abandoned.is_none_or(|time| released.is_some_and(|it| it + POLL < time))
        && requests.any(|it| late.contains(&it.ended) && profile.phase(log, it) != Some(Phase::Renew))
}
