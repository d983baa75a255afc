//! Blame rules 7 and 8: client bugs, and correct holders whose timing assumptions failed.

use super::{Anomaly, Case, RuleMatch, Side};
use crate::evidence::acts::{Act, Basis, Entitlement};
use crate::evidence::excuse::Overrun;
use crate::evidence::grants::Grant;
use crate::evidence::holding::{Holding, LatePass, LossSignal};
use crate::evidence::moment::Moment;
use crate::finding::{Assumption, Blame, ClientBug, FindingKind};
use crate::history::{CheckDepth, EndCause, FenceMode};

/// Rule 7: blames *A*'s client for a protocol violation.
///
/// Matches if *A* assumed a longer lease than the service gave it; acted after releasing, after learning of the
/// loss, or after running past its deadline without a check; released with an indeterminate write pending;
/// retried without idempotence; read the data before acquiring, or not at all; or used a different lock from
/// *B*. A lock without a service is no lock, and always counts as a client bug.
///
/// *B* is blamed instead if its own early read or retry caused the finding.
pub(super) fn client_acted_against_the_rules(case: &Case<'_>) -> Option<RuleMatch> {
    let (side, bug) = match case.anomaly {
        Anomaly::Overlap { since, .. } => (case.older, bug_in_overlap(case, since)?),
        Anomaly::Data { fence, kind, .. } => bug_in_data(case, kind, fence)?,
    };
    let of = side.worker()?;
    let is_proved = match bug {
        // A history records a check, but not a timer.
        ClientBug::NoCheck => case.context.holder(of).check != CheckDepth::Timer,
        // These only mean that no fault was found to account for the time.
        ClientBug::Overstayed
        | ClientBug::StayedAfterLoss
        | ClientBug::WrongCheck
        | ClientBug::CheckedTooEarly
        | ClientBug::OverstatedLease => false,
        _ => true,
    };
    Some(RuleMatch { is_proved, ..RuleMatch::blames(Blame::ClientBug { of, bug }) })
}

/// Rule 8: blames the holder if *A* passed its last due check in time and then suffered a pause, a clock
/// fault or a message delay that it could not detect. Names the violated assumption.
///
/// Only a pause of the holder, or a fault that held its request, proves the match. Any other excuse is inferred.
///
/// A holder also loses its lease if an unavailable server refuses its renewals. No message is late then, and the
/// closed [`Assumption`] has no other name for it, so the match names none.
pub(super) fn holder_was_delayed(case: &Case<'_>) -> Option<RuleMatch> {
    let (side, assumption) = match case.anomaly {
        Anomaly::Overlap { since, .. } => (case.older, excuse_in_overlap(case, since)?),
        Anomaly::Data { kind: FindingKind::PhantomDebit | FindingKind::SumMismatch, .. } => return None,
        // No request overwrote the debit, so no delay contributed.
        Anomaly::Data { kind: FindingKind::LostDebit, .. } if case.newer.act.is_none() => return None,
        Anomaly::Data { .. } => {
            [case.older, case.newer].into_iter().find_map(|side| Some((side, excuse_of_act(case, &side)?)))?
        }
    };
    let is_proved = assumption == Assumption::BoundedPause
        || side.act.is_some_and(|act| case.context.faults.was_held(act.op));
    let is_refused = assumption == Assumption::BoundedDelay && were_renewals_refused(&side);
    let assumption = (!is_refused).then_some(assumption);
    Some(RuleMatch { assumption, is_proved, ..RuleMatch::blames(Blame::Holder) })
}

/// Returns `true` if a server has refused a renewal since the last one that it acknowledged.
fn were_renewals_refused(side: &Side<'_>) -> bool {
    let refused_ns = side.grant.and_then(|grant| grant.refused_ns);
    refused_ns.is_some() && side.snapshot().is_some_and(|then| then.sent_ns <= refused_ns)
}

/// Returns the bug that the older holder exhibited during the overlap or on resuming after it.
fn bug_in_overlap(case: &Case<'_>, since: Moment) -> Option<ClientBug> {
    let grant = case.older.grant?;
    if !case.has_service(grant) {
        return Some(ClientBug::NoLock);
    }
    let holding = case.older.holding()?;
    if overstated_until_ns(case, grant, holding).is_some_and(|until_ns| since.time_ns < until_ns) {
        return Some(ClientBug::OverstatedLease);
    }
    if holding.first_bug.is_some() {
        return holding.first_bug;
    }
    let Some(overrun) = overrun(case, grant) else {
        let is_released = case.older.snapshot()?.released;
        return (is_released && !was_paused_when_released(case)).then_some(ClientBug::ActedAfterRelease);
    };
    // Rule 8 uses the same excuse. This rule comes first, so it must not match a holder that has one.
    if overrun.of_belief(since).is_some() {
        return None;
    }
    let was_notified_in_time = holding.learnt.is_some_and(|(learnt, signal)| {
        signal == LossSignal::Notified
            && overrun.then.deadline_ns.is_none_or(|deadline_ns| learnt.time_ns < deadline_ns)
    });
    Some(match holding.late_pass {
        Some(LatePass::Unexplained) => ClientBug::WrongCheck,
        _ if was_notified_in_time => ClientBug::StayedAfterLoss,
        _ => ClientBug::Overstayed,
    })
}

/// Returns the latest deadline that a library claimed without reason. It may skip a renewal if its rivals wait for longer
/// than the lease, so an unconfirmed one counts only if the grant then expired by true clocks. In a service without expiry,
/// a takeover after the lease stands for that.
fn overstated_until_ns(case: &Case<'_>, grant: &Grant, holding: &Holding) -> Option<u64> {
    let faults = case.context.faults;
    let is_at_fault = match grant.ended {
        // The service did not even keep the lease that it had confirmed.
        _ if grant.early_end.is_some() => false,
        Some((_, EndCause::Expired)) => !faults.was_any_clock_changed(),
        // The rival has waited out the lease on its monotonic clock.
        Some((_, EndCause::Extended)) => grant.tampering.is_none() && !faults.was_any_clock_rate_changed(),
        _ => false,
    };
    holding.overstated_until_ns.max(holding.unconfirmed_until_ns.filter(|_| is_at_fault))
}

/// Returns `true` if the older holder was paused when its tenure ended as a release. A driver that closes a connection
/// after a timeout releases its locks, and the worker learns of that only from its next check.
fn was_paused_when_released(case: &Case<'_>) -> bool {
    let ended = case.older.snapshot().filter(|then| then.released).and_then(|then| then.ended);
    ended.zip(case.older.worker()).is_some_and(|(ended, worker)| {
        case.context.faults.was_paused_at(case.context.holder(worker).node, ended.time_ns)
    })
}

/// Returns the period by which the older holder exceeded its lease, as it knew it. The period ends with the
/// belief, or when a later renewal extended the deadline.
fn overrun<'a>(case: &Case<'a>, grant: &'a Grant) -> Option<Overrun<'a>> {
    let Anomaly::Overlap { until, .. } = case.anomaly else { return None };
    let holding = case.older.holding()?;
    let then = case.older.snapshot()?;
    let is_renewed = grant.deadline_ns > then.deadline_ns;
    // Renewals that all arrived in time leave no overrun, unless the holder had learnt of a loss.
    let renewed_ns =
        if then.stop_by_ns == then.deadline_ns { grant.lapsed_until_ns } else { grant.extended_at_ns };
    let to_ns = if is_renewed { until.time_ns.min(renewed_ns) } else { case.at.time_ns };
    let from_ns = then.stop_by_ns.filter(|&from_ns| from_ns < to_ns)?;
    let holder = case.context.holder(holding.worker);
    Some(Overrun { grant, then, holding, holder, from_ns, to_ns })
}

/// Returns the violated assumption that explains why a correct older holder still believed at `since`.
fn excuse_in_overlap(case: &Case<'_>, since: Moment) -> Option<Assumption> {
    let grant = case.older.grant.filter(|grant| case.has_service(grant))?;
    match overrun(case, grant) {
        Some(overrun) => overrun.of_belief(since),
        None if was_paused_when_released(case) => Some(Assumption::BoundedPause),
        // The lease expired at the service before it did on the holder's clock.
        None => was_over_by_other_clocks(&case.older, since).then_some(Assumption::ClockDoesNotJump),
    }
}

/// Returns `true` if the tenure had expired by `at` on a clock other than the holder's: it had ended at the
/// service without being cut short, a candidate with a fast clock had taken it over, or its guaranteed lease had
/// elapsed.
fn was_over_by_other_clocks(side: &Side<'_>, at: Moment) -> bool {
    side.snapshot().is_some_and(|then| {
        let was_cut_short =
            then.tampering.map_or(then.early_end.is_some(), |tampering| !tampering.by_fast_clock);
        let is_past_promise = then.guaranteed_until_ns <= at.time_ns;
        let has_ended = then.ended.is_some_and(|ended| ended <= at);
        let was_released = has_ended && then.released;
        !was_released && (is_past_promise || (has_ended && !was_cut_short))
    })
}

/// Returns the client bug behind a data anomaly, and the side that has it.
fn bug_in_data<'a>(case: &Case<'a>, kind: FindingKind, fence: FenceMode) -> Option<(Side<'a>, ClientBug)> {
    match kind {
        FindingKind::SumMismatch => return Some((case.older, ClientBug::WrongRecord)),
        // Only the resource can cause these.
        FindingKind::PhantomDebit => return None,
        FindingKind::LostDebit if case.newer.act.is_none() => return None,
        _ => {}
    }
    // If one worker sent both requests, the cause is the repetition, not a lack of mutual exclusion.
    if kind == FindingKind::DoubleDebit && case.older.worker() == case.newer.worker() {
        let non_retry_bug = || bug_in_later_act(case, kind, fence).filter(|_| was_first_acknowledged(case));
        return non_retry_bug().or(Some((case.newer, ClientBug::RetriedWithoutIdempotence)));
    }
    let acting = || [case.older, case.newer].into_iter().filter(|side| side.act.is_some());
    if let Some(side) = acting().find(|side| !side.grant.is_some_and(|grant| case.has_service(grant))) {
        return Some((side, ClientBug::NoLock));
    }
    if let Some(side) = case.side_with_minority_lock() {
        return Some((side, ClientBug::AnotherLock));
    }
    acting()
        .find_map(|side| Some((side, bug_in_act(case, side.act?, side.grant?)?)))
        .or_else(|| bug_in_later_act(case, kind, fence))
        .or_else(|| {
            let has_believed =
                |side: &Side<'_>| side.holding().is_some_and(|holding| holding.believed_from.is_some());
            acting().find(|side| !has_believed(side)).map(|side| (side, ClientBug::ActedBeforeLock))
        })
}

/// Returns `true` if the earlier request was acknowledged before the later was sent, which rules out a retry.
fn was_first_acknowledged(case: &Case<'_>) -> bool {
    case.acts_in_order().is_some_and(|[(_, earlier), (_, later)]| {
        earlier.confirmed.is_some_and(|confirmed| confirmed < later.invoked)
    })
}

/// Returns the bug that the worker had exhibited by the time of `act`.
fn bug_in_act(case: &Case<'_>, act: &Act, grant: &Grant) -> Option<ClientBug> {
    if let Entitlement::Bug(bug) = act.entitlement {
        return Some(bug);
    }
    let holding = grant.holding(act.worker)?;
    // An overstated lease matters only if the other grant began in the period that the library claimed.
    let successor = case.newer.snapshot().and_then(|newer| newer.granted).unwrap_or(act.invoked);
    if act.is_stale
        && overstated_until_ns(case, grant, holding).is_some_and(|until_ns| successor.time_ns < until_ns)
    {
        return Some(ClientBug::OverstatedLease);
    }
    // A store that holds both can apply the write and the release together, as a COMMIT does.
    // A write that only a recovery reveals does not say where it was applied.
    let resources = &case.context.header.resources;
    let is_guarded = act.is_guarded_by_lock
        || !resources.is_empty() && resources.iter().all(|resource| resource.with_lock);
    let released = holding.released.filter(|_| !is_guarded)?;
    let was_in_flight = act.applied.is_some_and(|applied| released < applied);
    (was_in_flight && !act.was_completed).then_some(ClientBug::ReleasedWithOpenWrite)
}

/// Returns the bug in how the later request was computed, if that made it conflict with the earlier one.
fn bug_in_later_act<'a>(
    case: &Case<'a>,
    kind: FindingKind,
    fence: FenceMode,
) -> Option<(Side<'a>, ClientBug)> {
    let [(earlier_side, earlier), (side, later)] = case.acts_in_order()?;
    let is_charge = kind == FindingKind::DoubleDebit;
    let is_in_its_version = earlier.version.zip(later.base_version).is_some_and(|(made, base)| made <= base);
    let was_read = later.read.is_some_and(|read| earlier.took_effect() < read);
    let observed_earlier = is_in_its_version || was_read;
    let believed = side.holding().and_then(|holding| holding.believed_from);
    // A worker that was told too early that it had the lock is right to read then. Rule 4 covers that.
    let was_misled = side.grant.is_some_and(Grant::was_concluded_too_early);
    let began = side.snapshot().and_then(|snapshot| snapshot.granted).filter(|_| !was_misled).or(believed);
    // A late request of a predecessor is the cause, even if a renewal has revived this grant since.
    let first_owned = side.grant.and_then(|grant| grant.first_owned);
    // A predecessor may only have believed that it had the lock.
    let predecessor_began = earlier_side.snapshot().and_then(|then| then.granted);
    let predecessor_began =
        predecessor_began.or(earlier_side.holding().and_then(|holding| holding.believed_from));
    let is_from_predecessor = predecessor_began.zip(first_owned).is_some_and(|(began, first)| began < first);
    // So is a late write, if a late copy of its acquire has revived its grant while it was in flight.
    let is_of_earlier_tenure = began.is_some_and(|began| later.invoked < began) && first_owned.is_some();
    let began = if is_from_predecessor || is_of_earlier_tenure { began.min(first_owned) } else { began };
    let was_there_before_the_lock = began.is_some_and(|began| earlier.took_effect() < began);
    // Before reading, a worker must wait for requests that it sent under a grant it still holds, or held
    // concurrently with this one. It is not responsible for requests under a grant it has since given up.
    let had = |side: &Side<'_>| {
        side.holding().is_some() && side.left().is_none_or(|left| earlier.took_effect() < left)
    };
    let still_has_it = earlier_side.holding().is_some_and(|holding| holding.believes);
    let had_both = had(&earlier_side) && had(&side) && (still_has_it || !was_there_before_the_lock);
    // Two requests under one grant race each other even if their sender dies before either arrives.
    let is_one_grant = earlier_side.grant.zip(side.grant).is_some_and(|(one, other)| one.hold == other.hold);
    let raced_own_request = earlier_side.worker() == side.worker() && (had_both || is_one_grant);
    let bug = match later.basis {
        Basis::ReadBeforeLock => ClientBug::ReadBeforeLock,
        _ if is_charge && fence.promise().keys => ClientBug::WrongKey,
        Basis::Nothing => ClientBug::DidNotRead,
        _ if observed_earlier && is_charge => ClientBug::ChargedAgain,
        _ if observed_earlier => ClientBug::WrongRecord,
        _ if raced_own_request => ClientBug::OldRead,
        // Either the read dates from an earlier tenure of this grant, or it is unrecorded and missed a change
        // that any read under the lock would have seen.
        _ if was_there_before_the_lock && later.read.is_none_or(|read| Some(read) < began) => {
            ClientBug::ReadBeforeLock
        }
        Basis::Read | Basis::ReadOfThePast => return None,
    };
    Some((side, bug))
}

/// Returns the violated assumption that explains why a correct worker's request took effect late.
fn excuse_of_act(case: &Case<'_>, side: &Side<'_>) -> Option<Assumption> {
    let (act, then) = (side.act?, side.snapshot()?);
    side.grant.filter(|grant| case.has_service(grant))?;
    match act.entitlement {
        Entitlement::Excused(assumption) => return Some(assumption),
        Entitlement::Bug(_) => return None,
        Entitlement::InTime => {}
    }
    // A false acknowledgement also makes a worker outlast its lease, and says nothing about any clock.
    let was_misled = side.holding().is_some_and(|holding| holding.false_ok.is_some());
    let may_be_clock = !was_misled || case.context.faults.was_any_clock_changed();
    let by_clock =
        (may_be_clock && was_over_by_other_clocks(side, act.invoked)).then_some(Assumption::ClockDoesNotJump);
    // Background keepalives extend a tenure beyond its last guaranteed lease, without any clock being wrong.
    let had_ended = then.ended.is_some_and(|ended| ended <= act.invoked);
    if by_clock.is_some() && (had_ended || case.context.faults.was_any_clock_changed()) {
        return by_clock;
    }
    let effect = act.took_effect();
    let is_past_deadline = then.stop_by_ns.is_some_and(|stop_by_ns| stop_by_ns <= effect.time_ns);
    let is_over = then.ended.is_some_and(|ended| ended < effect);
    let was_held = case.context.faults.was_held(act.op);
    let is_past_end = is_over && (then.released || was_held || was_over_by_other_clocks(side, effect));
    // The request was sent in an earlier tenure of the same grant.
    let is_of_another_tenure = then.granted.is_some_and(|granted| act.invoked < granted);
    let is_late = is_past_deadline
        || is_past_end
        || is_of_another_tenure
        || outlived_its_workers_belief(case, side, effect);
    (act.invoked < effect && is_late).then_some(Assumption::BoundedDelay).or(by_clock)
}

/// Returns `true` if a worker left a grant and acquired the lock again before its request took effect at `effect`.
/// The first tenure may still be running then, because a worker's two grants do not exclude each other.
fn outlived_its_workers_belief(case: &Case<'_>, side: &Side<'_>, effect: Moment) -> bool {
    let is_reentered = case.older.worker() == case.newer.worker()
        && case
            .two_grants_of_one_lock()
            .is_some_and(|(_, newer)| newer.granted.is_some_and(|at| at < effect));
    is_reentered && side.left().is_some_and(|left| left < effect)
}
