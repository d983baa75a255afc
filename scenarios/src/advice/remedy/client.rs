//! Diagnoses the findings that are blamed on a client or a late holder, and proposes changes for them.
//!
//! The checker says which rule the client broke. This module adds the reason, from the run's settings. A
//! client that ran past its deadline, for example, needs renewals if it has none, and a timer if it renews
//! but checks only before each write. `remedy` then tests every candidate.

use std::collections::BTreeMap;

use fencepost_checker::finding::{ClientBug, FindingKind};
use fencepost_checker::history::{
    CheckDepth, EndCause, Event, F, FenceMode, Hold, RestartPolicy, RetryPolicy, Worker, WorkerId,
};
use fencepost_checker::{Chronicle, Finding};
use fencepost_input::cron;
use fencepost_input::quantity::nanos;
use fencepost_models::base::policy::OwnerScope;
use fencepost_models::catalogue;
use fencepost_models::catalogue::roles::NodeRole;
use fencepost_models::client::lock::ClientMisuse;
use fencepost_models::client::profile::{Lifetime, Profile};
use fencepost_models::harness::advice::Hazard;
use fencepost_models::recording::notes::Note;
use fencepost_models::workload::Pace;

use super::{Cause, Diagnosis, corrected, fences, repaired_fence};
use crate::advice::safeguards::no_idle_limit;
use crate::execution::liveness::allowance::timer;
use crate::failure::entries::{expiry, ownership, schedule};
use crate::file::change::Change;
use crate::verdict::Case;

/// The fences that prevent a lost update by a stale holder.
const SOUND: [FenceMode; 2] = [FenceMode::Token, FenceMode::Version];

/// Diagnoses a correct holder that was late.
pub(super) fn holder(case: &Case<'_>, finding: &Finding) -> Diagnosis {
    // If no fault delayed the holder, its own settings did.
    let is_calm = case.run.is_some() && !case.needed_faults().contains(&true);
    let diagnosis = match case.is_lease(finding.lock) {
        true if is_calm && !renews(case) => outlast_the_work(case),
        false if is_calm => keep_session(case),
        _ => Diagnosis::new(Cause::Blamed(finding.blame)),
    };
    diagnosis.with(fences(case, finding, &SOUND))
}

/// Diagnoses a bug of the client `culprit`. Unless a rule knows better, it proposes the corrected client.
pub(super) fn bug(case: &Case<'_>, finding: &Finding, culprit: WorkerId, bug: ClientBug) -> Diagnosis {
    // A pooler that shares the holder's session makes a correct client look faulty.
    if let Some(diagnosis) = pooled_session(case) {
        return diagnosis;
    }
    if began_after_rollback(case, finding) {
        return Diagnosis::of(&ownership::ROLLED_BACK)
            .with(corrected(case))
            .with(fences(case, finding, &SOUND));
    }
    let worker = case.header.workers.get(culprit.0 as usize);
    let retries = worker.is_some_and(|worker| worker.retry != RetryPolicy::Never);
    let no_retries = retries.then(|| Change::Set("retry_writes", "never".to_owned()));
    let blamed = Diagnosis::new(Cause::Blamed(finding.blame));
    match bug {
        ClientBug::NoLock => blamed.with(fences(case, finding, &[FenceMode::Version])),
        ClientBug::NoCheck
        | ClientBug::CheckedTooEarly
        | ClientBug::IgnoredCheck
        | ClientBug::WrongCheck
        | ClientBug::Overstayed => missed_deadline(case, finding, worker, bug),
        ClientBug::DidNotRead if case.workload.pace == Pace::Scheduled => {
            unaligned_schedule(case, finding).unwrap_or_else(|| repeated_tick(case, finding))
        }
        ClientBug::RetriedWithoutIdempotence => {
            let redoes = worker.is_some_and(|worker| worker.restart == RestartPolicy::Redo);
            let check_first = redoes.then(|| Change::Set("restart", "ask".to_owned()));
            blamed.with(fences(case, finding, &[])).with(check_first.or(no_retries))
        }
        ClientBug::ReleasedWithOpenWrite => {
            blamed.with(repaired_fence(case, finding)).with(no_retries).with(corrected(case))
        }
        ClientBug::ExtendedAnothersTenure if case.is_takeover(finding) => {
            Diagnosis::of(&ownership::TAKEOVER).with(corrected(case))
        }
        ClientBug::EndedAnothersTenure | ClientBug::ExtendedAnothersTenure
            if hit_own_grant(case, finding, culprit) =>
        {
            Diagnosis::of(&ownership::REUSED_OWNER).with(corrected(case)).with(fences(case, finding, &SOUND))
        }
        // An error of milliseconds in the lease is not the cause if the work takes longer than the whole
        // lease.
        ClientBug::OverstatedLease if needs_renewal(case, finding) => {
            missed_deadline(case, finding, worker, bug).with(corrected(case))
        }
        // A late release ends another tenure only because the client's own has expired.
        ClientBug::EndedAnothersTenure if needs_renewal(case, finding) => {
            blamed.with(outlast_the_work(case).candidates).with(corrected(case))
        }
        _ => blamed.with(corrected(case)),
    }
}

/// Returns `true` if a rollback freed one of a finding's grants before its client began to work.
fn began_after_rollback(case: &Case<'_>, finding: &Finding) -> bool {
    let chronicle = Chronicle::of(case.header, case.entries);
    let begins_after = |hold, time_ns| {
        let belief = chronicle.grant(hold).and_then(|grant| grant.believed.first());
        [finding.older, finding.newer].contains(&Some(hold))
            && belief.is_some_and(|belief| time_ns <= belief.from.time_ns)
    };
    case.entries.iter().any(|entry| match &entry.event {
        Event::End(end) if end.cause == EndCause::Released && begins_after(end.hold, entry.time_ns) => {
            case.notes().at(entry.time_ns, end.server) == Some(Note::Rollback)
        }
        _ => false,
    })
}

/// Returns `true` if a request of one of the culprit's grants passed the owner check of another of its grants.
fn hit_own_grant(case: &Case<'_>, finding: &Finding, culprit: WorkerId) -> bool {
    let chronicle = Chronicle::of(case.header, case.entries);
    let is_own = |hold| chronicle.grant(hold).is_some_and(|grant| grant.worker == Some(culprit));
    let is_victim = |hold| [finding.older, finding.newer].contains(&Some(hold)) && is_own(hold);
    let is_by_another = |hold, by: Option<Hold>| is_victim(hold) && by.is_some_and(|by| by != hold);
    case.run.is_some_and(|run| run.config.request_policy().owner != OwnerScope::Grant)
        && case.has(|event| match event {
            // A release that does not check the owner is recorded as a deletion.
            Event::End(end) => end.cause == EndCause::Released && is_by_another(end.hold, end.by.hold),
            Event::Renew(tenure) => is_by_another(tenure.hold, tenure.by.hold),
            _ => false,
        })
}

/// Proposes an owner name for each process, if all clients have the same one.
pub(super) fn shared_owner(case: &Case<'_>) -> Option<Diagnosis> {
    let is_shared = case.run?.config.request_policy().owner == OwnerScope::Shared;
    let diagnosis = is_shared.then(|| Diagnosis::of(&ownership::SHARED_IDENTITY))?;
    Some(match case.parameter("owner_scope") {
        Some("shared") => diagnosis.set("owner_scope", "process"),
        _ => diagnosis.with(corrected(case)),
    })
}

/// Diagnoses a session lock behind a pooler that reassigns sessions. Both changes keep the pooler.
pub(super) fn pooled_session(case: &Case<'_>) -> Option<Diagnosis> {
    // A client that is handed the holder's session believes in a grant that the server never made.
    let is_shared =
        || Chronicle::of(case.header, case.entries).grants.iter().any(|grant| grant.owned.is_empty());
    (has_pooler(case) && is_shared()).then(|| pin_session(case))
}

/// Proposes the two ways to keep a lock's session with one client behind a pooler: a pooling mode that does
/// not share sessions, or a lock that lasts for one transaction.
pub(super) fn pin_session(case: &Case<'_>) -> Diagnosis {
    let is_per_transaction =
        |profile: Profile| profile.has_pooler && profile.lifetime == Lifetime::Transaction;
    let per_transaction =
        catalogue::built_in_locks().find(|lock| is_per_transaction(lock.profile())).map(Change::Lock);
    Diagnosis::of(&ownership::POOLER).with(case.against(Hazard::SharedSession)).with(per_transaction)
}

/// Returns `true` if the clients reach the lock service through a connection pooler.
pub(super) fn has_pooler(case: &Case<'_>) -> bool {
    NodeRole::all(case.header).any(|role| role == NodeRole::Pooler)
}

/// Diagnoses a repeated job if each process counts the period from its own start, and so has its own phase.
/// The next restart changes the phases, so both candidates work at any phase: a cron schedule, or keeping the
/// lock for almost the whole period.
fn unaligned_schedule(case: &Case<'_>, finding: &Finding) -> Option<Diagnosis> {
    let config = case.run?.config;
    let period = config.tick_every;
    // If the lock is kept for nine tenths of the period, only a fault lets a second process in.
    if !config.has_own_phases() || config.lock_at_least >= period * 9 / 10 {
        return None;
    }
    let aligned = cron::has_interval(nanos(period)).then(|| Change::Set("schedule", "cron".to_owned()));
    // The last twentieth of the period is a margin, without which the holder would find its own lock taken.
    let least = period * 19 / 20;
    let [lease, hold] =
        ["lease", "lock_at_least"].map(|name| Change::Set(name, format!("{}ms", least.as_millis())));
    // The lock cannot be kept for longer than its lease.
    let is_lease_short = case.is_lease(finding.lock) && config.lease < least;
    let hold = if is_lease_short { Change::All(vec![lease, hold]) } else { hold };
    Some(Diagnosis::of(&schedule::UNALIGNED).with(aligned).with([hold]).with(fences(case, finding, &[])))
}

/// Diagnoses a client whose clock is behind, so that it finds the lock free and repeats a tick. It proposes a
/// `lock_at_least` that keeps the lock until the last client has tried it.
fn repeated_tick(case: &Case<'_>, finding: &Finding) -> Diagnosis {
    // The spread is the longest time from the first acquire request for a tick to a later one.
    let mut first_request_ns = BTreeMap::new();
    let mut spread_ns = 0;
    for entry in case.entries {
        if let Event::Invoke(op) = &entry.event
            && op.f == F::Acquire
            && let Some(tick) = op.job
        {
            let first_ns = *first_request_ns.entry(tick).or_insert(entry.time_ns);
            spread_ns = entry.time_ns.saturating_sub(first_ns).max(spread_ns);
        }
    }
    // Other runs draw clocks that are further apart, up to the declared range. Add 10 % and round up.
    let declared_ns = case
        .run
        .map_or(0, |run| run.config.clock_offset_ns.start().abs_diff(*run.config.clock_offset_ns.end()));
    let at_least_ms = (spread_ns.max(declared_ns) / 1_000_000 * 11 / 10 + 1).next_multiple_of(100);
    // A hold that reaches the next tick would skip it, so it ends 1 % earlier.
    let tick_ms = case.run.map_or(u64::MAX, |run| run.config.tick_every.as_millis() as u64);
    let at_least_ms = at_least_ms.min(tick_ms - tick_ms / 100);
    // The lock cannot be kept for longer than its lease.
    let lease_ms = case.lock(finding.lock).map_or(0, |lock| lock.ttl_ns / 1_000_000);
    let hold = (at_least_ms < lease_ms).then(|| Change::Set("lock_at_least", format!("{at_least_ms}ms")));
    Diagnosis::new(Cause::RepeatedTick { spread_ns }).with(hold).with(fences(case, finding, &[]))
}

/// Diagnoses a client that kept running past its deadline.
fn missed_deadline(case: &Case<'_>, finding: &Finding, worker: Option<&Worker>, bug: ClientBug) -> Diagnosis {
    use ClientMisuse::{AnotherName, FinishesFirst, OnlyListens, ReadsFirst, WaitsForRenewal};
    let check = worker.map_or(CheckDepth::None, |worker| worker.check);
    // Those two misuses have nothing to do with the deadline.
    let mut diagnosis = match case.misuse().filter(|misuse| !matches!(misuse, AnotherName | ReadsFirst)) {
        _ if !case.is_lease(finding.lock) => keep_session(case),
        Some(misuse) => {
            // A library has no corrected variant, but an application can add its own check.
            let lacks_timer =
                matches!(misuse, OnlyListens | FinishesFirst | WaitsForRenewal) && check != CheckDepth::Timer;
            let timer = lacks_timer.then(|| Change::Set("deadline_check", "timer".to_owned()));
            Diagnosis::new(Cause::Misuse(misuse)).with(timer).with(corrected(case))
        }
        None if !renews(case) => outlast_the_work(case),
        None if check == CheckDepth::None => Diagnosis::of(&expiry::RENEWALS_FAIL),
        None if check == CheckDepth::BeforeWrite && bug == ClientBug::Overstayed => {
            Diagnosis::of(&expiry::NO_TIMER).set("deadline_check", "timer").with(corrected(case))
        }
        None => {
            // client-go's release postpones the stop.
            let releases = case.run.is_some_and(|run| run.config.releases_on_sigterm());
            let no_release = releases.then(|| Change::Set("on_sigterm", "exit".to_owned()));
            Diagnosis::of(&expiry::LATE_STOP).with(no_release).with(corrected(case))
        }
    };
    // A client without a check gets one, unless its jobs outlast the lease. A check alone would abort such a
    // job on every attempt, which a simulated retry hides by drawing a new duration.
    if check == CheckDepth::None && !needs_renewal(case, finding) {
        // A check before the write protects the data, but only a timer ends an overlap.
        let depth = if finding.kind == FindingKind::Overlap { "timer" } else { "before-write" };
        diagnosis = diagnosis.set("deadline_check", depth);
    }
    diagnosis.with(fences(case, finding, &SOUND))
}

/// Returns `true` if the clients renew their lease.
pub(super) fn renews(case: &Case<'_>) -> bool {
    case.header.workers.iter().any(|worker| worker.renew_every_ns.is_some())
}

/// Returns whether the longest work takes the whole lease, or `None` if only the history is known.
pub(super) fn outlasts_lease(case: &Case<'_>) -> Option<bool> {
    case.run.map(|run| *run.config.work.end() >= run.config.lease)
}

/// Returns `true` if the work can outlast a lease that is not renewed.
fn needs_renewal(case: &Case<'_>, finding: &Finding) -> bool {
    case.is_lease(finding.lock) && !renews(case) && outlasts_lease(case) == Some(true)
}

/// Diagnoses a session that ended during the work, and proposes a longer idle timeout or none.
pub(super) fn keep_session(case: &Case<'_>) -> Diagnosis {
    let no_limit = case.run.and_then(|run| no_idle_limit(run.config.lock));
    // A team that has set a timeout wants one, so the first choice is one that a job does not reach.
    let is_too_short = |name: &&str| {
        case.run.is_some_and(|run| {
            let idle = timer(run.config, Some(name));
            !idle.is_zero() && idle <= *run.config.work.end()
        })
    };
    let longer = case.idle_setting().filter(is_too_short).and_then(|name| beyond_work(case, name));
    Diagnosis::of(&expiry::IDLE_CONNECTION).with(longer).with(no_limit).with(corrected(case))
}

/// Diagnoses a lease that is not renewed. It proposes renewals, and a longer lease unless every job fits.
pub(super) fn outlast_the_work(case: &Case<'_>) -> Diagnosis {
    let may_outlast_lease = outlasts_lease(case) != Some(false);
    let longer = beyond_work(case, "lease").filter(|_| may_outlast_lease);
    Diagnosis::new(Cause::NotRenewed { may_outlast_lease }).set("renew", "on").with(longer)
}

/// Proposes twice the longest work, rounded up to seconds, for the timer `name`. The factor is a margin, so
/// that no job comes near the timer. Dividing milliseconds by 500 both doubles and converts.
pub(super) fn beyond_work(case: &Case<'_>, name: &'static str) -> Option<Change> {
    Some(Change::Set(name, format!("{}s", case.longest_job()?.as_millis().div_ceil(500).max(1))))
}
