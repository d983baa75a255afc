//! The steps of each experiment.
//!
//! `outcome` calls [`run`] with a new [`AuditTrial`]. A script makes calls, injects the fault, and brings the
//! clients into the state that the experiment is about. For a delayed release, `faults::outage` does this:
//!
//! ```text
//! reach           A acquires the lock and calls release, and the proxy holds back that request
//! acquire_within  B acquires the lock once A's lease has ended
//! end_outage      the request reaches the server
//! after_takeover  A tries to acquire the lock that B holds
//! recover         both release, and each must be able to acquire the lock again
//! ```
//!
//! A script mainly judges whether a client acts in time. `invariants` judges safety afterwards, from the log,
//! so many scripts make calls and ignore their results. A script that cannot reach its state returns
//! `Abort::Missed`, which makes its check inconclusive.
//!
//! This file also has the few scripts that fit no group.

mod aftermath;
mod election;
mod faults;
mod handover;
mod refusal;
mod removal;
mod renewal;
mod succession;
mod usage;
mod waiters;

use std::time::{Duration, Instant};

use fencepost_scenarios::failure::checks::Check;
use fencepost_servers::process::lock;

use super::experiment::Experiment;
use super::finding::{Finding, span};
use super::log::{A, B, Mark, Phase};
use super::timing::PAST_RENEWAL;
use super::trial::{Abort, AuditTrial, Step};
use handover::hand_over;
pub(super) use succession::STALE_WAITER_WINDOW;

/// The number of servers of a Redlock.
const REDLOCK_SERVERS: usize = 5;
/// The real time for which a lock stays unused. An expired counter may start again from the time in seconds,
/// so the clock must have moved on by whole seconds.
const IDLE_TIME: Duration = Duration::from_secs(2);

pub(super) fn run(trial: &mut AuditTrial<'_>, experiment: &Experiment) -> Step {
    match experiment {
        // The first experiment is always `Cycle`, because only its `setup` shows that the adapter is an
        // election's.
        Experiment::Cycle if trial.ready.is_election => Ok(()),
        Experiment::Cycle => cycle(trial),
        Experiment::Overstay => renewal::overstay(trial),
        Experiment::LongHold => renewal::long_hold(trial),
        Experiment::Extension => renewal::extension(trial),
        Experiment::LateExtension(rival) => renewal::late_extension(trial, *rival),
        Experiment::ReleaseInRenewal { target, delay, acquires_again } => {
            renewal::release_in_flight(trial, target, *delay, *acquires_again)
        }
        Experiment::Removal(pattern) => removal::run(trial, pattern),
        Experiment::Usage(usage) => usage::run(trial, *usage),
        Experiment::Election(role, fault) => election::run(trial, *role, fault),
        Experiment::Kill(target) => faults::kill(trial, target.as_ref()),
        Experiment::Lose(target, fault) => faults::lose(trial, target, *fault),
        Experiment::Outage(outage, rival) => faults::outage(trial, outage, *rival),
        Experiment::Refusal(phase) => refusal::run(trial, *phase),
        Experiment::IdleRestart => faults::idle_restart(trial),
        Experiment::StaleWaiter(target) => succession::stale_waiter(trial, target.as_ref()),
        Experiment::DeadWaiter => waiters::dead(trial),
        Experiment::RotatingMajority => succession::rotating_majority(trial),
        Experiment::Idle => idle(trial),
        Experiment::FlushScripts => flush_scripts(trial),
        Experiment::ServersDown(count) => servers_down(trial, *count),
    }
}

/// Passes the lock from A to B and back, without a fault. The profile's first targets come from this log.
fn cycle(trial: &mut AuditTrial<'_>) -> Step {
    trial.must_acquire(A)?;
    if trial.ready.can_check && !trial.check(A)? {
        return Err(Abort::NoGrant("`check` failed right after a grant".to_owned()));
    }
    if hand_over(trial, A, B, Check::Release, true)? && hand_over(trial, B, A, Check::Release, false)? {
        if trial.cluster.is_none() {
            probe_other_name(trial)?;
        }
        trial.release_if_held(A)?;
    }
    Ok(())
}

/// Requires that B get a lock of another name while A holds its own. Experiments run at once, and those on
/// the adapter's own service differ only in the lock's name, so an adapter that ignores the name cannot be
/// audited.
fn probe_other_name(trial: &mut AuditTrial<'_>) -> Step {
    let (held, calls) = (Instant::now(), lock(&trial.log).calls.len());
    trial.connect(B, "-other")?;
    if !trial.acquire_within(B, Duration::ZERO)? || !trial.profile.is_valid(held, Instant::now()) {
        return Err(Abort::FixedName);
    }
    trial.release_if_held(B)?;
    // The invariants know only one lock.
    lock(&trial.log).calls.truncate(calls);
    Ok(())
}

/// Grants the lock before and after every key with an expiry is gone. A counter of tokens that expires then
/// starts again, and fails `token-order`.
fn idle(trial: &mut AuditTrial<'_>) -> Step {
    trial.must_acquire(A)?;
    trial.release_if_held(A)?;
    trial.sleep(IDLE_TIME)?;
    trial.expire_all()?;
    trial.must_acquire(B)?;
    trial.release_if_held(B).map(drop)
}

/// Empties Redis's script cache before an acquire, a renewal and a release. Each must survive `NOSCRIPT`.
fn flush_scripts(trial: &mut AuditTrial<'_>) -> Step {
    let (check, profile) = (Check::ScriptFlush, trial.profile);
    // The client must have loaded each of its scripts.
    trial.must_acquire(A)?;
    trial.sleep(PAST_RENEWAL.of(profile.renewal_period.unwrap_or_default()))?;
    trial.release_if_held(A)?;
    trial.flush_scripts()?;
    if !aftermath::locks_again(trial, check)? {
        return Ok(());
    }
    trial.flush_scripts()?;
    if aftermath::keeps_renewing(trial, check)? && profile.is_release_effective {
        trial.flush_scripts()?;
        hand_over(trial, A, B, check, false)?;
    }
    trial.release_if_held(A)?;
    trial.release_if_held(B).map(drop)
}

/// Kills `count` of Redlock's servers. A must acquire the lock if a majority is left, and must not otherwise.
fn servers_down(trial: &mut AuditTrial<'_>, count: usize) -> Step {
    trial.mark(Mark::KillServers(count));
    trial
        .cluster
        .iter()
        .for_each(|cluster| (REDLOCK_SERVERS - count..REDLOCK_SERVERS).for_each(|node| cluster.kill(node)));
    trial.begin(A, Phase::Acquire, trial.profile.lease())?;
    // A driver may retry a dead server for a long time, which grants nothing either.
    let is_granted = trial.is_done_within(A, trial.profile.acquire_timeout())? && trial.holds(A);
    let check = Experiment::ServersDown(count).main_check();
    match (check, is_granted) {
        (Check::Quorum, true) => {
            let explanation =
                "A acquires the lock. A client on the other side of a partition could do so too.";
            trial.observations.findings.push(Finding::proven(check, Instant::now(), explanation.to_owned()));
        }
        (Check::MinorityDown, false) => {
            let lease = span(trial.profile.lease());
            trial.fail(check, format!("A cannot acquire the free lock with a lease of {lease}."));
        }
        _ => {}
    }
    trial.pass(check);
    // A release could wait for the dead servers, and without one A would go on renewing.
    trial.pool.discard(A);
    Ok(())
}
