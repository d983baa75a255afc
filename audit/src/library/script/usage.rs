//! Uses one client from two threads, re-entrantly, or for several locks.
//!
//! The server does not show which thread or lock name a request belongs to, so these scripts probe with B
//! instead. After A has released one of three locks, for example, B must get that one ([`frees`]) and be
//! refused the other two ([`keeps_all`]).

use std::time::{Duration, Instant};

use fencepost_scenarios::failure::checks::Check;
use fencepost_servers::process::lock;

use super::aftermath::last_error;
use super::renewal::{outlast_by_extension, outlast_lease};
use super::{removal, waiters};
use crate::library::experiment::{Rival, Usage};
use crate::library::finding::span;
use crate::library::log::{A, B, Caller, Mark, Phase, Scope};
use crate::library::timing::{PAST_EXPIRY, Ratio, SHORT_ACQUIRE};
use crate::library::trial::{Abort, AuditTrial, Step};
use crate::testbed::POLL;

const SECOND_THREAD: Caller = Caller { client: A, scope: Scope { thread: 1, lock: 0 } };
/// The `wait_ms`, in leases, of an acquire that must be refused. Several in a row must fit into the holder's
/// lease.
const REFUSAL_PROBE: Ratio = Ratio::new(1, 10);
/// The time, in leases, within which B must get a released lock. It is too short for an expiry to free the
/// lock instead.
const RELEASE_PROBE: Ratio = Ratio::new(1, 4);

pub(super) fn run(trial: &mut AuditTrial<'_>, usage: Usage) -> Step {
    // A library may load code and connect in its first acquire, for which A's lease leaves no time.
    trial.must_acquire(B)?;
    trial.release_if_held(B)?;
    trial.begin_evidence();
    match usage {
        Usage::SecondThread => second_thread(trial),
        Usage::StaleThread => stale_thread(trial),
        Usage::Extension => extension(trial),
        Usage::Reentry => reentry(trial),
        Usage::Names(released) => names(trial, released),
        Usage::LostName => lost_name(trial),
        Usage::WaitingClients => waiters::clients(trial),
        Usage::WaitingThreads => waiters::threads(trial),
    }
}

/// Requires that A's second thread be refused, and that the first can still keep and release the lock.
fn second_thread(trial: &mut AuditTrial<'_>) -> Step {
    trial.must_acquire(A)?;
    // A refused thread may still have replaced the holder's owner, or stopped its renewal.
    if keeps(trial, A.into(), SECOND_THREAD, Check::Threads)?
        && keeps_all(trial, &[A.into()], Check::Threads)?
    {
        frees(trial, A.into())?;
    }
    Ok(())
}

/// Requires that the release of a thread whose lease has ended leave the other thread's lock alone.
fn stale_thread(trial: &mut AuditTrial<'_>) -> Step {
    trial.must_acquire(A)?;
    outlast_lease(trial, Rival::HasReleased)?;
    // A local mutex may keep the second thread out until the first has released.
    let is_granted = trial.acquire_within(SECOND_THREAD, trial.profile.lease())?;
    trial.release_if_held(A)?;
    if !is_granted && !trial.acquire_within(SECOND_THREAD, trial.profile.acquire_timeout())? {
        let error = last_error(trial, SECOND_THREAD);
        trial.fail_after_waiting(
            Check::Recovery,
            format!("A's thread 1 cannot acquire the free lock{error}."),
        );
    } else if keeps_all(trial, &[SECOND_THREAD], Check::Threads)? {
        frees(trial, SECOND_THREAD)?;
    }
    Ok(())
}

/// Requires that A, having acquired the lock twice, keep it after the first release and free it with the
/// second.
fn reentry(trial: &mut AuditTrial<'_>) -> Step {
    trial.must_acquire(A)?;
    if !trial.call(A, Phase::Acquire, SHORT_ACQUIRE.of(trial.profile.lease()))? {
        let error = last_error(trial, A);
        return Err(Abort::Missed(format!(
            "the second acquire fails{error}, although the adapter offers re-entry"
        )));
    }
    trial.release_if_held(A)?;
    if !keeps_all(trial, &[A.into()], Check::Reentry)? {
        return Ok(());
    }
    frees(trial, A.into())?;
    // A count that is left over can keep the next grant from being renewed.
    let next = if trial.profile.adapter.has_threads { SECOND_THREAD } else { A.into() };
    if trial.observations.findings.is_empty() {
        trial.must_acquire(next)?;
        keeps_all(trial, &[next], Check::Reentry)?;
    }
    Ok(())
}

/// Lets A, which holds the lock of `setup`, acquire further ones up to `count`.
fn hold_names(trial: &mut AuditTrial<'_>, count: usize) -> Step<Vec<Caller>> {
    let holders: Vec<_> =
        (0..count).map(|lock| Caller { client: A, scope: Scope { thread: 0, lock } }).collect();
    for &holder in &holders[1..] {
        if !trial.call(holder, Phase::Acquire, SHORT_ACQUIRE.of(trial.profile.lease()))? {
            let error = last_error(trial, holder);
            return Err(Abort::Missed(format!(
                "A is refused a second name{error}, as if the adapter ignored `lock`"
            )));
        }
    }
    Ok(holders)
}

/// Requires that a manual extension reach the right lock, and not stop the background renewals.
fn extension(trial: &mut AuditTrial<'_>) -> Step {
    trial.must_acquire(A)?;
    let held = Instant::now();
    let holders = hold_names(trial, if trial.profile.adapter.has_names { 2 } else { 1 })?;
    outlast_by_extension(trial, held)?;
    if trial.profile.renews && !trial.holds(B) {
        keeps_all(trial, &holders, Check::Renewal)?;
    }
    Ok(())
}

/// Requires that releasing the lock with the index `released` free that one, and neither of the other two.
fn names(trial: &mut AuditTrial<'_>, released: usize) -> Step {
    trial.must_acquire(A)?;
    let mut holders = hold_names(trial, 3)?;
    frees(trial, holders.remove(released))?;
    if keeps_all(trial, &holders, Check::Names)? {
        holders.into_iter().try_for_each(|holder| frees(trial, holder))?;
    }
    Ok(())
}

/// Evicts the second of A's locks. A must go on renewing the first, and its `check` must report the loss of
/// the second.
fn lost_name(trial: &mut AuditTrial<'_>) -> Step {
    trial.must_acquire(A)?;
    let known = trial.current_log().traffic.changes;
    let (lost, evicted) = (hold_names(trial, 2)?[1], Instant::now());
    trial.mark(Mark::Eviction);
    if !removal::remove(trial, |name| known.iter().all(|change| change.name != name)) {
        return Err(Abort::Missed("the second lock had no key of its own to evict".to_owned()));
    }
    // The next renewal meets the loss, and may be the last.
    trial.sleep(trial.profile.renewal_period.unwrap_or_default())?;
    if keeps_all(trial, &[A.into()], Check::Names)?
        && trial.profile.adapter.can_check
        && trial.acquire_within(rival_of(lost), Duration::ZERO)?
        && trial.check(lost)?
    {
        let after = span(evicted.elapsed());
        trial.fail_after_waiting(
            Check::LossReported,
            format!("A's check of that lock still succeeds {after} later, while B holds it."),
        );
    }
    Ok(())
}

/// Returns B as a caller for the same lock name.
fn rival_of(holder: Caller) -> Caller {
    Caller { client: B, scope: Scope { thread: 0, ..holder.scope } }
}

/// Requires that B be refused each holder's lock now and, if the client renews, after the lease. Returns
/// `true` if it is.
fn keeps_all(trial: &mut AuditTrial<'_>, holders: &[Caller], check: Check) -> Step<bool> {
    let profile = trial.profile;
    for wait in [Duration::ZERO].into_iter().chain(profile.renews.then(|| PAST_EXPIRY.of(profile.lifetime())))
    {
        trial.sleep(wait)?;
        for &holder in holders {
            if !keeps(trial, holder, rival_of(holder), check)? {
                return Ok(false);
            }
        }
    }
    trial.pass(check);
    Ok(true)
}

/// Returns `true` if `rival` is refused the holder's lock. Otherwise, `check` fails.
fn keeps(trial: &mut AuditTrial<'_>, holder: Caller, rival: Caller, check: Check) -> Step<bool> {
    if !trial.call(rival, Phase::Acquire, REFUSAL_PROBE.of(trial.profile.lease()).max(POLL))? {
        return Ok(true);
    }
    ensure_within_lease(trial, holder)?;
    let [holder, rival] = [holder, rival].map(|caller| lock(&trial.log).name_of(caller));
    trial.fail(
        check,
        format!("{rival} acquires a lock that {holder} has not released, and should still have."),
    );
    Ok(false)
}

/// Requires that a release succeed, and that B then get the lock without waiting for it to expire.
fn frees(trial: &mut AuditTrial<'_>, holder: Caller) -> Step {
    let (name, rival) = (lock(&trial.log).name_of(holder), rival_of(holder));
    // This matters only if the release fails, as it may after the lease has ended.
    let in_time = ensure_within_lease(trial, holder);
    let window = RELEASE_PROBE.of(trial.profile.lease());
    if !trial.release_if_held(holder)? {
        in_time?;
        let error = last_error(trial, holder);
        trial.fail(Check::Release, format!("{name} cannot release a lock that it holds{error}."));
    } else if !trial.acquire_within(rival, window)? {
        let waited = span(window);
        trial.fail(Check::Release, format!("{name} releases a lock, but B cannot acquire it for {waited}."));
    }
    trial.release_if_held(rival).map(drop)
}

/// Aborts the script if the holder's lease may have ended, since losing the lock is then no defect.
fn ensure_within_lease(trial: &AuditTrial<'_>, holder: Caller) -> Step {
    let (profile, now) = (trial.profile, Instant::now());
    let tenure = lock(&trial.log).tenure_at(holder, now);
    if profile.renews || tenure.is_some_and(|tenure| profile.is_valid(tenure.invoked, now)) {
        return Ok(());
    }
    Err(Abort::Missed("the calls took longer than A's lease".to_owned()))
}
