//! Blame rules 1 to 4: violations that affect tenures at the service.
//!
//! A violated guarantee is the root cause only if the newer grant began in the period that the guarantee
//! protects and, for a data anomaly, one side acted within its own lease. Otherwise it is listed under
//! `also`.

use super::{Anomaly, Case, RuleMatch, Side};
use crate::evidence::grants::{EarlyEnd, Grant, GrantSnapshot};
use crate::finding::{Assumption, Blame, ClientBug, ServiceFault};
use crate::history::{Decider, EndCause};

/// Rule 1: blames a client *X* ≠ *A* that ended or altered *A*'s tenure without owning it (plain `DEL`, an
/// extension without an owner check, unlock by name, a reaper, a candidate that applies its own TTL).
///
/// Tampering with *B*'s tenure also matches. If *A* extends it, *A* mistakes it for its own. If a client ends
/// it while *A* works within its lease, *B* goes on writing without a lock. If a client removes one of *B*'s votes, *A*
/// can collect that vote too.
///
/// A candidate that waited out the lease on a monotonic clock is correct even if that clock ran fast. Rule 8
/// covers it.
pub(super) fn tenure_was_tampered_with(case: &Case<'_>) -> Option<RuleMatch> {
    let (older, _) = case.two_grants_of_one_lock()?;
    let (then, of_newer) = (case.older.snapshot()?, case.newer.snapshot()?);
    let culpable = |side: GrantSnapshot| side.tampering.filter(|tampering| !tampering.by_fast_clock);
    let of_newer = culpable(of_newer).filter(|tampering| {
        let is_taken_for_its_own =
            Some(tampering.by) == older.worker && tampering.bug == ClientBug::ExtendedAnothersTenure;
        is_taken_for_its_own
            || early_end_during_overlap(case).is_some()
            || (lost_a_vote_to_tampering(case) && early_end_at_birth(case).is_some())
    });
    let matched = |is_root| {
        move |tampering: crate::evidence::grants::Tampering| {
            RuleMatch::blames(Blame::ClientBug { of: tampering.by, bug: tampering.bug }).as_root(is_root)
        }
    };
    let is_in_time = newer_began_within_lease(case) && case.acted_within_lease();
    culpable(then).map(matched(is_in_time)).or_else(|| of_newer.map(matched(true)))
}

/// Rule 2: blames the service if *A* and *B* owned the lock at the same time (guarantee 1a).
///
/// This is the root cause if the double ownership began no later than the newer grant. One of zero length is
/// a handover, unless the older tenure went on and the newer one was released at once.
pub(super) fn lock_was_granted_twice(case: &Case<'_>) -> Option<RuleMatch> {
    let (older, newer) = case.two_grants_of_one_lock()?;
    let blame = Blame::Service(ServiceFault::DoubleGrant);
    if !case.is_service_recorded(older) {
        // Only the clients' view is available. If a client tampered with the older tenure, the service may
        // have been right to grant the lock again.
        let is_intact = case.older.snapshot().is_none_or(|then| then.tampering.is_none());
        return (is_intact && case.was_acknowledged_within_anothers_lease())
            .then_some(RuleMatch::blames(blame));
    }
    let together = older.co_owners.iter().filter(|other| other.hold == newer.hold);
    let is_released = matches!(newer.ended, Some((_, EndCause::Released | EndCause::Deleted)))
        && !lost_a_vote_to_tampering(case);
    let outlasts_release = |ns| is_released && older.ended.is_none_or(|(at, _)| at.time_ns > ns);
    let mut together = together
        .filter(|other| {
            other.until.unwrap_or(case.at).time_ns > other.since.time_ns
                || outlasts_release(other.since.time_ns)
        })
        .peekable();
    together.peek()?;
    let is_root = case.newer.snapshot()?.granted.is_some_and(|granted| {
        together.any(|other| other.since <= granted && other.until.is_none_or(|until| granted < until))
    });
    let assumption = older.ended.and_then(|(_, cause)| assumption_of(cause, false));
    Some(RuleMatch { assumption, ..RuleMatch::blames(blame) }.as_root(is_root && case.acted_within_lease()))
}

/// Returns `true` if the newer grant is a quorum that a client ended without owning it. A server grants its vote to one
/// client at a time, so the older grant could have that vote only once the client had removed it.
fn lost_a_vote_to_tampering(case: &Case<'_>) -> bool {
    case.newer.grant.is_some_and(|newer| newer.servers.len() > 1 && newer.tampering.is_some())
}

/// Rule 3: blames the service if it ended a tenure early (1b: clock fault, lost state, killed session) or cut
/// its lock-delay short (1d).
///
/// This is the root cause if the newer grant began within the guaranteed lease or within the delay. A service
/// that executes a client's request to end a tenure is not at fault.
pub(super) fn tenure_ended_early(case: &Case<'_>) -> Option<RuleMatch> {
    let (older, _) = case.two_grants_of_one_lock()?;
    let matched = |early: EarlyEnd, is_root| {
        let blame = Blame::Service(ServiceFault::EarlyEnd(early.cause));
        RuleMatch { assumption: assumption_of(early.cause, early.by_clock), ..RuleMatch::blames(blame) }
            .as_root(is_root)
    };
    let is_in_time = newer_began_within_lease(case) && case.acted_within_lease();
    let by_service = |side: &Side<'_>, early: &EarlyEnd| {
        let is_requested = match early.cause {
            EndCause::Released | EndCause::Deleted | EndCause::Extended => true,
            // A renewal of another grant can set an earlier expiry time.
            EndCause::Expired => side.grant.is_some_and(Grant::outlasted_last_lease),
            EndCause::Evicted | EndCause::Forgotten | EndCause::Clock => false,
        };
        !is_requested || side.snapshot().is_none_or(|then| then.tampering.is_none())
    };
    let of_older = case.older.snapshot()?.early_end.filter(|early| by_service(&case.older, early));
    let of_newer = || {
        let early = early_end_during_overlap(case).or_else(|| early_end_at_birth(case));
        early.filter(|early| by_service(&case.newer, early))
    };
    let early_end = of_older
        .map(|early| matched(early, is_in_time))
        .or_else(|| of_newer().map(|early| matched(early, true)));
    // A rule yields one match. An early end that is not the root cause must not hide a broken lock-delay,
    // which may be.
    if early_end.is_some_and(|matched| matched.is_root) {
        return early_end;
    }
    let delay_ns = case.lock(older)?.lock_delay_ns;
    let is_within_delay = older
        .lost_ns
        .zip(case.newer.snapshot()?.granted)
        .is_some_and(|(lost_ns, granted)| lost_ns <= granted.time_ns && granted.time_ns - lost_ns < delay_ns);
    let broken_delay = is_within_delay.then(|| {
        let matched = RuleMatch::blames(Blame::Service(ServiceFault::BrokenDelay));
        matched.as_root(case.acted_within_lease())
    });
    broken_delay.or(early_end)
}

/// Returns the early end of a newer grant that was issued during the older one, provided that its holder
/// acted after that end and the older holder acted within its lease.
fn early_end_during_overlap(case: &Case<'_>) -> Option<EarlyEnd> {
    let (older, newer) = (case.older.snapshot()?, case.newer.snapshot()?);
    let (before, after) = (case.older.act?.took_effect(), case.newer.act?.took_effect());
    let is_beside = newer.granted? < before && before.time_ns < older.guaranteed_until_ns;
    newer.early_end.filter(|_| is_beside && newer.ended.is_some_and(|ended| ended < after))
}

/// Returns the early end of a newer grant that ended the instant it began, during the tenure of an older one
/// that it overlaps. A quorum forms in this way if one server has lost its vote before the last one casts its own.
fn early_end_at_birth(case: &Case<'_>) -> Option<EarlyEnd> {
    let (older, newer) = (case.older.snapshot()?, case.newer.snapshot()?);
    let (granted, ended) = (newer.granted?, newer.ended?);
    let is_beside =
        older.ended.is_none_or(|older_end| granted < older_end) && granted.time_ns == ended.time_ns;
    newer.early_end.filter(|_| is_beside && matches!(case.anomaly, Anomaly::Overlap { .. }))
}

/// Rule 4: matches a false acknowledgement (guarantee 1c).
///
/// Blames the service if a server declared success, and the client if its library did (no re-check, no second
/// clock check, an old session's node). A worker that believes or acts without a grant of its own is also a
/// client bug.
///
/// The lease that was falsely acknowledged counts as the worker's own, since it had no way to tell.
pub(super) fn false_acknowledgement(case: &Case<'_>) -> Option<RuleMatch> {
    let sides = || [case.older, case.newer].into_iter();
    let told = sides().find_map(|side| {
        let grant = side.grant.filter(|grant| case.has_service(grant))?;
        let worker = side.worker()?;
        let has_none_of_its_own = grant.worker.is_some_and(|owner| owner != worker);
        let too_early = grant.concluded.filter(|concluded| {
            grant.was_concluded_too_early() && (concluded.is_inferred || case.is_service_recorded(grant))
        });
        let too_early =
            too_early.filter(|concluded| concluded.worker == worker).map(|concluded| concluded.decider);
        // A newer holder that owned the lock when the overlap began did not cause it by a later mistake.
        let was_owner = matches!(case.anomaly, Anomaly::Overlap { .. })
            && case.older.worker() != Some(worker)
            && side.then.is_some_and(|then| then.granted.is_some() && then.ended.is_none());
        let false_ok = grant.holding(worker).and_then(|holding| holding.false_ok);
        let false_ok = false_ok.filter(|_| !was_owner).or(too_early);
        let decider = if has_none_of_its_own { Some(Decider::Client) } else { false_ok };
        let deadline_ns = side.snapshot().and_then(|then| then.deadline_ns);
        let relied_on_it = side.act.zip(deadline_ns).is_some_and(|(act, ns)| act.took_effect().time_ns < ns);
        Some((decider?, worker, relied_on_it))
    });
    let (decider, worker, relied_on_it) = told?;
    let blame = match decider {
        Decider::Server => Blame::Service(ServiceFault::FalseOk),
        Decider::Client => Blame::ClientBug { of: worker, bug: ClientBug::WrongConclusion },
    };
    Some(RuleMatch::blames(blame).as_root(relied_on_it || case.acted_within_lease()))
}

/// Returns `true` if the newer grant began within the older grant's guaranteed lease.
fn newer_began_within_lease(case: &Case<'_>) -> bool {
    let (Some(older), Some(newer)) = (case.older.snapshot(), case.newer.snapshot()) else { return false };
    let first_seen = case.newer.grant.map_or(0, |grant| grant.first_seen.time_ns);
    // A clock that steps back and forth revives a grant, but its holder has been working since it first owned the lock.
    let first_owned = case.newer.grant.and_then(|grant| grant.first_owned);
    let began =
        first_owned.filter(|first| older.granted.is_some_and(|granted| granted < *first)).or(newer.granted);
    began.map_or(first_seen, |began| began.time_ns) < older.guaranteed_until_ns
}

/// Returns the assumption that was violated when a tenure ended with `cause`, if any.
fn assumption_of(cause: EndCause, by_clock: bool) -> Option<Assumption> {
    match cause {
        EndCause::Forgotten => Some(Assumption::DurableGrant),
        EndCause::Clock => Some(Assumption::ClockDoesNotJump),
        _ if by_clock => Some(Assumption::ClockDoesNotJump),
        EndCause::Expired
        | EndCause::Released
        | EndCause::Deleted
        | EndCause::Extended
        | EndCause::Evicted => None,
    }
}
