//! The experiments on renewals and manual extensions.
//!
//! A *renewal* is sent by the library in the background, and an *extension* when the application calls
//! `extend`. Either must keep the lock beyond its first lease. Neither may outlive a release, or succeed
//! after B has taken over. The logs of [`overstay`] and [`extension`] also give the profile their requests.

use std::time::{Duration, Instant};

use fencepost_scenarios::failure::checks::Check;
use fencepost_servers::tap::{Exchange, Interference, RecordChange};
use fencepost_servers::wire::{Access, Answer, Request};

use super::aftermath::{self, last_error};
use super::faults::reach;
use crate::library::experiment::Rival;
use crate::library::finding::{Finding, Inconclusive, span};
use crate::library::invariants;
use crate::library::log::{A, B, Log, Mark, Phase};
use crate::library::profile::{Profile, Target, trace};
use crate::library::timing::{ASSUMED_RENEWAL_PERIOD, PAST_EXPIRY, Ratio, SHORT_ACQUIRE, VISIBLE_EXTENSION};
use crate::library::trial::{Abort, AuditTrial, Step};
use crate::testbed::POLL;

/// The time, in leases, for which B tries to take an extended lock. B starts just over half a lease after the
/// extension, and must be done within [`EXTENSION_VALIDITY`].
const EXTENSION_PROBE: Ratio = Ratio::new(1, 5);
/// The part of a lease for which an extension must certainly hold. A later grant to B proves nothing.
const EXTENSION_VALIDITY: Ratio = Ratio::new(9, 10);
/// The time, in leases, that each step gets while a renewal is delayed. It is short, so that the lease does
/// not end meanwhile.
const OVERTAKE_WINDOW: Ratio = Ratio::new(1, 4);
/// The wait after a release, in renewal periods, in which a renewal that has outlived it is sent again.
const LEFTOVER_RENEWAL_WAIT: Ratio = Ratio::new(3, 2);
/// The delay, in leases, after which a renewal may have timed out. It lies just below a usual request
/// timeout, such as the quarter of a lease that Redisson's adapter sets.
const RENEWAL_TIMEOUT_MIN: Ratio = Ratio::new(1, 5);

/// Lets B wait while A keeps the lock beyond its lease. B gets the lock unless A renews it.
pub(super) fn overstay(trial: &mut AuditTrial<'_>) -> Step {
    trial.must_acquire(A)?;
    // One long call shows the library's own interval between attempts.
    let (held, window) = (Instant::now(), PAST_EXPIRY.of(trial.profile.lifetime()));
    if trial.call(B, Phase::Acquire, window)?
        || trial.acquire_within(B, window.saturating_sub(held.elapsed()))?
    {
        judge_lapse(trial, held);
        aftermath::after_takeover(trial)?;
    } else {
        trial.pass(Check::Renewal);
    }
    trial.release_if_held(A)?;
    trial.release_if_held(B).map(drop)
}

/// Requires that A keep the lock for two and a half leases, which a single renewal cannot achieve, and that
/// the lock then expire after A's death.
pub(super) fn long_hold(trial: &mut AuditTrial<'_>) -> Step {
    trial.must_acquire(A)?;
    if aftermath::keeps_renewing(trial, Check::Renewal)? && aftermath::keeps_renewing(trial, Check::Renewal)?
    {
        // Each renewal may have added a lease to the remaining time.
        trial.kill(A);
        aftermath::lock_is_freed(trial, Check::Expiry)?;
    }
    trial.release_if_held(B)?;
    trial.release_if_held(A).map(drop)
}

/// The purpose of a holder's background request. Of several, the greatest stands for all.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Intent {
    Unrelated,
    Unclear,
    Renewal,
}

/// Decides why B has taken the lock of a running holder. That is expected of a client that does not renew,
/// and fails `renewal` if A sends renewals or its adapter says that it does.
fn judge_lapse(trial: &mut AuditTrial<'_>, held: Instant) {
    let (log, now) = (trial.current_log(), Instant::now());
    let intent = trace(&log, A, Phase::Renew, now)
        .into_iter()
        .map(|exchange| intent(&log, trial.profile, exchange, held))
        .max();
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
            trial
                .observations
                .inconclusive
                .push(Inconclusive { check: Check::Renewal, reason: reason.to_owned() });
        }
    }
}

/// Classifies an exchange that A sent in the background, after its grant at `held`. A `PEXPIRE` of the lock's
/// key is a renewal, a `GET` is unrelated, and a write to another key is unclear.
fn intent(log: &Log, profile: &Profile, exchange: &Exchange, held: Instant) -> Intent {
    let changes = || log.traffic.changes.iter();
    let granted = || changes().filter(|change| change.seen < held && profile.is_lock(log, change));
    let is_own = |change: &&RecordChange| {
        change.by.is_some_and(|by| std::ptr::eq(&log.traffic.exchanges[by], exchange))
    };
    let (to_lock, beside): (Vec<_>, Vec<_>) =
        changes().filter(is_own).partition(|own| granted().any(|change| change.name == own.name));
    // The lock's hash or table can hold other things too, such as the job's progress.
    let writes_beside_lock = to_lock.is_empty() && !beside.is_empty();
    // A record's name begins with its key or table.
    let is_lock = |key: &String| granted().any(|record| record.name.split(' ').next() == Some(key));
    // A script that only reads may have stopped at an owner check, unless it has also been seen to succeed.
    let has_succeeded = |script: &Request| {
        let mut runs = log
            .traffic
            .exchanges
            .iter()
            .filter(|run| run.client == A && run.sent > held && run.script.is_some());
        runs.any(|run| {
            run.significant().any(|request| request.signature == script.signature)
                && run.responses.iter().all(|response| response.summary.answer == Answer::Yes)
        })
    };
    let intent_of = |request: &Request| match request.access {
        Access::Ping | Access::Read | Access::Subscribe => Intent::Unrelated,
        Access::Script
            if exchange.is_preliminary() || exchange.script.is_some() && has_succeeded(request) =>
        {
            Intent::Unrelated
        }
        Access::Store if request.keys.iter().any(is_lock) && !writes_beside_lock => Intent::Renewal,
        _ => Intent::Unclear,
    };
    exchange
        .significant()
        .chain(exchange.script.iter().flatten())
        .map(intent_of)
        .max()
        .unwrap_or(Intent::Unrelated)
}

/// Requires that a manual extension keep the lock, without a fault.
pub(super) fn extension(trial: &mut AuditTrial<'_>) -> Step {
    trial.must_acquire(A)?;
    outlast_by_extension(trial, Instant::now())?;
    trial.release_if_held(B)?;
    trial.release_if_held(A).map(drop)
}

fn must_extend(trial: &mut AuditTrial<'_>) -> Step {
    if trial.call(A, Phase::Extend, Duration::ZERO)? {
        return Ok(());
    }
    Err(Abort::Missed(format!("A's extension of a lock that it holds fails{}", last_error(trial, A))))
}

/// Requires that one extension keep A's lock beyond the lease that began at `held`.
pub(super) fn outlast_by_extension(trial: &mut AuditTrial<'_>, held: Instant) -> Step {
    let (profile, lease) = (trial.profile, trial.profile.lease());
    trial.sleep(profile.extension_delay().saturating_sub(held.elapsed()))?;
    let extended = Instant::now();
    must_extend(trial)?;
    // B comes after the end of the first lease, and well before that of the second.
    trial.sleep(profile.extension_delay().saturating_sub(extended.elapsed()))?;
    if trial.call(B, Phase::Acquire, EXTENSION_PROBE.of(lease))? {
        if extended.elapsed() > EXTENSION_VALIDITY.of(profile.lease()) {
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
pub(super) fn outlast_lease(trial: &mut AuditTrial<'_>, rival: Rival) -> Step {
    let profile = trial.profile;
    if profile.renews {
        trial.pause()?;
    }
    if !trial.acquire_within(B, profile.acquire_timeout())? {
        return Err(Abort::Missed("A's lock did not expire".to_owned()));
    }
    trial.sleep(VISIBLE_EXTENSION.of(profile.lease()))?;
    if rival == Rival::HasReleased {
        trial.release_if_held(B)?;
    }
    if profile.renews { trial.resume() } else { Ok(()) }
}

/// Lets A extend its lock after B has taken it. `invariants` judges whether that succeeded or changed B's
/// lock.
pub(super) fn late_extension(trial: &mut AuditTrial<'_>, rival: Rival) -> Step {
    trial.must_acquire(A)?;
    // A refusal proves nothing if every extension is refused.
    must_extend(trial)?;
    outlast_lease(trial, rival)?;
    trial.call(A, Phase::Extend, Duration::ZERO)?;
    trial.pass(Check::LossReported);
    aftermath::recover(trial, Check::Recovery).map(drop)
}

/// Lets A release the lock while its renewal is delayed.
///
/// The late renewal must not recreate the lock, or schedule another renewal. If A `acquires_again`, the
/// renewal's failure must not stop the renewals of the new grant. The delay is short, so that neither the
/// lease nor a usual timeout ends.
pub(super) fn release_in_flight(
    trial: &mut AuditTrial<'_>,
    target: &Target,
    delay: Interference,
    acquires_again: bool,
) -> Step {
    let lease = trial.profile.lease();
    // A first release may have to load code or a script, for which the delay leaves no time.
    trial.must_acquire(A)?;
    trial.release_if_held(A)?;
    trial.begin_evidence();
    reach(trial, target, delay)?;
    if overtakes(trial, Phase::Release)? && acquires_again {
        // The renewal finds no lock, and A hears of that only once it holds the lock again.
        trial.cluster.iter().for_each(|cluster| cluster.deliver_delayed_requests(A));
        trial.wait_for(OVERTAKE_WINDOW.of(lease), |traffic| {
            traffic.exchanges.iter().all(|exchange| exchange.fault.is_none() || exchange.ended.is_some())
        })?;
        overtakes(trial, Phase::Acquire)?;
    }
    trial.mark(Mark::Heal);
    trial.heal();
    if acquires_again && was_too_slow(&trial.current_log(), trial.profile) {
        let reason =
            "those calls took so long that the renewal may have timed out; lower --parallel or raise --lease";
        trial
            .observations
            .inconclusive
            .push(Inconclusive { check: Check::Renewal, reason: reason.to_owned() });
    }
    trial.finish(A)?;
    if !acquires_again {
        // B waits, because a grant to B would end a renewal that has outlived the release.
        let period = trial.profile.renewal_period.unwrap_or(ASSUMED_RENEWAL_PERIOD.of(lease));
        trial.sleep(LEFTOVER_RENEWAL_WAIT.of(period))?;
    } else if trial.holds(A) || trial.acquire_within(A, SHORT_ACQUIRE.of(lease))? {
        aftermath::keeps_renewing(trial, Check::Renewal)?;
    }
    aftermath::recover(trial, Check::Recovery).map(drop)
}

/// Begins a call of A, and returns `true` if it ends. It may instead wait for the renewal, or share its
/// connection.
fn overtakes(trial: &mut AuditTrial<'_>, phase: Phase) -> Step<bool> {
    let window = OVERTAKE_WINDOW.of(trial.profile.lease());
    trial.begin(A, phase, window)?;
    trial.is_done_within(A, window)
}

/// Returns `true` if A's calls overtook its delayed renewal, but only after a usual timeout. A client that
/// keeps its connection does not show that timeout, and ignores the response that the experiment is about.
fn was_too_slow(log: &Log, profile: &Profile) -> bool {
    let mut exchanges =
        log.traffic.exchanges.iter().filter(|exchange| exchange.client == A && exchange.is_significant());
    let Some(delayed) = exchanges.find(|exchange| exchange.fault.is_some()) else { return false };
    let released = log.calls_of(A).rfind(|call| call.phase == Phase::Release).and_then(|call| call.ended());
    let late = Some(delayed.sent + RENEWAL_TIMEOUT_MIN.of(profile.lease()))..log.marked(Mark::Heal);
    // A release may cancel the renewal, or wait for its timeout. A hang-up by then is not the machine's
    // doing.
    let has_release_overtaken = delayed
        .abandoned
        .is_none_or(|abandoned| released.is_some_and(|released| released + POLL < abandoned));
    has_release_overtaken
        && exchanges.any(|exchange| {
            late.contains(&exchange.ended) && profile.phase(log, exchange) != Some(Phase::Renew)
        })
}
