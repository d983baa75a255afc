//! Blame rules 5 and 6: non-monotonic tokens and faulty resources.

use super::{Anomaly, Case, RuleMatch};
use crate::evidence::acts::Basis;
use crate::evidence::grants::Grant;
use crate::finding::{Blame, ClientBug, FindingKind, ResourceFault, TokenFault};
use crate::history::{Compared, EndCause, FenceMode, ResourceId, TokenOrigin};

/// Rule 5: matches if the finding depends on equal, decreasing or missing tokens.
///
/// Blames the service's tokens if they are minted with the grant. Blames the client if they are minted
/// separately, taken from a clock, shared or read late.
pub(super) fn tokens_do_not_order_the_grants(case: &Case<'_>) -> Option<RuleMatch> {
    // Tokens take effect only at the resource, so they cannot cause or prevent an overlap.
    let Anomaly::Data { resource, fence, .. } = case.anomaly else { return None };
    let (older, newer) = case.two_grants_of_one_lock()?;
    // A grant that never owned the lock has no place in the order that tokens must follow.
    if case.is_service_recorded(older) && [older, newer].iter().any(|grant| grant.first_owned.is_none()) {
        return None;
    }
    let fault = match (case.older.token(), case.newer.token()) {
        (Some(earlier), Some(later)) if earlier < later => return None,
        (Some(earlier), Some(later)) if earlier == later => TokenFault::Repeated,
        (Some(_), Some(_)) if newer_kept_an_earlier_token(case) => return None,
        (Some(_), Some(_)) => TokenFault::Falling,
        (None, _) | (_, None) => TokenFault::Absent,
    };
    if !would_have_helped(fence, resource, newer, case) {
        return None;
    }
    let blame = match case.lock(older)?.tokens {
        TokenOrigin::WithGrant => Blame::Token(fault),
        TokenOrigin::Apart if fault != TokenFault::Absent && was_forgotten_with_its_token(older) => {
            Blame::Token(fault)
        }
        origin @ (TokenOrigin::None | TokenOrigin::Apart | TokenOrigin::Clock | TokenOrigin::Shared) => {
            Blame::ClientBug { of: case.older.worker()?, bug: ClientBug::Token(origin) }
        }
    };
    Some(RuleMatch::blames(blame))
}

/// Returns `true` if the service lost a grant whose holder already had its token. The counter went back with it, which
/// a token from the same step as the grant would not have survived either.
fn was_forgotten_with_its_token(grant: &Grant) -> bool {
    let lost = grant.ended.filter(|(_, cause)| *cause == EndCause::Forgotten);
    lost.zip(grant.concluded).is_some_and(|((lost, _), received)| received.at < lost)
}

/// Returns `true` if the newer holder had received its token before the older grant began. A renewal has then acquired
/// the lock again, and the tokens were issued in the right order.
fn newer_kept_an_earlier_token(case: &Case<'_>) -> bool {
    let received = case.newer.holding().and_then(|holding| holding.believed_from);
    let granted = case.older.snapshot().and_then(|older| older.granted);
    received.zip(granted).is_some_and(|(received, granted)| received < granted)
}

/// Returns `true` if the fence saw the newer grant's token before the older grant's request. Only then would
/// increasing tokens have stopped that request.
fn would_have_helped(fence: FenceMode, resource: ResourceId, newer: &Grant, case: &Case<'_>) -> bool {
    let accepted = newer.first_accepted.iter().find(|accepted| accepted.resource == resource);
    let raised = match fence.promise().tokens {
        Compared::Writes => accepted.and_then(|accepted| accepted.first_write),
        Compared::ReadsAndWrites => accepted.map(|accepted| accepted.first),
        Compared::Nothing => None,
    };
    let late = case.older.act.map(|act| act.took_effect());
    raised.zip(late).is_some_and(|(raised, late)| raised < late)
}

/// Rule 6: blames the resource if it accepted a request that its mode forbids, forgot its highest token, or
/// lost an acknowledged write with no stale operation involved.
///
/// A stale read counts as a lost write whether or not a crash is recorded.
pub(super) fn resource_broke_its_promise(case: &Case<'_>) -> Option<RuleMatch> {
    let Anomaly::Data { kind, .. } = case.anomaly else { return None };
    let acts = || [case.older.act, case.newer.act].into_iter().flatten();
    let fault = if acts().any(|act| act.broke_fence) {
        ResourceFault::BrokenFence
    } else if kind == FindingKind::LostDebit && case.newer.act.is_none() {
        // No write overwrote the debit: the resource recovered without it, or never stored it.
        ResourceFault::LostWrite
    } else if kind == FindingKind::PhantomDebit
        || (kind == FindingKind::SumMismatch && case.older.act.is_none())
    {
        ResourceFault::MadeUp
    } else if acts().any(|act| act.basis == Basis::ReadOfThePast) {
        ResourceFault::ShowedThePast
    } else {
        return None;
    };
    Some(RuleMatch::blames(Blame::Resource(fault)))
}
