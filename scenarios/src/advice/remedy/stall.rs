//! Causes of a run that is safe but makes no progress, and the changes that address them.

use std::collections::BTreeMap;
use std::time::Duration;

use fencepost_checker::Chronicle;
use fencepost_checker::analysis::Outage;
use fencepost_checker::chronicle::GrantFate;
use fencepost_checker::history::{CeaseReason, Event, F, FenceMode, Nemesis};
use fencepost_models::base::policy::Timeout;
use fencepost_models::catalogue::behaviour::RENEW_EVERY;
use fencepost_models::internal::Note;
use fencepost_models::internal::advice::Hazard;
use fencepost_sim::fault::{Fault, FaultKind};

use super::{Cause, Diagnosis, client, corrected};
use crate::definition::fault::scene::is_client;
use crate::execution::liveness::allowance::{startup, timer};
use crate::execution::row::Recovery;
use crate::file::change::Change;
use crate::syntax::quantity::{Kind, nanos, written_duration};
use crate::verdict::trial::Goal;
use crate::verdict::{Blocker, Case, Keeper, Lapse, Stall};

/// The range of the leases to propose. A shorter one would not survive an ordinary pause or election.
const SHORT_LEASES: [Duration; 2] = [Duration::from_secs(10), Duration::from_secs(30)];

/// Returns a diagnosis if the run made no progress or had a long outage, together with that outage.
pub(super) fn diagnose(case: &Case<'_>) -> Option<(Diagnosis, Option<Stall>)> {
    if let Some(diagnosis) = short_timeout(case) {
        return Some((diagnosis, None));
    }
    let chronicle = Chronicle::of(case.header, case.entries);
    let stall = Stall::of(case, &chronicle);
    let is_unfinished = case.liveness.map_or(case.analysis.waiting_at_end > 0, |it| it.is_unfinished);
    let is_livelock = case.liveness.is_some_and(|it| it.recovery == Recovery::Livelock);
    let expired = |it: &Event| matches!(it, Event::Cease(it) if it.reason == CeaseReason::DeadlinePassed);
    let is_too_short = case.is_lease(None) && !client::renews(case) && case.has(expired);
    if is_too_short && (is_livelock || is_unfinished && stall.is_none()) {
        return Some((client::outlast_the_work(case), None));
    }
    if (is_livelock || is_unfinished) && is_fenced_out(case) {
        let durable = Diagnosis::new(Cause::FencedOut).with(durability(case));
        return Some((durable.with(corrected(case)).with([Change::Fence(FenceMode::Cas)]), None));
    }
    if case.liveness.is_some_and(|it| it.recovery == Recovery::Leaked) {
        let keeper = if case.is_lease(None) { Keeper::Renewals } else { Keeper::Session };
        return Some((unused(case, keeper, Lapse::ReleasedElsewhere), None));
    }
    if let Some(diagnosis) = stall.as_ref().and_then(|it| refusing_server(case, it)) {
        return Some((diagnosis, stall));
    }
    let unconfirmed = unconfirmed(case, &chronicle.grants).filter(|_| stall.is_some() || is_unfinished);
    let is_disrupted = stall.as_ref().is_some_and(|it| it.disruption.is_some());
    let diagnosis = match stall.as_ref().map(|it| it.blocker) {
        // A service that is down cannot expire a lease, however short.
        Some(Some(Blocker { keeper: Keeper::Overdue, .. })) if is_disrupted => unavailable(case),
        // A session whose release waits for the service is not idle.
        Some(Some(Blocker { keeper: Keeper::Session, lapse: Lapse::ReleaseLost, .. })) if is_disrupted => {
            unavailable(case)
        }
        Some(Some(blocker)) if unconfirmed.is_none() || blocker.lapse != Lapse::Unclaimed => {
            let diagnosis = unused(case, blocker.keeper, blocker.lapse);
            if is_disrupted { with_failover(case, diagnosis) } else { diagnosis }
        }
        Some(None) if is_clock_behind(case) => Diagnosis::new(Cause::ClockBehind).with(corrected(case)),
        Some(None) if stall.as_ref().is_some_and(|it| are_waiters_blocked(case, it)) => {
            let limit =
                if case.is_lease(None) { set("request_timeout", "30s") } else { set("give_up_after", "15s") };
            Diagnosis::new(Cause::BlockedWaiters).with([limit])
        }
        Some(_) => unconfirmed.unwrap_or_else(|| unavailable(case)),
        None => unconfirmed?,
    };
    Some((diagnosis, stall))
}

/// Diagnoses a server that ran, but rejected every request for most of an outage.
fn refusing_server(case: &Case<'_>, stall: &Stall) -> Option<Diagnosis> {
    let (config, Outage { from_ns, to_ns, .. }) = (case.run?.config, stall.outage);
    let loading_ns = startup(config, case.header, case.until(to_ns))
        .map_or(0, |it| it.end.min(to_ns).saturating_sub(it.start.max(from_ns)));
    if loading_ns > stall.outage.duration_ns() / 2 {
        return Some(Diagnosis::new(Cause::SlowStartup).set(config.lock.profile().startup_setting?, "0s"));
    }
    let may_be_full = stall.is_open && stall.blocker.is_none() && case.is_exposed_to(Hazard::FullMemory);
    (may_be_full && case.notes().has(Note::FullMemory, from_ns..=to_ns))
        .then(|| Diagnosis::new(Cause::FullMemory).with(case.against(Hazard::FullMemory)))
}

/// Proposes the settings with which acknowledged writes survive a crash and a failover.
fn durability(case: &Case<'_>) -> impl Iterator<Item = Change> {
    [Hazard::Crash, Hazard::AsyncReplication].into_iter().flat_map(|hazard| case.against(hazard))
}

/// Returns `true` if a server that had lost power was back early in an outage, and a client without a short timeout
/// has been waiting since before that loss.
fn are_waiters_blocked(case: &Case<'_>, stall: &Stall) -> bool {
    let Outage { from_ns, to_ns, .. } = stall.outage;
    let (mut lost, mut is_back, mut is_blocked) = (None, false, false);
    for entry in case.until(from_ns.midpoint(to_ns)) {
        match entry.event {
            Event::Nemesis(Nemesis::PowerOff { node }) if case.is_server(node) => {
                (lost, is_back) = (Some((node, entry.index)), false);
            }
            Event::Nemesis(Nemesis::Restart { node }) => is_back |= lost.is_some_and(|it| it.0 == node),
            Event::Block(ref it) => is_blocked = it.blocked,
            _ => {}
        }
    }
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
    let can_block = case.lock(None).is_some_and(|it| it.by_session)
        || case.run.is_some_and(|run| run.config.request_policy().timeout == Timeout::Never);
    let is_earlier = |asked: &u64| lost.is_some_and(|(_, index)| *asked < index);
    let is_partitioned = matches!(stall.disruption, Some(Nemesis::Cut { .. }));
    can_block && is_back && !is_blocked && !is_partitioned && waiting.values().any(is_earlier)
}

/// Returns `true` if tokens went back, and a fence that compares them rejected the last request of the run.
fn is_fenced_out(case: &Case<'_>) -> bool {
    let last = case.entries.iter().rev().find_map(|entry| match &entry.event {
        Event::Ok(op) | Event::Fail(op) if op.resource.is_some() => Some(&entry.event),
        _ => None,
    });
    case.analysis.counts.token_faults > 0
        && case.header.resources.iter().any(|it| it.fence.promise().has_bar())
        && matches!(last, Some(Event::Fail(_)))
}

/// Returns `true` if the run fails liveness because the clocks of clients were stepped back.
fn is_clock_behind(case: &Case<'_>) -> bool {
    let is_behind =
        |it: &Fault| is_client(&it.target) && matches!(it.what, FaultKind::ClockStep { by_ns: ..0 });
    case.fails_liveness() && case.attribution.is_some_and(|it| it.causes.iter().flatten().any(is_behind))
}

/// Diagnoses a timeout that ends each request before its response can arrive.
fn short_timeout(case: &Case<'_>) -> Option<Diagnosis> {
    let run = case.run.filter(|_| case.analysis.acquire_ns.is_empty())?;
    let round_trip = 2 * *run.config.latency.end();
    let timers = run.config.lock.family.settings.iter().filter(|it| !it.varies).map(|it| it.name);
    let is_short = |name: &&str| {
        let timer =
            run.scenario.parameters_of(run.config.lock).get(name).filter(|it| it.kind == Kind::Duration);
        timer.is_some_and(|it| (1..=nanos(round_trip)).contains(&it.span.high))
    };
    let longer = format!("{}ms", (5 * round_trip.as_millis()).next_multiple_of(100));
    let ends_it = |name: &&'static str| run.trial(&set(name, &longer), Goal::Data, None).is_ok();
    let name = timers.chain(["timeout"]).filter(is_short).find(ends_it)?;
    Some(Diagnosis::new(Cause::ShortTimeout(name)).set(name, longer))
}

/// Diagnoses a grant that kept the lock while no client used it.
fn unused(case: &Case<'_>, keeper: Keeper, lapse: Lapse) -> Diagnosis {
    let defect = case.run.and_then(|run| run.config.lock.profile().defect);
    if let Some(defect) = defect.filter(|it| it.prevents_takeover() && keeper == Keeper::Overdue) {
        return Diagnosis::new(Cause::Known(defect)).with(corrected(case));
    }
    let diagnosis = match (keeper, lapse) {
        (Keeper::Session, Lapse::ReleasedElsewhere) if client::has_pooler(case) => client::pin_session(case),
        (Keeper::Session, Lapse::ReleasedElsewhere) => Diagnosis::new(Cause::OtherConnection),
        (Keeper::Session, Lapse::PoweredOff | Lapse::CutOff) => {
            Diagnosis::new(Cause::SilentPeer).with(keepalives(case)).with(idle_timeout(case))
        }
        (Keeper::Session, _) => client::pooled_session(case)
            .unwrap_or(Diagnosis::new(Cause::IdleSession).with(idle_timeout(case))),
        (Keeper::Renewals, _) => Diagnosis::new(Cause::OrphanRenewal).with(corrected(case)),
        (Keeper::NoExpiry, _) => Diagnosis::new(Cause::NoExpiry).with(corrected(case)),
        (_, Lapse::ReleaseIgnored) => Diagnosis::new(Cause::BrokenRelease).with(corrected(case)),
        (_, Lapse::ReleaseLost | Lapse::Unclaimed) if case.fails_liveness() => {
            Diagnosis::new(Cause::BrokenRelease).with(corrected(case))
        }
        (Keeper::Lease(_), _) => Diagnosis::new(Cause::AwaitedExpiry).with(shorter_lease(case)),
        (Keeper::Overdue, _) => {
            Diagnosis::new(Cause::AwaitedExpiry).with(shorter_lease(case)).with(corrected(case))
        }
    };
    let diagnosis = diagnosis.with(durability(case).filter(|_| lapse == Lapse::ReleaseUndone));
    diagnosis.with((lapse == Lapse::Exited).then(|| set("on_sigterm", "release")))
}

fn set(name: &'static str, value: &str) -> Change {
    Change::Set(name, value.to_owned())
}

/// Adds the changes for a failover, alone and with a shorter lease, because the two may run out together.
fn with_failover(case: &Case<'_>, diagnosis: Diagnosis) -> Diagnosis {
    let lease = shorter_lease(case).filter(|_| diagnosis.cause == Cause::AwaitedExpiry);
    let both =
        faster_failover(case).filter_map(|it| Some(Change::All([lease.as_ref()?.parts(), &[it]].concat())));
    diagnosis.with(faster_failover(case)).with(both)
}

/// Proposes to shorten the timers of a failover, unless they are already that short, and the lock's other remedies.
fn faster_failover(case: &Case<'_>) -> impl Iterator<Item = Change> {
    let long = case.run.and_then(|run| {
        run.config
            .lock
            .profile()
            .failover_setting
            .filter(|(name, short)| timer(run.config, Some(name)) > *short)
    });
    let remedies = case.run.map_or(&[][..], |run| run.config.lock.profile().failover_remedies);
    long.map(|(name, short)| set(name, &format!("{}s", short.as_secs())))
        .into_iter()
        .chain(remedies.iter().map(|(name, value)| set(name, value)))
}

/// Diagnoses a free lock that no client obtained. A failover can start sooner, and timeouts end the requests and
/// transactions that a broken connection has left behind.
fn unavailable(case: &Case<'_>) -> Diagnosis {
    let timeouts = case.idle_setting().map(|idle| [set(idle, "1min"), set("request_timeout", "30s")]);
    let both = timeouts.as_ref().map(|it| Change::All(it.to_vec()));
    Diagnosis::new(Cause::Unavailable)
        .with(faster_failover(case))
        .with(timeouts.into_iter().flatten())
        .with(both)
        .with(corrected(case))
}

/// Narrows a cause by the changes that fixed the run. The history does not record the lock on a lease's row, so it shows
/// only in a stall that the server's idle timeout ends and a client's request timeout does not.
pub(super) fn refined(case: &Case<'_>, cause: Cause, stall: Option<&Stall>, fixes: &[Change]) -> Cause {
    let is_fixed_by = |name: &str| fixes.iter().any(|fix| matches!(fix, Change::Set(set, _) if *set == name));
    let is_row_locked = cause == Cause::Unavailable
        && case.is_lease(None)
        && (case.fails_liveness() || stall.is_some_and(|it| it.disruption.is_none()))
        && case.idle_setting().is_some_and(is_fixed_by)
        && !is_fixed_by("request_timeout");
    if is_row_locked { Cause::OpenTransaction } else { cause }
}

/// Proposes a third of the lease at most, with renewal so that it need not outlast the work.
fn shorter_lease(case: &Case<'_>) -> Option<Change> {
    let config = case.run?.config;
    // A service may grant less than was requested.
    let granted = config.lease.min(Duration::from_nanos(case.lock(None)?.ttl_ns));
    let lease = Duration::from_secs((granted / 3).min(SHORT_LEASES[1]).as_secs());
    let set_time = |name, time: Duration| Change::Set(name, written_duration(time.as_nanos() as i64));
    let renewal = match config.renew_every() {
        None => Some(set("renew", "on")),
        Some(every) if !config.settings.duration(&RENEW_EVERY).is_zero() && every > lease / 3 => {
            Some(set_time("renew_every", Duration::from_secs(lease.as_secs() / 3)))
        }
        Some(_) => None,
    };
    (lease >= SHORT_LEASES[0]).then(|| match renewal {
        Some(renewal) => Change::All(vec![set_time("lease", lease), renewal]),
        None => set_time("lease", lease),
    })
}

/// Proposes that the host at which the client's connection ends probes it early. The user timeout cuts the probes
/// short, and also covers a response in flight.
fn keepalives(case: &Case<'_>) -> Option<Change> {
    let probes = set(case.run?.config.lock.profile().keepalive_setting?, "10s");
    // Behind a pooler, the server's own connection is healthy.
    let user_timeout =
        if client::has_pooler(case) { Vec::new() } else { case.against(Hazard::Retransmission) };
    Some(if user_timeout.is_empty() { probes } else { Change::All([vec![probes], user_timeout].concat()) })
}

fn idle_timeout(case: &Case<'_>) -> Option<Change> {
    client::beyond_work(case, case.idle_setting()?)
}

/// Returns a diagnosis if clients repeatedly had to discard grants that the service could not confirm.
fn unconfirmed(case: &Case<'_>, grants: &[GrantFate]) -> Option<Diagnosis> {
    grants.iter().filter(|grant| grant.believed.is_empty()).nth(1)?;
    if case.run?.config.lock.profile().waits_for_fsync && case.is_exposed_to(Hazard::MissingLog) {
        return Some(Diagnosis::new(Cause::MissingLog).with(case.against(Hazard::MissingLog)));
    }
    case.waits_for_replica()
        .then(|| Diagnosis::new(Cause::MissingReplica).with(case.against(Hazard::LastReplica)))
}
