//! Root-cause analysis: blames each finding on the first rule that explains it, evaluated in true time.
//!
//! A finding involves an older grant *A* and a newer grant *B*. Only safety violations are blamed. Each rule
//! is one function, whose documentation mirrors the rule's row in `docs/contract.md`.
//!
//! # Cause, not coincidence
//!
//! Rules 1 to 4 explain only the anomalies that the violated guarantee protects against (see `service`). An early
//! takeover is not the client's bug if it waited out the lease on a monotonic clock that ran fast, so rule 8 applies.
//! If a database server's clock jumped during the statement, rule 3 applies. Rule 6 includes silent data loss, but a
//! crash may lose a change of which no client has learnt.
//!
//! Rule 8 needs an excuse that accounts for the *overrun*, which starts at A's deadline or when A learns of the loss,
//! and ends with A's request or the end of A's belief. Without an excuse, rule 7 applies.
//!
//! | Excuse | Sufficient | Not sufficient |
//! |---|---|---|
//! | Pause | A is 2 s late and was paused for 8 s. | A is 2 s late and was paused for 1 ms. |
//! | Clock | A's check passes 3 s late because its clock was set back by 60 s. | The clock was set forward, which makes checks stricter. |
//! | Delay | A's checked write arrives late, or a fault of the service or its links delays A's renewal. | A is partitioned from the ledger and does not renew. |
//!
//! A client that never checks is excused for an overlap only by a pause that spans its deadline. A client with a
//! deadline timer is also excused by a slow clock, and while it waits for a request that it sent in time. A client
//! that loses its lease to a fault and is still trying to renew is excused until its next due check.
//!
//! client-go starts its timer when a response arrives, so it passes its deadline by that round trip. That is no bug
//! while the service's lease still runs.
//!
//! # Secondary blame
//!
//! Whether a late holder has an excuse is mostly inferred. That serves to explain a finding that has no other cause.
//! Next to another cause, a rule is listed only if the history records the violation itself.

mod holder;
mod resource;
mod service;

use crate::data::AssignBlame;
use crate::evidence::acts::Act;
use crate::evidence::faults::Faults;
use crate::evidence::grants::{Grant, GrantSnapshot, Grants};
use crate::evidence::guards::Guards;
use crate::evidence::holder::Holder;
use crate::evidence::holding::Holding;
use crate::evidence::moment::Moment;
use crate::finding::{Assumption, Blame, Finding, FindingKind};
use crate::history::{DebitId, FenceMode, Header, Lock, LockId, ResourceId, WorkerId};
use crate::lock::Views;
use crate::lock::belief::Believer;
use crate::lock::overlap::Overlap;

type Rule = fn(&Case<'_>) -> Option<RuleMatch>;

/// The rules, in evaluation order. The first one that explains a finding is its root cause.
///
/// Saved results refer to rules by number, so a new rule takes the next free number regardless of its
/// position.
const RULES: &[(u8, Rule)] = &[
    (1, service::tenure_was_tampered_with),
    (2, service::lock_was_granted_twice),
    (3, service::tenure_ended_early),
    (4, service::false_acknowledgement),
    (5, resource::tokens_do_not_order_the_grants),
    (6, resource::resource_broke_its_promise),
    (7, holder::client_acted_against_the_rules),
    (8, holder::holder_was_delayed),
];

/// The rule number for a finding that no rule explains.
const UNEXPLAINED: u8 = 9;

/// The result of a matching rule.
#[derive(Clone, Copy, Debug)]
struct RuleMatch {
    blame: Blame,
    assumption: Option<Assumption>,
    /// Whether the violation explains the finding. If `false`, the finding would have occurred without it.
    is_root: bool,
    /// Whether the history records the violation itself. One that is inferred is never listed under `also`.
    is_proved: bool,
}

impl RuleMatch {
    fn blames(blame: Blame) -> Self {
        RuleMatch { blame, assumption: None, is_root: true, is_proved: true }
    }

    fn as_root(self, is_root: bool) -> Self {
        RuleMatch { is_root, ..self }
    }
}

/// A finding that has not been assigned blame yet.
#[derive(Clone, Copy, Debug)]
struct Case<'a> {
    context: BlameContext<'a>,
    anomaly: Anomaly,
    /// The moment of evaluation. Later events are ignored.
    at: Moment,
    older: Side<'a>,
    newer: Side<'a>,
}

/// One of the two participants in a [`Case`].
#[derive(Clone, Copy, Debug, Default)]
struct Side<'a> {
    grant: Option<&'a Grant>,
    worker: Option<WorkerId>,
    /// The state of the grant when this side contributed to the finding.
    then: Option<GrantSnapshot>,
    /// The request that this side sent to the resource, if any.
    act: Option<&'a Act>,
}

/// The anomaly that a [`Case`] concerns.
#[derive(Clone, Copy, Debug)]
enum Anomaly {
    /// Two workers believed they held the lock during this interval.
    Overlap { since: Moment, until: Moment },
    /// The data of a resource was corrupted.
    Data { resource: ResourceId, fence: FenceMode, kind: FindingKind },
}

impl<'a> Side<'a> {
    /// Creates the side that sent `act`, or an empty side for `None`.
    fn of(grants: &'a Grants, act: Option<&'a Act>) -> Self {
        Side {
            grant: act.and_then(|act| act.slot).map(|slot| &grants[slot]),
            worker: act.map(|act| act.worker),
            then: act.and_then(|act| act.tenure),
            act,
        }
    }

    fn worker(&self) -> Option<WorkerId> {
        self.worker
    }

    /// Returns the worker's state under its grant.
    fn holding(&self) -> Option<&'a Holding> {
        self.grant?.holding(self.worker?)
    }

    /// Returns the moment at which the worker released the grant, gave it up or died.
    fn left(&self) -> Option<Moment> {
        let holding = self.holding()?;
        holding.released.or(holding.ceased).or(self.grant?.orphaned.filter(|_| !holding.believes))
    }

    /// Returns the token of the request or, if there is no request, of the grant.
    fn token(&self) -> Option<u64> {
        self.act.map_or_else(|| self.grant.and_then(|grant| grant.token), |act| act.token)
    }

    /// Returns the state of the grant when this side contributed to the finding.
    fn snapshot(&self) -> Option<GrantSnapshot> {
        Some(self.grant?.snapshot_as_of(self.worker?, self.then))
    }

    /// Returns the key that decides which side is older. Grant order comes first, because a stale holder's
    /// request can take effect after its successor's.
    fn rank(&self) -> (u64, Option<Moment>) {
        let act = self.act.and_then(|act| act.applied);
        let rank = self.snapshot().map(|snapshot| snapshot.rank).or(act.map(|act| act.index));
        (rank.unwrap_or(u64::MAX), act)
    }
}

/// The evidence that the blame rules read.
#[derive(Clone, Copy, Debug)]
pub(crate) struct BlameContext<'a> {
    pub(crate) header: &'a Header,
    pub(crate) grants: &'a Grants,
    pub(crate) faults: &'a Faults,
    pub(crate) locks: &'a [Views],
    pub(crate) guards: &'a Guards,
}

impl<'a> BlameContext<'a> {
    fn holder(self, worker: WorkerId) -> Holder<'a> {
        Holder::of(self.header, self.faults, worker)
    }

    /// Returns `true` if the service of `lock` recorded any event.
    fn is_recorded(self, lock: LockId) -> bool {
        let views = self.locks.get(lock.0 as usize);
        views.is_some_and(|views| views.owners.is_recorded || views.waiting.reports_blocking)
    }

    /// Assigns blame for an overlap. Called once the older belief has ended.
    pub(crate) fn overlap(self, overlap: Overlap, at: Moment) -> Finding {
        let Overlap { older, newer, since, until, snapshots, dormant } = overlap;
        let side = |believer: Believer, then: GrantSnapshot| Side {
            grant: Some(&self.grants[believer.slot]),
            worker: Some(believer.worker),
            then: Some(then),
            act: None,
        };
        let (older, newer) = (side(older, snapshots[0]), side(newer, snapshots[1]));
        let case = Case { context: self, anomaly: Anomaly::Overlap { since, until }, at, older, newer };
        Finding { dormant, ..case.assign_blame(FindingKind::Overlap, since) }
    }
}

impl AssignBlame for BlameContext<'_> {
    fn finding(
        &self,
        kind: FindingKind,
        at: Moment,
        resource: (ResourceId, FenceMode),
        debit: Option<DebitId>,
        acts: (Option<&Act>, Option<&Act>),
    ) -> Finding {
        let (one, other) = (Side::of(self.grants, acts.0), Side::of(self.grants, acts.1));
        let is_in_order = acts.1.is_none() || one.rank() <= other.rank();
        let (older, newer) = if is_in_order { (one, other) } else { (other, one) };
        let anomaly = Anomaly::Data { resource: resource.0, fence: resource.1, kind };
        let case = Case { context: *self, anomaly, at, older, newer };
        Finding { resource: Some(resource.0), debit, ..case.assign_blame(kind, at) }
    }
}

impl<'a> Case<'a> {
    fn assign_blame(&self, kind: FindingKind, made: Moment) -> Finding {
        // Every rule runs, even after a root cause is found, because the other matches are reported too.
        let mut matches: Vec<(u8, RuleMatch)> =
            RULES.iter().filter_map(|(rule, holds)| holds(self).map(|matched| (*rule, matched))).collect();
        let root = matches.iter().position(|(_, matched)| matched.is_root);
        let nothing = || (UNEXPLAINED, RuleMatch::blames(Blame::Unexplained));
        let (rule, root) = root.map(|root| matches.remove(root)).unwrap_or_else(nothing);
        let listed = matches.into_iter().filter(|(_, matched)| matched.is_proved);
        let also = listed.map(|(rule, matched)| (rule, matched.blame)).collect();
        let (older, newer) = (self.older.grant, self.newer.grant);
        let hold = |grant: Option<&Grant>| grant.map(|grant| grant.hold);
        Finding {
            kind,
            time_ns: made.time_ns,
            index: made.index,
            lock: older.and_then(|grant| grant.lock).or(newer.and_then(|grant| grant.lock)),
            resource: None,
            older: hold(older),
            newer: hold(newer).filter(|_| hold(newer) != hold(older)),
            debit: None,
            rule,
            blame: root.blame,
            also,
            assumption: root.assumption,
            dormant: false,
        }
    }

    /// Returns `(older, newer)` if they are distinct grants of the same service-backed lock.
    fn two_grants_of_one_lock(&self) -> Option<(&Grant, &Grant)> {
        let (older, newer) = (self.older.grant?, self.newer.grant?);
        let is_one_lock = older.lock == newer.lock && self.has_service(older);
        (older.hold != newer.hold && is_one_lock).then_some((older, newer))
    }

    /// Returns `true` for an overlap, or if either request took effect within its guaranteed lease. Otherwise
    /// no guarantee of the service covers the requests.
    fn acted_within_lease(&self) -> bool {
        let is_rightful = |side: &Side<'_>| {
            let until_ns = side.snapshot().map(|snapshot| snapshot.guaranteed_until_ns);
            side.act.zip(until_ns).is_some_and(|(act, until_ns)| act.took_effect().time_ns < until_ns)
        };
        matches!(self.anomaly, Anomaly::Overlap { .. }) || [self.older, self.newer].iter().any(is_rightful)
    }

    /// Returns `true` if one side started to believe while the other's lease was neither expired nor given
    /// up. Detects double grants when the service recorded nothing.
    fn was_acknowledged_within_anothers_lease(&self) -> bool {
        let told = |side: &Side<'_>| side.holding().and_then(|holding| holding.believed_from);
        let within = |first: &Side<'_>, second: &Side<'_>| {
            let (Some(holding), Some(second)) = (first.holding(), told(second)) else { return false };
            let deadline_ns = first.grant.and_then(|grant| grant.deadline_ns);
            told(first).is_some_and(|first| first <= second)
                && deadline_ns.is_none_or(|deadline_ns| second.time_ns < deadline_ns)
                && holding.released.or(holding.ceased).is_none_or(|gone| second < gone)
        };
        let (older, newer) = (&self.older, &self.newer);
        self.acted_within_lease() && (within(older, newer) || within(newer, older))
    }

    fn is_service_recorded(&self, grant: &Grant) -> bool {
        grant.lock.is_some_and(|lock| self.context.is_recorded(lock))
    }

    /// Returns the side that uses the minority lock, if the two guard one resource with different locks.
    fn side_with_minority_lock(&self) -> Option<Side<'a>> {
        let Anomaly::Data { resource, .. } = self.anomaly else { return None };
        let (older, newer) = (self.older.grant?.lock?, self.newer.grant?.lock?);
        let odd = self.context.guards.minority_lock(resource, older, newer)?;
        Some(if odd == older { self.older } else { self.newer })
    }

    /// Returns both requests in the order in which they took effect.
    fn acts_in_order(&self) -> Option<[(Side<'a>, &'a Act); 2]> {
        let (one, other) = ((self.older, self.older.act?), (self.newer, self.newer.act?));
        let is_in_order = one.1.took_effect() <= other.1.took_effect();
        Some(if is_in_order { [one, other] } else { [other, one] })
    }

    fn lock(&self, grant: &Grant) -> Option<&Lock> {
        grant.lock.and_then(|lock| self.context.header.locks.get(lock.0 as usize))
    }

    fn has_service(&self, grant: &Grant) -> bool {
        self.lock(grant).is_some_and(|lock| lock.service)
    }
}
