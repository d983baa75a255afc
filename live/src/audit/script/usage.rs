//! Uses one client from two threads, twice over, or for several locks.

use std::time::{Duration, Instant};

use fencepost_scenarios::audit::Check;

use super::aftermath::last_error;
use super::renewal::{outlast_by_extension, outlast_lease};
use super::{removal, waiters};
use crate::audit::experiment::{Rival, Usage};
use crate::audit::finding::span;
use crate::audit::log::{A, B, Caller, Mark, Phase, Scope};
use crate::audit::trial::{Abort, Step, Trial};
use crate::process::lock;
use crate::testbed::POLL;

const SECOND_THREAD: Caller = Caller(A, Scope { thread: 1, lock: 0 });

pub(super) fn run(trial: &mut Trial<'_>, usage: Usage) -> Step {
    // A library may load code and connect in its first acquire, for which A's lease leaves no time.
    trial.must_acquire(B)?;
    trial.let_go(B)?;
    trial.begin_proof();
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

fn second_thread(trial: &mut Trial<'_>) -> Step {
    trial.must_acquire(A)?;
    // A refused thread may still have replaced the holder's owner, or stopped its renewal.
    if keeps(trial, A.into(), SECOND_THREAD, Check::Threads)?
        && keeps_all(trial, &[A.into()], Check::Threads)?
    {
        frees(trial, A.into())?;
    }
    Ok(())
}

fn stale_thread(trial: &mut Trial<'_>) -> Step {
    trial.must_acquire(A)?;
    outlast_lease(trial, Rival::HasReleased)?;
    // A local mutex may keep the second thread out until the first has released.
    let is_granted = trial.acquire_within(SECOND_THREAD, trial.profile.lease())?;
    trial.let_go(A)?;
    if !is_granted && !trial.acquire_within(SECOND_THREAD, trial.profile.patience())? {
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

fn reentry(trial: &mut Trial<'_>) -> Step {
    trial.must_acquire(A)?;
    if !trial.call(A, Phase::Acquire, trial.profile.lease() / 4)? {
        let error = last_error(trial, A);
        return Err(Abort::Missed(format!(
            "the second acquire fails{error}, although the adapter offers re-entry"
        )));
    }
    trial.let_go(A)?;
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
fn hold_names(trial: &mut Trial<'_>, count: usize) -> Step<Vec<Caller>> {
    let holders = Vec::from_iter((0..count).map(|lock| Caller(A, Scope { thread: 0, lock })));
    for &holder in &holders[1..] {
        if !trial.call(holder, Phase::Acquire, trial.profile.lease() / 4)? {
            let error = last_error(trial, holder);
            return Err(Abort::Missed(format!(
                "A is refused a second name{error}, as if the adapter ignored `lock`"
            )));
        }
    }
    Ok(holders)
}

fn extension(trial: &mut Trial<'_>) -> Step {
    trial.must_acquire(A)?;
    let held = Instant::now();
    let holders = hold_names(trial, if trial.profile.adapter.has_names { 2 } else { 1 })?;
    outlast_by_extension(trial, held)?;
    if trial.profile.renews && !trial.holds(B) {
        keeps_all(trial, &holders, Check::Renewal)?;
    }
    Ok(())
}

fn names(trial: &mut Trial<'_>, released: usize) -> Step {
    trial.must_acquire(A)?;
    let mut holders = hold_names(trial, 3)?;
    frees(trial, holders.remove(released))?;
    if keeps_all(trial, &holders, Check::Names)? {
        holders.into_iter().try_for_each(|holder| frees(trial, holder))?;
    }
    Ok(())
}

fn lost_name(trial: &mut Trial<'_>) -> Step {
    trial.must_acquire(A)?;
    let known = trial.current_log().traffic.changes;
    let (lost, evicted) = (hold_names(trial, 2)?[1], Instant::now());
    trial.mark(Mark::Eviction);
    if !removal::remove(trial, |name| known.iter().all(|it| it.name != name)) {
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

fn rival_of(holder: Caller) -> Caller {
    Caller(B, Scope { thread: 0, ..holder.1 })
}

/// Requires that B be refused each holder's lock now and, if the client renews, after the lease.
fn keeps_all(trial: &mut Trial<'_>, holders: &[Caller], check: Check) -> Step<bool> {
    let profile = trial.profile;
    for wait in [Duration::ZERO].into_iter().chain(profile.renews.then(|| profile.lifetime() * 3 / 2)) {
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

fn keeps(trial: &mut Trial<'_>, holder: Caller, rival: Caller, check: Check) -> Step<bool> {
    if !trial.call(rival, Phase::Acquire, (trial.profile.lease() / 10).max(POLL))? {
        return Ok(true);
    }
    ensure_within_lease(trial, holder)?;
    let [holder, rival] = [holder, rival].map(|it| lock(&trial.log).name_of(it));
    trial.fail(
        check,
        format!("{rival} acquires a lock that {holder} has not released, and should still have."),
    );
    Ok(false)
}

/// Requires that a release succeed, and that B then get the lock without waiting for it to expire.
fn frees(trial: &mut Trial<'_>, holder: Caller) -> Step {
    let (name, rival) = (lock(&trial.log).name_of(holder), rival_of(holder));
    let in_time = ensure_within_lease(trial, holder);
    let window = trial.profile.lease() / 4;
    if !trial.let_go(holder)? {
        in_time?;
        let error = last_error(trial, holder);
        trial.fail(Check::Release, format!("{name} cannot release a lock that it holds{error}."));
    } else if !trial.acquire_within(rival, window)? {
        let waited = span(window);
        trial.fail(Check::Release, format!("{name} releases a lock, but B cannot acquire it for {waited}."));
    }
    trial.let_go(rival).map(drop)
}

fn ensure_within_lease(trial: &Trial<'_>, holder: Caller) -> Step {
    let (profile, now) = (trial.profile, Instant::now());
    let tenure = lock(&trial.log).tenure_at(holder, now);
    if profile.renews || tenure.is_some_and(|it| profile.is_valid(it.invoked, now)) {
        return Ok(());
    }
    Err(Abort::Missed("the calls took longer than A's lease".to_owned()))
}
