//! Reconstructs an outage from the history: the grant that held the lock, why it was not released, and what
//! ended it. Replays narrate the result, and `advice` chooses its remedies by it.
//!
//! ```text
//!  0 s  A is granted a 30 s lease   blocker:    A's grant
//!  2 s  A is killed, and B waits    lapse:      Killed, the reason why A did not release it
//! 30 s  the lease expires           keeper:     Lease, the reason why the service kept it
//! 30 s  B acquires the lock         successor:  B
//! ```
//!
//! If the lock was free and the service did not grant it, there is no blocker. The *disruption*, a fault of a
//! server or of the network, may then explain the outage.
//!
//! As in the checker, a grant *owns* the lock according to the service, and a client *believes* that it holds
//! it.

use std::mem::discriminant;
use std::ptr;

use fencepost_checker::Chronicle;
use fencepost_checker::analysis::Outage;
use fencepost_checker::chronicle::{BeliefEnd, GrantFate};
use fencepost_checker::history::{
    CeaseReason, EndCause, Entry, Event, F, Hold, LockId, Nemesis, NodeId, Op, Tenure, WorkerId,
};
use fencepost_models::catalogue::behaviour::Mistake;

use super::Case;

/// A grant is blamed only if it owned the lock for more than one in this many parts of the outage. One that
/// merely touches the outage's start or end does not explain it.
const BLAMED_SHARE: u64 = 10;

/// An outage and its explanation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Stall {
    /// The outage.
    pub outage: Outage,
    /// Whether the run ended before the outage did.
    pub is_open: bool,
    /// The grant that held the lock, or `None` if the lock was free for most of the outage.
    pub blocker: Option<Blocker>,
    /// The latest fault of a server or of the network that was active when the outage began, or else the
    /// first during it. Faults that experiments have shown to be harmless are left out.
    pub disruption: Option<Nemesis>,
    /// The acquire that ended the outage: its time in nanoseconds, its client and its grant. `None` if the
    /// outage is open.
    pub successor: Option<(u64, WorkerId, Hold)>,
}

/// A grant that held the lock while no running client used it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Blocker {
    /// The grant.
    pub hold: Hold,
    /// Its lock.
    pub lock: LockId,
    /// Its client, or `None` if the history does not record it.
    pub worker: Option<WorkerId>,
    /// The time from which it was unused, in nanoseconds.
    pub since_ns: u64,
    /// The reason why the client did not release it.
    pub lapse: Lapse,
    /// The reason why the service did not end it sooner.
    pub keeper: Keeper,
    /// The time of its end in nanoseconds and the cause, or `None` if it outlasted the outage.
    pub end: Option<(u64, EndCause)>,
}

/// The reason why a client did not release a grant.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Lapse {
    /// The client never learnt of the grant.
    Unclaimed,
    /// The client learnt of the grant only after the delay.
    LateResponse,
    /// The process was killed.
    Killed,
    /// The host lost power, so its connections were not closed.
    PoweredOff,
    /// The process exited, as it does on SIGTERM.
    Exited,
    /// The process was paused.
    Paused,
    /// The client could not reach the service.
    CutOff,
    /// The client stopped using the grant without a release.
    Abandoned(CeaseReason),
    /// The release got no response, and did not take effect in time.
    ReleaseLost,
    /// The service answered the release, but the grant stayed.
    ReleaseIgnored,
    /// The release took effect, but a crash or a failover brought the grant back.
    ReleaseUndone,
    /// The release ran in another session than the one that holds the lock.
    ReleasedElsewhere,
    /// The application acquired a re-entrant lock more often than it released it.
    Unbalanced,
}

/// The reason why a service kept an unused grant.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Keeper {
    /// The lease, of this many nanoseconds, had yet to expire.
    Lease(u64),
    /// The client's library went on renewing the lease.
    Renewals,
    /// The lock lasts as long as a session or transaction, which stayed open.
    Session,
    /// The grant had no expiry, or one far beyond the lease.
    NoExpiry,
    /// The grant outlived its lease without a recorded renewal.
    Overdue,
}

impl Stall {
    /// Explains the long outage of a run. Returns `None` if there is none, or if the
    /// lock was held on purpose, as with `lock_at_least`.
    pub fn of(case: &Case<'_>, chronicle: &Chronicle) -> Option<Stall> {
        let outage = case.long_outage()?;
        let is_open = case.availability.open == Some(outage);
        let longest_owner = chronicle
            .grants
            .iter()
            .map(|grant| (held_ns(grant, outage), grant))
            .filter(|(owned_ns, _)| *owned_ns > outage.duration_ns() / BLAMED_SHARE)
            .max_by_key(|(owned_ns, _)| *owned_ns);
        let blocker = longest_owner.and_then(|(_, grant)| Blocker::of(case, grant, outage));

        // With `lock_at_least`, a release is meant to leave the lock taken for a while.
        let at_least_ns = case.run.map_or(0, |run| run.config.lock_at_least.as_nanos());
        let is_intended = |blocker: Blocker| {
            matches!(blocker.lapse, Lapse::ReleaseLost | Lapse::ReleaseIgnored)
                && u128::from(outage.to_ns.saturating_sub(blocker.since_ns)) < at_least_ns
        };
        if blocker.is_some_and(is_intended) {
            return None;
        }

        let successor =
            entries_from(case, outage.to_ns).filter(|_| !is_open).find_map(|entry| match &entry.event {
                Event::Ok(op) if op.f == F::Acquire => Some((entry.time_ns, op.worker, op.hold?)),
                Event::Believe(belief) => Some((entry.time_ns, belief.worker, belief.hold)),
                _ => None,
            });

        // A partition of the blocker is its lapse, and one of the resource keeps no client from the lock.
        let is_blocker = |node| blocker.and_then(|blocker| node_of(case, blocker.worker?)) == Some(node);
        let is_disruption = |fault: &&Nemesis| match **fault {
            Nemesis::Cut { from, to } => {
                [from, to].into_iter().all(|node| !is_blocker(node) && !case.is_resource(node))
            }
            _ => disabled_node(fault).is_some_and(|node| case.is_server(node)),
        };
        let disruptions_until =
            |to_ns| active_faults(case, outage.from_ns, to_ns).into_iter().filter(is_disruption);
        let disruption = disruptions_until(outage.from_ns)
            .next_back()
            .or_else(|| disruptions_until(outage.to_ns).next())
            .map(|fault| first_simultaneous(case, fault).filter(is_disruption).unwrap_or(fault));

        // A release that a fault only held up leaves nothing to explain but that fault.
        let is_held_up = |blocker: &Blocker| {
            blocker.lapse == Lapse::ReleaseLost
                && blocker.end.is_some_and(|(_, cause)| cause == EndCause::Released)
        };
        // Neither does a lease that was over for most of the outage, even with its lock-delay.
        let is_over_early = |blocker: &Blocker| {
            let delay_ns = case.lock(Some(blocker.lock)).map_or(0, |lock| lock.lock_delay_ns);
            let midway_ns = outage.from_ns.midpoint(outage.to_ns);
            blocker.end.is_some_and(|(end_ns, _)| end_ns.saturating_add(delay_ns) < midway_ns)
        };
        // No session stays open on a dead server. The history ends it only when another server takes over.
        let is_on_dead_server = |blocker: &Blocker| {
            let midway_ns = outage.from_ns.midpoint(outage.to_ns);
            let is_crash = |fault: &&Nemesis| match **fault {
                Nemesis::Kill { node } | Nemesis::PowerOff { node } => case.is_server(node),
                _ => false,
            };
            blocker.keeper == Keeper::Session
                && blocker.end.is_some_and(|(_, cause)| cause == EndCause::Forgotten)
                && active_faults(case, midway_ns, midway_ns).iter().any(is_crash)
        };
        let is_beside_the_point =
            |blocker: &Blocker| is_held_up(blocker) || is_over_early(blocker) || is_on_dead_server(blocker);
        let blocker = blocker.filter(|blocker| disruption.is_none() || !is_beside_the_point(blocker));
        Some(Stall { outage, is_open, blocker, disruption: disruption.cloned(), successor })
    }

    /// Returns `true` if, halfway through the outage, none of `callers` could reach a majority of `servers`.
    pub fn lacks_quorum(&self, case: &Case<'_>, callers: &[NodeId], servers: &[NodeId]) -> bool {
        let midway_ns = self.outage.from_ns.midpoint(self.outage.to_ns);
        let active = active_faults(case, midway_ns, midway_ns);
        // A server with a bad link or disk can still be reached.
        let stops =
            active.iter().filter(|fault| !matches!(fault, Nemesis::Links { .. } | Nemesis::Disk { .. }));
        let down: Vec<_> =
            stops.filter_map(|fault| disabled_node(fault)).filter(|node| servers.contains(node)).collect();
        let reachable_from = |caller| {
            servers
                .iter()
                .filter(|server| !down.contains(server) && !is_cut(&active, caller, **server))
                .count()
        };
        callers.iter().all(|caller| down.contains(caller) || 2 * reachable_from(*caller) <= servers.len())
    }
}

/// Returns `true` if one of the faults cuts the link between two nodes, in either direction.
fn is_cut(faults: &[&Nemesis], one: NodeId, other: NodeId) -> bool {
    faults.iter().any(|fault| match **fault {
        Nemesis::Cut { from, to } => [(from, to), (to, from)].contains(&(one, other)),
        _ => false,
    })
}

impl Blocker {
    /// Explains why a grant kept the lock during an outage, or returns `None` if the history does not show
    /// it.
    fn of(case: &Case<'_>, grant: &GrantFate, outage: Outage) -> Option<Blocker> {
        let worker = grant.worker.or_else(|| requester(case, grant.hold));
        let (since_ns, lapse) = lapse(case, grant, worker.and_then(|worker| node_of(case, worker)), outage)?;
        let ownership = grant.owned.iter().rfind(|period| period.from.time_ns <= outage.to_ns);
        // The end can lie after the outage: a client that tries only now and then may find the lock free long
        // after its last refusal. A paused holder, however, ends the outage by resuming.
        let end = ownership.and_then(|period| period.to).map(|(at, cause)| (at.time_ns, cause));
        let end = end.filter(|(end_ns, _)| *end_ns <= outage.to_ns || lapse != Lapse::Paused);
        let keeper = keeper(case, grant, since_ns, end.map_or(outage.to_ns, |(end_ns, _)| end_ns))?;
        // A client that learns of its grant late, and then uses it, has neither abandoned it nor failed to
        // release it.
        let is_used_late = grant.believed.first().is_some_and(|belief| belief.from.time_ns > outage.from_ns);
        let (lapse, keeper, end) = match (lapse, keeper) {
            (Lapse::CutOff | Lapse::LateResponse, Keeper::Lease(_) | Keeper::Renewals) if is_used_late => {
                let end = end.filter(|(end_ns, _)| *end_ns <= outage.to_ns);
                (Lapse::LateResponse, Keeper::Lease(case.lock(Some(grant.lock))?.ttl_ns), end)
            }
            _ => (lapse, keeper, end),
        };
        Some(Blocker { hold: grant.hold, lock: grant.lock, worker, since_ns, lapse, keeper, end })
    }
}

/// Returns the time for which a grant owned the lock during an outage, in nanoseconds.
fn held_ns(grant: &GrantFate, outage: Outage) -> u64 {
    let periods = grant
        .owned
        .iter()
        .map(|period| (period.from.time_ns, period.to.map_or(u64::MAX, |(at, _)| at.time_ns)));
    periods.map(|(from_ns, to_ns)| to_ns.min(outage.to_ns).saturating_sub(from_ns.max(outage.from_ns))).sum()
}

/// Returns the lapse that the latest fault of the holder's node explains, among the faults that were active
/// from `from_ns` to `to_ns`. Returns `None` if none of them hit the holder.
fn lapse_by_fault(case: &Case<'_>, holder: Option<NodeId>, from_ns: u64, to_ns: u64) -> Option<Lapse> {
    let active = active_faults(case, from_ns, to_ns);
    // If no client reaches one server, and the holder reaches another, it is the server that is partitioned.
    let is_isolated = |server| {
        let mut servers =
            (0..case.header.nodes.len() as u32).map(NodeId).filter(|node| case.is_server(*node));
        case.header.workers.iter().all(|worker| is_cut(&active, worker.node, server))
            && holder.is_some_and(|holder| servers.any(|other| !is_cut(&active, holder, other)))
    };
    active.iter().copied().rev().find_map(|fault| match *fault {
        Nemesis::Cut { from, to } => {
            let is_to_service = [from, to].into_iter().any(|end| case.is_server(end) && !is_isolated(end));
            ([from, to].contains(&holder?) && is_to_service).then_some(Lapse::CutOff)
        }
        _ if disabled_node(fault) != holder => None,
        Nemesis::Kill { .. } => Some(Lapse::Killed),
        Nemesis::PowerOff { .. } => Some(Lapse::PoweredOff),
        Nemesis::Exit { .. } => Some(Lapse::Exited),
        Nemesis::Stop { .. } | Nemesis::Busy { .. } => Some(Lapse::Paused),
        _ => None,
    })
}

/// Returns when and why a grant fell out of use, or `None` if the history does not show it. `holder` is the
/// node of the grant's client.
///
/// At the start of the outage, that client's belief had either not begun, not ended, or ended without freeing
/// the lock.
fn lapse(case: &Case<'_>, grant: &GrantFate, holder: Option<NodeId>, outage: Outage) -> Option<(u64, Lapse)> {
    let by_fault = |from_ns, to_ns| lapse_by_fault(case, holder, from_ns, to_ns);
    let Some(belief) = grant.believed.iter().rfind(|belief| belief.from.time_ns <= outage.from_ns) else {
        let granted_ns = grant.began().time_ns;
        let midway_ns = granted_ns.max(outage.from_ns).midpoint(outage.to_ns);
        let unaware = if grant.believed.is_empty() { Lapse::Unclaimed } else { Lapse::LateResponse };
        return Some((granted_ns, by_fault(midway_ns, midway_ns).unwrap_or(unaware)));
    };
    let Some((ended, how)) = belief.to.filter(|(at, _)| at.time_ns <= outage.from_ns) else {
        // There is no outage while a holder works, so a client that believes during one is paused.
        let mut earlier = case.entries.iter().rev().filter(|entry| entry.time_ns <= outage.from_ns);
        let pause = earlier.find(
            |entry| matches!(entry.event, Event::Nemesis(Nemesis::Stop { node, .. }) if Some(node) == holder),
        );
        return Some((pause?.time_ns, Lapse::Paused));
    };
    let at_ns = ended.time_ns;
    let lapse = match how {
        BeliefEnd::Dies => by_fault(at_ns, at_ns)?,
        BeliefEnd::Ceases(reason) => by_fault(at_ns, at_ns).unwrap_or(Lapse::Abandoned(reason)),
        BeliefEnd::GivesBack => {
            let is_release = |op: &Op| (op.f, op.worker) == (F::Release, belief.worker);
            let completion = entries_from(case, at_ns).find_map(|entry| match &entry.event {
                Event::Ok(op) | Event::Fail(op) if is_release(op) => {
                    Some(Completion::Definite(entry.time_ns))
                }
                Event::Info(op) if is_release(op) => Some(Completion::Indeterminate(entry.time_ns)),
                _ => None,
            });
            let is_still_owned =
                |ns| grant.owned.last().is_some_and(|period| period.to.is_none_or(|(at, _)| at.time_ns > ns));
            match completion {
                _ if case.mistake() == Some(Mistake::UnbalancedReentry) => Lapse::Unbalanced,
                _ if is_release_undone(case, grant) => Lapse::ReleaseUndone,
                // Only the session that holds such a lock can release it.
                Some(Completion::Definite(ns))
                    if is_still_owned(ns) && case.lock(Some(grant.lock))?.by_session =>
                {
                    Lapse::ReleasedElsewhere
                }
                // During a fault, a library may report the end of its session without a response. Only
                // without one does a completion show that the service saw the release.
                Some(Completion::Definite(ns))
                    if is_still_owned(ns) && active_faults(case, at_ns, ns).is_empty() =>
                {
                    Lapse::ReleaseIgnored
                }
                _ => {
                    let until_ns =
                        completion.map_or(outage.to_ns, |completion| completion.time_ns().min(outage.to_ns));
                    by_fault(at_ns, until_ns).unwrap_or(Lapse::ReleaseLost)
                }
            }
        }
    };
    Some((at_ns, lapse))
}

/// The completion of a release, with its time in nanoseconds.
#[derive(Clone, Copy)]
enum Completion {
    /// The release returned success or failure.
    Definite(u64),
    /// The client does not know whether the release took effect.
    Indeterminate(u64),
}

impl Completion {
    fn time_ns(self) -> u64 {
        let (Completion::Definite(ns) | Completion::Indeterminate(ns)) = self;
        ns
    }
}

/// Returns `true` if a released grant came back without a request, as from a log that lacks the release.
fn is_release_undone(case: &Case<'_>, grant: &GrantFate) -> bool {
    let [.., earlier, latest] = grant.owned[..] else { return false };
    let is_requested = |(ns, tenure): (u64, &Tenure)| ns == latest.from.time_ns && tenure.by.op.is_some();
    matches!(earlier.to, Some((_, EndCause::Released))) && !tenures(case, grant.hold).any(is_requested)
}

/// Returns the reason why the service kept a grant that was unused from `since_ns` to `until_ns`.
fn keeper(case: &Case<'_>, grant: &GrantFate, since_ns: u64, until_ns: u64) -> Option<Keeper> {
    let lock = case.lock(Some(grant.lock))?;
    if lock.by_session {
        return Some(Keeper::Session);
    }
    let (extended_ns, latest) = tenures(case, grant.hold).rfind(|(ns, _)| *ns <= until_ns)?;
    // A service may take two leases to expire one, as Consul does.
    let longest_ns = lock.ttl_ns.saturating_mul(2);
    let renewals = tenures(case, grant.hold).filter(|(ns, _)| (since_ns + 1..=until_ns).contains(ns));
    // A renewal that was already in flight, or the restart of a lease by a new leader, is no watchdog. It
    // takes more than those two, going on for more than a lease.
    let is_renewed = renewals.count() > 2 && extended_ns.saturating_sub(since_ns) > lock.ttl_ns;
    Some(match latest.ttl_ns {
        _ if is_renewed => Keeper::Renewals,
        // Half a lease is a margin beyond the latest ordinary expiry.
        Some(ttl_ns) if ttl_ns <= longest_ns && until_ns - extended_ns > longest_ns + lock.ttl_ns / 2 => {
            Keeper::Overdue
        }
        Some(ttl_ns) if ttl_ns <= longest_ns => Keeper::Lease(lock.ttl_ns),
        _ => Keeper::NoExpiry,
    })
}

/// Returns each event that issued or extended a grant, with its time in nanoseconds.
fn tenures<'a>(case: &Case<'a>, hold: Hold) -> impl DoubleEndedIterator<Item = (u64, &'a Tenure)> + use<'a> {
    case.entries.iter().filter_map(move |entry| match &entry.event {
        Event::Grant(tenure) | Event::Renew(tenure) | Event::Revive(tenure) if tenure.hold == hold => {
            Some((entry.time_ns, tenure))
        }
        _ => None,
    })
}

/// Returns the client whose request caused a grant.
fn requester(case: &Case<'_>, hold: Hold) -> Option<WorkerId> {
    let (_, first) = tenures(case, hold).next()?;
    let id = first.by.op?;
    case.entries.iter().find_map(|entry| match &entry.event {
        Event::Invoke(op) if op.op == id => Some(op.worker),
        _ => None,
    })
}

/// Returns the entries at and after `time_ns`.
fn entries_from<'a>(case: &Case<'a>, time_ns: u64) -> impl Iterator<Item = &'a Entry> + use<'a> {
    case.entries[case.entries.partition_point(|entry| entry.time_ns < time_ns)..].iter()
}

/// Returns the first fault of the same kind at the same instant. A host takes its agents down after its
/// server, and the explanation should name the server.
fn first_simultaneous<'a>(case: &Case<'a>, fault: &Nemesis) -> Option<&'a Nemesis> {
    // Equal faults can occur at several times, so the entry is found by address.
    let is_fault = |entry: &&Entry| matches!(&entry.event, Event::Nemesis(other) if ptr::eq(other, fault));
    let time_ns = case.entries.iter().find(is_fault)?.time_ns;
    entries_from(case, time_ns).find_map(|entry| match &entry.event {
        Event::Nemesis(other) if discriminant(other) == discriminant(fault) => Some(other),
        _ => None,
    })
}

fn node_of(case: &Case<'_>, worker: WorkerId) -> Option<NodeId> {
    case.header.workers.get(worker.0 as usize).map(|worker| worker.node)
}

/// Returns the node that a fault disables, or `None` if the event is not the start of such a fault.
pub(crate) fn disabled_node(fault: &Nemesis) -> Option<NodeId> {
    use Nemesis::{Busy, Disk, Exit, Kill, Links, PowerOff, Stop};
    match *fault {
        Stop { node, .. } | Busy { node } | Exit { node } | Kill { node } | PowerOff { node } => Some(node),
        Links { node, slower_by_ns, lost_percent, .. } if slower_by_ns > 0 || lost_percent > 0 => Some(node),
        Disk { node, slower_by_ns, full, .. } if slower_by_ns > 0 || full => Some(node),
        _ => None,
    }
}

/// Returns the starts of the faults that were active at some time from `from_ns` to `to_ns`, in order,
/// without the harmless ones.
fn active_faults<'a>(case: &Case<'a>, from_ns: u64, to_ns: u64) -> Vec<&'a Nemesis> {
    use Nemesis::{Busy, Cut, Disk, Exit, Heal, Kill, Links, PowerOff, Restart, Resume, Stop, Yield};
    let ends = |end: &Nemesis, start: &Nemesis| match (end, start) {
        (Heal { from, to }, Cut { from: a, to: b }) => (from, to) == (a, b),
        (Resume { node }, Stop { node: other, .. })
        | (Yield { node }, Busy { node: other })
        | (Links { node, .. }, Links { node: other, .. })
        | (Disk { node, .. }, Disk { node: other, .. })
        | (Restart { node }, Exit { node: other } | Kill { node: other } | PowerOff { node: other }) => {
            node == other
        }
        _ => false,
    };
    // Some events count even if their fault is harmless. The end of a harmless fault can also be that of
    // another, and a client's death ends its belief in any case.
    let always_counts = |fault: &Nemesis| match *fault {
        Exit { node } | Kill { node } | PowerOff { node } => !case.is_server(node),
        _ => matches!(fault, Heal { .. } | Resume { .. } | Yield { .. } | Restart { .. }),
    };
    let mut active: Vec<&Nemesis> = Vec::new();
    for entry in case.entries.iter().take_while(|entry| entry.time_ns <= to_ns) {
        let Event::Nemesis(fault) = &entry.event else { continue };
        if case.has_no_effect(fault) || case.is_cleared(entry) && !always_counts(fault) {
            continue;
        }
        // A fault that ends within the period was still active in it.
        if entry.time_ns < from_ns {
            active.retain(|start| !ends(fault, start));
        }
        if disabled_node(fault).is_some() || matches!(fault, Cut { .. }) {
            active.push(fault);
        }
    }
    active
}
