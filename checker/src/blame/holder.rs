//! Blame rules 7 and 8: client bugs, and correct holders whose timing assumptions failed.

use super::{Case, Harm, Ruling, Side};
use crate::evidence::acts::{Act, Basis, Entitlement};
use crate::evidence::excuse::Overrun;
use crate::evidence::grants::Grant;
use crate::evidence::holding::{LetThrough, News};
use crate::evidence::moment::Moment;
use crate::finding::{Assumption, Blame, ClientBug, FindingKind};
use crate::history::FenceMode;

/// Rule 7: blames *A*'s client for a protocol violation.
///
/// Matches if *A* acted after releasing, after learning of the loss, or after running past its deadline
/// without a check; released with an indeterminate write pending; retried without idempotence; read the data
/// before acquiring, or not at all; or used a different lock from *B*. A lock without a service is no lock,
/// and always counts as a client bug.
///
/// *B* is blamed instead if its own early read or retry caused the finding.
pub(super) fn client_acted_against_the_rules(case: &Case<'_>) -> Option<Ruling> {
    let (side, bug) = match case.harm {
        Harm::Overlap { since, .. } => (case.older, bug_in_overlap(case, since)?),
        Harm::Data { fence, kind, .. } => bug_in_data(case, kind, fence)?,
    };
    side.worker().map(|of| Ruling::blames(Blame::ClientBug { of, bug }))
}

/// Rule 8: blames the holder if *A* passed its last due check in time and then suffered a pause, a clock
/// fault or a message delay that it could not detect. Names the violated assumption.
pub(super) fn holder_was_delayed(case: &Case<'_>) -> Option<Ruling> {
    let assumption = match case.harm {
        Harm::Overlap { since, .. } => excuse_in_overlap(case, since)?,
        Harm::Data { kind: FindingKind::PhantomDebit | FindingKind::SumMismatch, .. } => return None,
        Harm::Data { .. } => {
            let excuse = |side: &Side<'_>| excuse_of_act(case, side);
            excuse(&case.older).or_else(|| excuse(&case.newer))?
        }
    };
    Some(Ruling { assumption: Some(assumption), ..Ruling::blames(Blame::Holder) })
}

/// Returns the bug that the older holder exhibited during the overlap or on resuming after it.
fn bug_in_overlap(case: &Case<'_>, since: Moment) -> Option<ClientBug> {
    let grant = case.older.grant?;
    if !case.has_service(grant) {
        return Some(ClientBug::NoLock);
    }
    let holding = case.older.holding()?;
    if holding.first_bug.is_some() {
        return holding.first_bug;
    }
    let Some(overrun) = overrun(case, grant) else {
        let standing = case.older.standing()?;
        return standing.given_back.then_some(ClientBug::ActedAfterRelease);
    };
    if overrun.of_belief(since).is_some() {
        return None;
    }
    let was_told_in_time = holding.learnt.is_some_and(|(learnt, news)| {
        news == News::Told && overrun.then.deadline_ns.is_none_or(|deadline_ns| learnt.time_ns < deadline_ns)
    });
    Some(match holding.let_through {
        Some(LetThrough::Nothing) => ClientBug::WrongCheck,
        _ if was_told_in_time => ClientBug::StayedAfterLoss,
        _ => ClientBug::Overstayed,
    })
}

/// Returns the period by which the older holder exceeded its lease, as it knew it. The period ends with the
/// belief, or when a later renewal extended the deadline.
fn overrun<'a>(case: &Case<'a>, grant: &'a Grant) -> Option<Overrun<'a>> {
    let Harm::Overlap { until, .. } = case.harm else { return None };
    let holding = case.older.holding()?;
    let then = case.older.standing()?;
    let is_renewed = grant.deadline_ns > then.deadline_ns;
    let to_ns = if is_renewed { until.time_ns.min(grant.put_off_ns) } else { case.at.time_ns };
    let from_ns = then.needed_ns.filter(|&from_ns| from_ns < to_ns)?;
    let holder = case.court.holder(holding.worker);
    Some(Overrun { grant, then, holding, holder, from_ns, to_ns })
}

/// Returns the violated assumption that explains why a correct older holder still believed at `since`.
fn excuse_in_overlap(case: &Case<'_>, since: Moment) -> Option<Assumption> {
    let grant = case.older.grant.filter(|grant| case.has_service(grant))?;
    match overrun(case, grant) {
        Some(overrun) => overrun.of_belief(since),
        // The lease expired at the service before it did on the holder's clock.
        None => was_over_by_other_clocks(&case.older, since).then_some(Assumption::ClockDoesNotJump),
    }
}

/// Returns `true` if the tenure had expired by `at` on a clock other than the holder's: it had ended at the
/// service without being cut short, or its guaranteed lease had elapsed.
fn was_over_by_other_clocks(side: &Side<'_>, at: Moment) -> bool {
    side.standing().is_some_and(|then| {
        let was_cut_short = then.early_end.is_some() || then.tampering.is_some();
        let is_past_promise = then.rightful_until_ns <= at.time_ns;
        let has_ended = then.ended.is_some_and(|ended| ended <= at);
        let was_given_back = has_ended && then.given_back;
        !was_given_back && (is_past_promise || (has_ended && !was_cut_short))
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
        let knew_better = || bug_of_the_later_one(case, kind, fence).filter(|_| was_told_of_the_first(case));
        return knew_better().or(Some((case.newer, ClientBug::RetriedWithoutIdempotence)));
    }
    let acting = || [case.older, case.newer].into_iter().filter(|side| side.act.is_some());
    if let Some(side) = acting().find(|side| !side.grant.is_some_and(|grant| case.has_service(grant))) {
        return Some((side, ClientBug::NoLock));
    }
    if let Some(side) = case.odd_lock() {
        return Some((side, ClientBug::AnotherLock));
    }
    acting()
        .find_map(|side| Some((side, bug_in_act(side.act?, side.grant?)?)))
        .or_else(|| bug_of_the_later_one(case, kind, fence))
        .or_else(|| {
            let was_told = |side: &Side<'_>| side.holding().is_some_and(|it| it.believed_from.is_some());
            acting().find(|side| !was_told(side)).map(|side| (side, ClientBug::ActedBeforeLock))
        })
}

/// Returns `true` if the earlier request was acknowledged before the later was sent, which rules out a retry.
fn was_told_of_the_first(case: &Case<'_>) -> bool {
    case.acts_in_order().is_some_and(|[(_, earlier), (_, later)]| {
        earlier.confirmed.is_some_and(|confirmed| confirmed < later.invoked)
    })
}

/// Returns the bug that the worker had exhibited by the time of `act`.
fn bug_in_act(act: &Act, grant: &Grant) -> Option<ClientBug> {
    if let Entitlement::Bug(bug) = act.entitlement {
        return Some(bug);
    }
    let holding = grant.holding(act.worker)?;
    if act.is_stale && holding.first_bug == Some(ClientBug::OverstatedLease) {
        return holding.first_bug;
    }
    let released = holding.released?;
    let was_on_its_way = act.applied.is_some_and(|applied| released < applied);
    (was_on_its_way && !act.was_answered).then_some(ClientBug::ReleasedWithOpenWrite)
}

/// Returns the bug in how the later request was computed, if that made it conflict with the earlier one.
fn bug_of_the_later_one<'a>(
    case: &Case<'a>,
    kind: FindingKind,
    fence: FenceMode,
) -> Option<(Side<'a>, ClientBug)> {
    let [(earlier_side, earlier), (side, later)] = case.acts_in_order()?;
    let is_charge = kind == FindingKind::DoubleDebit;
    let is_in_its_version = earlier.version.zip(later.base_version).is_some_and(|(made, base)| made <= base);
    let was_read = later.read.is_some_and(|read| earlier.took_effect() < read);
    let had_it_before_its_eyes = is_in_its_version || was_read;
    let believed = side.holding().and_then(|holding| holding.believed_from);
    let began = side.standing().and_then(|standing| standing.granted).or(believed);
    let was_there_before_the_lock = began.is_some_and(|began| earlier.took_effect() < began);
    // Before reading, a worker must wait for requests that it sent under a grant it still holds, or held
    // concurrently with this one. It is not responsible for requests under a grant it has since given up.
    let had = |side: &Side<'_>| {
        let gone = side.holding().map(|holding| holding.released.or(holding.ceased));
        gone.is_some_and(|gone| gone.is_none_or(|gone| earlier.took_effect() < gone))
    };
    let still_has_it = earlier_side.holding().is_some_and(|holding| holding.believes);
    let had_both = had(&earlier_side) && had(&side) && (still_has_it || !was_there_before_the_lock);
    let knew_it = earlier_side.worker() == side.worker() && had_both;
    let bug = match later.basis {
        Basis::ReadBeforeLock => ClientBug::ReadBeforeLock,
        _ if is_charge && fence.promise().keys => ClientBug::WrongKey,
        Basis::Nothing => ClientBug::DidNotRead,
        _ if had_it_before_its_eyes && is_charge => ClientBug::ChargedAgain,
        _ if had_it_before_its_eyes => ClientBug::WrongRecord,
        _ if knew_it => ClientBug::OldRead,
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
    let (act, then) = (side.act?, side.standing()?);
    side.grant.filter(|grant| case.has_service(grant))?;
    match act.entitlement {
        Entitlement::Excused(assumption) => return Some(assumption),
        Entitlement::Bug(_) => return None,
        Entitlement::InTime => {}
    }
    if was_over_by_other_clocks(side, act.invoked) {
        return Some(Assumption::ClockDoesNotJump);
    }
    let effect = act.took_effect();
    let is_past_deadline = then.needed_ns.is_some_and(|needed_ns| needed_ns <= effect.time_ns);
    let is_over = then.ended.is_some_and(|ended| ended < effect);
    let was_held = case.court.faults.was_held(act.op);
    let is_past_end = is_over && (then.given_back || was_held || was_over_by_other_clocks(side, effect));
    // The request was sent in an earlier tenure of the same grant.
    let is_of_another_tenure = then.granted.is_some_and(|granted| act.invoked < granted);
    let is_late = is_past_deadline || is_past_end || is_of_another_tenure;
    (act.invoked < effect && is_late).then_some(Assumption::BoundedDelay)
}
