//! Diagnoses a run that is safe but makes no progress, and proposes changes for it.
//!
//! For an outage, [`Stall`] says which grant held the lock, why its client did not release it (the [`Lapse`])
//! and why the service kept it (the [`Keeper`]). This module maps those to a cause and its candidates, which
//! `remedy` then tests:
//!
//! ```text
//! the holder was killed, and its lease had to expire     -> AwaitedExpiry: a shorter lease
//! its host lost power, and its session stayed open       -> SilentPeer: keepalives or an idle timeout
//! the lock was free, and the service did not grant it    -> Unavailable: a faster failover
//! ```

use std::collections::BTreeMap;
use std::time::Duration;

use fencepost_checker::Chronicle;
use fencepost_checker::analysis::Outage;
use fencepost_checker::chronicle::GrantFate;
use fencepost_checker::history::{CeaseReason, Event, F, FenceMode, Nemesis, NodeId};
use fencepost_input::quantity::{Kind, nanos, written_duration};
use fencepost_models::base::policy::Timeout;
use fencepost_models::catalogue::behaviour::RENEW_EVERY;
use fencepost_models::harness::advice::Hazard;
use fencepost_models::recording::notes::Note;
use fencepost_sim::fault::{Fault, FaultKind};

use super::{Cause, Diagnosis, client, corrected};
use crate::definition::fault::scene::is_client;
use crate::execution::liveness::allowance::{startup, timer};
use crate::execution::row::Recovery;
use crate::failure::entries::{held, ownership, unobtained};
use crate::file::change::Change;
use crate::verdict::trial::Goal;
use crate::verdict::{Blocker, Case, Keeper, Lapse, Stall};

/// The shortest lease to propose. A shorter one would not survive an ordinary pause or election.
const SHORT_LEASE_MIN: Duration = Duration::from_secs(10);
/// The longest lease to propose as a shorter one, so that a lease of hours is not merely cut to a third.
const SHORT_LEASE_MAX: Duration = Duration::from_secs(30);

/// Returns a diagnosis if the run made no progress or had a long outage, together with that outage. It first
/// tries the causes that no single outage explains, for which it returns none.
pub(super) fn diagnose(case: &Case<'_>) -> Option<(Diagnosis, Option<Stall>)> {
    if let Some(diagnosis) = short_timeout(case) {
        return Some((diagnosis, None));
    }
    let chronicle = Chronicle::of(case.header, case.entries);
    let stall = Stall::of(case, &chronicle);
    let is_unfinished =
        case.liveness.map_or(case.analysis.waiting_at_end > 0, |liveness| liveness.is_unfinished);
    let is_livelock = case.liveness.is_some_and(|liveness| liveness.recovery == Recovery::Livelock);
    // Clients abandon every job whose lease ends before it does.
    let is_deadline_stop =
        |event: &Event| matches!(event, Event::Cease(cease) if cease.reason == CeaseReason::DeadlinePassed);
    let is_too_short = case.is_lease(None) && !client::renews(case) && case.has(is_deadline_stop);
    if is_too_short && (is_livelock || is_unfinished && stall.is_none()) {
        return Some((client::outlast_the_work(case), None));
    }
    // The token counter has gone back, so it must become durable, or the fence must do without it.
    if (is_livelock || is_unfinished) && is_fenced_out(case) {
        let durable = Diagnosis::of(&unobtained::FENCED_OUT).with(durability(case));
        return Some((durable.with(corrected(case)).with([Change::Fence(FenceMode::Version)]), None));
    }
    // A client kept the lock after its last job. Only renewals or an open session keep a lock for good.
    if case.liveness.is_some_and(|liveness| liveness.recovery == Recovery::Leaked) {
        let keeper = if case.is_lease(None) { Keeper::Renewals } else { Keeper::Session };
        return Some((unused(case, keeper, Lapse::ReleasedElsewhere), None));
    }
    if let Some(diagnosis) = stall.as_ref().and_then(|stall| refusing_server(case, stall)) {
        return Some((diagnosis, stall));
    }
    let unconfirmed = unconfirmed(case, &chronicle.grants).filter(|_| stall.is_some() || is_unfinished);
    let is_disrupted = stall.as_ref().is_some_and(|stall| stall.disruption.is_some());
    // `Some(Some(_))` is an outage with a blocking grant, `Some(None)` one with a free lock, and `None` no
    // outage.
    let diagnosis = match stall.as_ref().map(|stall| stall.blocker) {
        // A service that is down cannot expire a lease, however short.
        Some(Some(Blocker { keeper: Keeper::Overdue, .. })) if is_disrupted => unavailable(case),
        // A session whose release waits for the service is not idle.
        Some(Some(Blocker { keeper: Keeper::Session, lapse: Lapse::ReleaseLost, .. })) if is_disrupted => {
            unavailable(case)
        }
        // A grant that its client discarded for lack of confirmation is a symptom, not the cause.
        Some(Some(blocker)) if unconfirmed.is_none() || blocker.lapse != Lapse::Unclaimed => {
            let diagnosis = unused(case, blocker.keeper, blocker.lapse);
            if is_disrupted { with_failover(case, diagnosis) } else { diagnosis }
        }
        Some(None) if is_clock_behind(case) => Diagnosis::of(&ownership::CLIENT_CLOCK).with(corrected(case)),
        Some(None) if stall.as_ref().is_some_and(|stall| are_waiters_blocked(case, stall)) => {
            // Any limit makes a waiter drop its dead connection and try again.
            let limit =
                if case.is_lease(None) { set("request_timeout", "30s") } else { set("give_up_after", "15s") };
            Diagnosis::of(&unobtained::BLOCKED_WAITERS).with([limit])
        }
        Some(_) => unconfirmed.unwrap_or_else(|| unavailable(case)),
        None => unconfirmed?,
    };
    Some((diagnosis, stall))
}

/// Diagnoses a server that ran, but rejected every request for most of an outage, because it was loading its
/// data or its memory was full.
fn refusing_server(case: &Case<'_>, stall: &Stall) -> Option<Diagnosis> {
    let (config, Outage { from_ns, to_ns, .. }) = (case.run?.config, stall.outage);
    let loading_ns = startup(config, case.header, case.until(to_ns))
        .map_or(0, |loading| loading.end.min(to_ns).saturating_sub(loading.start.max(from_ns)));
    if loading_ns > stall.outage.duration_ns() / 2 {
        return Some(
            Diagnosis::of(&unobtained::SLOW_STARTUP).set(config.lock.profile().startup_setting?, "0s"),
        );
    }
    let may_be_full = stall.is_open && stall.blocker.is_none() && case.is_exposed_to(Hazard::FullMemory);
    (may_be_full && case.notes().has(Note::FullMemory, from_ns..=to_ns))
        .then(|| Diagnosis::of(&unobtained::FULL_MEMORY).with(case.against(Hazard::FullMemory)))
}

/// Proposes the settings with which acknowledged writes survive a crash and a failover.
fn durability(case: &Case<'_>) -> impl Iterator<Item = Change> {
    [Hazard::Crash, Hazard::AsyncReplication].into_iter().flat_map(|hazard| case.against(hazard))
}

/// Returns `true` if waiters are blocked on connections that a restarted server has lost.
///
/// A host that loses power closes no connection, so a client without a timeout waits for a response that will
/// never come. That explains an outage if the server was back in its first half, and a client has been
/// waiting since before the power loss.
fn are_waiters_blocked(case: &Case<'_>, stall: &Stall) -> bool {
    struct PowerLoss {
        server: NodeId,
        /// The index of its entry in the history.
        index: u64,
    }
    let Outage { from_ns, to_ns, .. } = stall.outage;
    let mut power_loss = None;
    let (mut is_back, mut is_lock_blocked) = (false, false);
    for entry in case.until(from_ns.midpoint(to_ns)) {
        match entry.event {
            Event::Nemesis(Nemesis::PowerOff { node }) if case.is_server(node) => {
                power_loss = Some(PowerLoss { server: node, index: entry.index });
                is_back = false;
            }
            Event::Nemesis(Nemesis::Restart { node }) => {
                is_back |= power_loss.as_ref().is_some_and(|loss| loss.server == node)
            }
            Event::Block(ref block) => is_lock_blocked = block.blocked,
            _ => {}
        }
    }
    // The index of each client's acquire that is still pending just before the outage ends.
    let mut waiting = BTreeMap::new();
    for entry in case.until(to_ns.saturating_sub(1)) {
        match &entry.event {
            Event::Invoke(op) if op.f == F::Acquire => waiting.insert(op.worker, entry.index),
            Event::Ok(op) | Event::Fail(op) | Event::Info(op) if op.f == F::Acquire => {
                waiting.remove(&op.worker)
            }
            _ => None,
        };
    }
    let can_block = case.lock(None).is_some_and(|lock| lock.by_session)
        || case.run.is_some_and(|run| run.config.request_policy().timeout == Timeout::Never);
    let precedes_loss = |invoked: &u64| power_loss.as_ref().is_some_and(|loss| *invoked < loss.index);
    // A service that withholds the lock, or a partition, explains the wait by itself.
    let is_partitioned = matches!(stall.disruption, Some(Nemesis::Cut { .. }));
    can_block && is_back && !is_lock_blocked && !is_partitioned && waiting.values().any(precedes_loss)
}

/// Returns `true` if tokens went back, and a fence that compares them rejected the last request of the run.
fn is_fenced_out(case: &Case<'_>) -> bool {
    let last = case.entries.iter().rev().find_map(|entry| match &entry.event {
        Event::Ok(op) | Event::Fail(op) if op.resource.is_some() => Some(&entry.event),
        _ => None,
    });
    case.analysis.counts.token_faults > 0
        && case.header.resources.iter().any(|resource| resource.fence.promise().has_bar())
        && matches!(last, Some(Event::Fail(_)))
}

/// Returns `true` if the run fails liveness because the clocks of clients were stepped back.
fn is_clock_behind(case: &Case<'_>) -> bool {
    let is_behind =
        |fault: &Fault| is_client(&fault.target) && matches!(fault.kind, FaultKind::ClockStep { by_ns: ..0 });
    case.fails_liveness()
        && case.attribution.is_some_and(|attribution| attribution.causes.iter().flatten().any(is_behind))
}

/// Diagnoses a timeout that ends each request before its response can arrive. The suspects are the timers of
/// at most one round trip, in a run in which no acquire succeeded. One is named only if raising it helps.
fn short_timeout(case: &Case<'_>) -> Option<Diagnosis> {
    let run = case.run.filter(|_| case.analysis.acquire_ns.is_empty())?;
    let round_trip = 2 * *run.config.latency.end();
    let timers =
        run.config.lock.family.settings.iter().filter(|setting| !setting.varies).map(|setting| setting.name);
    let is_short = |name: &&str| {
        let timer = run
            .scenario
            .parameters_of(run.config.lock)
            .get(name)
            .filter(|timer| timer.kind == Kind::Duration);
        timer.is_some_and(|timer| (1..=nanos(round_trip)).contains(&timer.span.high))
    };
    // Five round trips are a margin for a request that needs several. The result is rounded up.
    let longer = format!("{}ms", (5 * round_trip.as_millis()).next_multiple_of(100));
    let is_cure = |name: &&'static str| run.trial(&set(name, &longer), Goal::Data, None).is_ok();
    let name = timers.chain(["timeout"]).filter(is_short).find(is_cure)?;
    Some(Diagnosis::new(Cause::ShortTimeout(name)).set(name, longer))
}

/// Diagnoses a grant that kept the lock while no client used it.
fn unused(case: &Case<'_>, keeper: Keeper, lapse: Lapse) -> Diagnosis {
    let defect = case.run.and_then(|run| run.config.lock.profile().defect);
    if let Some(defect) = defect.filter(|defect| defect.prevents_takeover() && keeper == Keeper::Overdue) {
        return Diagnosis::new(Cause::Known(defect)).with(corrected(case));
    }
    let diagnosis = match (keeper, lapse) {
        (Keeper::Session, Lapse::ReleasedElsewhere) if client::has_pooler(case) => client::pin_session(case),
        (Keeper::Session, Lapse::ReleasedElsewhere) => Diagnosis::of(&held::OTHER_CONNECTION),
        (Keeper::Session, Lapse::PoweredOff | Lapse::CutOff) => {
            Diagnosis::of(&held::SILENT_PEER).with(keepalives(case)).with(idle_timeout(case))
        }
        (Keeper::Session, _) => client::pooled_session(case)
            .unwrap_or(Diagnosis::of(&held::IDLE_SESSION).with(idle_timeout(case))),
        (Keeper::Renewals, _) => Diagnosis::of(&held::ORPHAN_RENEWAL).with(corrected(case)),
        (Keeper::NoExpiry, _) => Diagnosis::of(&held::NO_EXPIRY).with(corrected(case)),
        (_, Lapse::ReleaseIgnored) => Diagnosis::of(&held::BROKEN_RELEASE).with(corrected(case)),
        // One lost release or response only costs a lease. If liveness fails, the client is at fault.
        (_, Lapse::ReleaseLost | Lapse::Unclaimed) if case.fails_liveness() => {
            Diagnosis::of(&held::BROKEN_RELEASE).with(corrected(case))
        }
        (Keeper::Lease(_), _) => Diagnosis::of(&held::AWAITED_EXPIRY).with(shorter_lease(case)),
        (Keeper::Overdue, _) => {
            Diagnosis::of(&held::AWAITED_EXPIRY).with(shorter_lease(case)).with(corrected(case))
        }
    };
    // A release that a crash undid needs durable servers, and a process that exits can release first.
    let diagnosis = diagnosis.with(durability(case).filter(|_| lapse == Lapse::ReleaseUndone));
    diagnosis.with((lapse == Lapse::Exited).then(|| set("on_sigterm", "release")))
}

fn set(name: &'static str, value: &str) -> Change {
    Change::Set(name, value.to_owned())
}

/// Adds the changes for a failover, alone and with a shorter lease, because the two may run out together.
fn with_failover(case: &Case<'_>, diagnosis: Diagnosis) -> Diagnosis {
    let lease = shorter_lease(case).filter(|_| diagnosis.cause.is(&held::AWAITED_EXPIRY));
    let both = faster_failover(case)
        .filter_map(|faster| Some(Change::All([lease.as_ref()?.parts(), &[faster]].concat())));
    diagnosis.with(faster_failover(case)).with(both)
}

/// Proposes to shorten the timers of a failover, unless they are already that short, and the lock's other
/// remedies.
fn faster_failover(case: &Case<'_>) -> impl Iterator<Item = Change> {
    let slow_timer = case.run.and_then(|run| {
        let failover_timer = run.config.lock.profile().failover_setting;
        failover_timer.filter(|(name, short)| timer(run.config, Some(name)) > *short)
    });
    let remedies = case.run.map_or(&[][..], |run| run.config.lock.profile().failover_remedies);
    let shortened = slow_timer.map(|(name, short)| set(name, &format!("{}s", short.as_secs())));
    shortened.into_iter().chain(remedies.iter().map(|(name, value)| set(name, value)))
}

/// Diagnoses a free lock that no client obtained. A failover can start sooner, and timeouts end the requests
/// and transactions that a broken connection has left behind.
fn unavailable(case: &Case<'_>) -> Diagnosis {
    let timeouts = case.idle_setting().map(|idle| [set(idle, "1min"), set("request_timeout", "30s")]);
    let both = timeouts.as_ref().map(|timeouts| Change::All(timeouts.to_vec()));
    Diagnosis::of(&unobtained::UNAVAILABLE)
        .with(faster_failover(case))
        .with(timeouts.into_iter().flatten())
        .with(both)
        .with(corrected(case))
}

/// Narrows a cause by the changes that fixed the run. The history does not record the lock on a lease's row,
/// so it shows only in a stall that the server's idle timeout ends and a client's request timeout does not.
pub(super) fn refined(case: &Case<'_>, cause: Cause, stall: Option<&Stall>, fixes: &[Change]) -> Cause {
    let is_fixed_by = |name: &str| fixes.iter().any(|fix| matches!(fix, Change::Set(set, _) if *set == name));
    let is_row_locked = cause.is(&unobtained::UNAVAILABLE)
        && case.is_lease(None)
        && (case.fails_liveness() || stall.is_some_and(|stall| stall.disruption.is_none()))
        && case.idle_setting().is_some_and(is_fixed_by)
        && !is_fixed_by("request_timeout");
    if is_row_locked { Cause::Entry(&unobtained::STALLED_TRANSACTION) } else { cause }
}

/// Proposes a third of the lease at most, with renewal so that it need not outlast the work. Returns `None`
/// if that would be below [`SHORT_LEASE_MIN`].
fn shorter_lease(case: &Case<'_>) -> Option<Change> {
    let config = case.run?.config;
    // A service may grant less than was requested.
    let granted = config.lease.min(Duration::from_nanos(case.lock(None)?.ttl_ns));
    let lease = Duration::from_secs((granted / 3).min(SHORT_LEASE_MAX).as_secs());
    let set_time = |name, time: Duration| Change::Set(name, written_duration(time.as_nanos() as i64));
    let renewal = match config.renew_every() {
        None => Some(set("renew", "on")),
        // An interval that the team has fixed does not shrink with the lease. With three renewals in a lease,
        // one can fail.
        Some(every) if !config.settings.duration(&RENEW_EVERY).is_zero() && every > lease / 3 => {
            Some(set_time("renew_every", Duration::from_secs(lease.as_secs() / 3)))
        }
        Some(_) => None,
    };
    (lease >= SHORT_LEASE_MIN).then(|| match renewal {
        Some(renewal) => Change::All(vec![set_time("lease", lease), renewal]),
        None => set_time("lease", lease),
    })
}

/// Proposes that the host at which the client's connection ends probes it early. The user timeout cuts the
/// probes short, and also covers a response in flight.
fn keepalives(case: &Case<'_>) -> Option<Change> {
    let probes = set(case.run?.config.lock.profile().keepalive_setting?, "10s");
    // Behind a pooler, the server's own connection is healthy.
    let user_timeout =
        if client::has_pooler(case) { Vec::new() } else { case.against(Hazard::Retransmission) };
    Some(if user_timeout.is_empty() { probes } else { Change::All([vec![probes], user_timeout].concat()) })
}

/// Proposes an idle timeout that ends an abandoned session, but that no job reaches.
fn idle_timeout(case: &Case<'_>) -> Option<Change> {
    client::beyond_work(case, case.idle_setting()?)
}

/// Returns a diagnosis if clients repeatedly had to discard grants that the service could not confirm with an
/// fsync or a replica.
fn unconfirmed(case: &Case<'_>, grants: &[GrantFate]) -> Option<Diagnosis> {
    // It takes at least two, because any lost response leaves one grant that no client believed in.
    grants.iter().filter(|grant| grant.believed.is_empty()).nth(1)?;
    if case.run?.config.lock.profile().waits_for_fsync && case.is_exposed_to(Hazard::MissingLog) {
        return Some(Diagnosis::of(&unobtained::MISSING_LOG).with(case.against(Hazard::MissingLog)));
    }
    case.waits_for_replica()
        .then(|| Diagnosis::of(&unobtained::MISSING_REPLICA).with(case.against(Hazard::LastReplica)))
}
