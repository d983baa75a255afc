//! Explains an outage: what held the lock, why it was not released, and what ended the wait.
//!
//! The analysis is a [`Stall`], which this module only words. Its *blocker* is the grant that held the lock while no
//! running client used it. The blocker's *lapse* is the reason why its client did not release it, and its *keeper* is
//! what kept it in force. A *disruption* is a fault of a server or of the network.

use fencepost_checker::history::{CeaseReason, EndCause, Nemesis};
use fencepost_models::catalogue::behaviour::Mistake;
use fencepost_reports::numbers::{exact, long_time};
use fencepost_reports::wording::{instant, span};

use super::plot::Plot;
use super::servers::Design;
use crate::Recovery;
use crate::advice::remedy::Cause;
use crate::failure::Failure;
use crate::verdict::{Blocker, Keeper, Lapse, Stall};

/// Waits of at least this many nanoseconds are given in minutes or larger units.
const LONG_WAIT_NS: u64 = 120_000_000_000;

/// States a cause that no grant in the history shows. Any one wait for the lock is only its consequence.
pub(crate) fn root_cause(cause: Cause) -> Option<&'static str> {
    Failure::of(cause).filter(|failure| failure.needs_no_grant).map(|failure| failure.description)
}

/// Formats a wait: `35.009 s`, `11.9 min`.
pub fn wait(ns: u64) -> String {
    if ns < LONG_WAIT_NS { span(ns) } else { long_time(ns).replace(' ', "\u{a0}") }
}

/// Returns a paragraph on the cause of an outage, and one on its end.
pub(super) fn paragraphs(plot: &Plot<'_>, stall: &Stall) -> Vec<String> {
    if let Some(cause) = lost_quorum(plot, stall) {
        let held = stall.blocker.map(|blocker| format!(" {}", lapse(plot, blocker))).unwrap_or_default();
        return vec![cause + &held, ending(plot, stall)];
    }
    let disruption = stall.disruption.as_ref().map(|fault| disruption(plot, fault));
    let cause = match (stall.blocker, disruption) {
        (Some(blocker), disruption) => {
            let held = format!("{} {}", lapse(plot, blocker), keeper(plot, blocker));
            match disruption {
                Some(disruption) if blocker.since_ns > stall.outage.from_ns => {
                    format!("The outage began when {disruption}. {held}")
                }
                Some(disruption) => format!("{held} In addition, {disruption}."),
                None => held,
            }
        }
        (None, Some(disruption)) if plot.case.fails_liveness() => format!(
            "The outage began when {disruption}. It went on after that had ended: no single grant held the lock, but no \
             request for it succeeded."
        ),
        (None, Some(disruption)) => format!("Clients could not obtain the lock because {disruption}."),
        (None, None) if plot.chronicle.grants.iter().all(|grant| grant.owned.is_empty()) => {
            "The history records no grant of the service, so it does not show what held the lock.".to_owned()
        }
        (None, None) => {
            "No single grant held the lock during the outage, but no request for it succeeded.".to_owned()
        }
    };
    vec![cause, ending(plot, stall)]
}

/// Reports an outage in which no majority of the servers could be reached.
fn lost_quorum(plot: &Plot<'_>, stall: &Stall) -> Option<String> {
    let servers = plot.servers.as_ref()?.nodes();
    // With consensus, a server has to reach the majority. With independent servers, a client has to.
    let callers = match plot.design()? {
        Design::Consensus => servers.clone(),
        Design::Independent => plot.cast.header().workers.iter().map(|worker| worker.node).collect(),
        Design::Replicated | Design::Unshared => return None,
    };
    stall.lacks_quorum(&plot.case, &callers, &servers).then(|| {
        format!(
            "The lock service lost its quorum: a grant needs {} of its {} servers, and too many were down or partitioned.",
            servers.len() / 2 + 1,
            servers.len()
        )
    })
}

/// States whether the run is a liveness failure, or returns `None` if that is unknown or needs no mention.
pub(super) fn judgement(plot: &Plot<'_>) -> Option<String> {
    let liveness = plot.case.liveness?;
    let failure = match liveness.recovery {
        Recovery::Stuck => "the lock stayed stuck",
        Recovery::Stalled => "clients kept waiting for a lock that no client was using",
        Recovery::Leaked => "the lock was never released, so no other client could obtain it",
        Recovery::Livelock => "clients obtained the lock but finished no job",
        _ => return None,
    };
    Some(format!("This is a LIVENESS FAILURE: with no fault active, {failure}."))
}

fn client(plot: &Plot<'_>, blocker: Blocker) -> String {
    blocker.worker.map_or_else(|| "a client".to_owned(), |worker| plot.cast.worker(worker))
}

/// Explains why the blocker's client did not release the lock.
fn lapse(plot: &Plot<'_>, blocker: Blocker) -> String {
    let (who, service) = (client(plot, blocker), plot.cast.service(Some(blocker.lock)));
    let (at, lock) = (instant(blocker.since_ns), plot.cast.lock_name(Some(blocker.lock)));
    let held = |what: &str| format!("The holder, {who}, {what} and could not release {lock}.");
    let released = |what: &str| format!("At {at}, {who} released {lock}, but {what}.");
    match blocker.lapse {
        Lapse::Unclaimed => format!(
            "At {at}, {service} granted {lock} to {who}, which never learnt that its request had succeeded. It neither \
             used nor released that grant."
        ),
        Lapse::LateResponse => {
            format!("At {at}, {service} granted {lock} to {who}, but the response was held up.")
        }
        Lapse::Killed => held("was killed"),
        Lapse::PoweredOff => held("lost power"),
        Lapse::Exited => format!("At {at}, {who} shut down without releasing {lock}."),
        Lapse::Paused => held("was paused"),
        Lapse::CutOff => held(&format!("was cut off from {service}")),
        Lapse::Abandoned(CeaseReason::UnknownOutcome) => format!(
            "At {at}, {who} stopped without releasing {lock}, because a request with an unknown outcome could still \
             take effect."
        ),
        Lapse::Abandoned(_) => {
            format!("At {at}, {who} assumed that it had lost {lock}, and stopped without releasing it.")
        }
        Lapse::ReleaseLost => {
            format!("At {at}, {who} tried to release {lock}, but the release did not take effect.")
        }
        Lapse::Unbalanced => format!(
            "At {at}, {who} finished its work, but had released {lock} less often than it had acquired it."
        ),
        Lapse::ReleaseUndone => {
            released(&format!("{service} then lost that release, and the grant came back"))
        }
        Lapse::ReleasedElsewhere => released(
            "on a different pooled connection from the one that holds it, so the release had no effect",
        ),
        _ if plot.case.mistake() == Some(Mistake::SkipRelease) => {
            format!("At {at}, {who} left its job on an error path, without releasing {lock}.")
        }
        _ => released(&format!("{service} still counted it as the holder afterwards")),
    }
}

/// Explains what kept the blocker in force.
fn keeper(plot: &Plot<'_>, blocker: Blocker) -> String {
    let (who, service) = (client(plot, blocker), plot.cast.service(Some(blocker.lock)));
    // Whether the outage ended before the lease did: by a release, or with a client that was only held up.
    let is_within_lease = match blocker.end {
        Some((_, cause)) => cause == EndCause::Released,
        None => matches!(blocker.lapse, Lapse::Paused | Lapse::LateResponse),
    };
    match (blocker.keeper, blocker.lapse) {
        (Keeper::Lease(ns), _) if is_within_lease => {
            format!("Its lease of {} had not expired yet.", exact(ns as i64))
        }
        (Keeper::Lease(_), _)
            if matches!(blocker.end, Some((_, EndCause::Evicted | EndCause::Forgotten))) =>
        {
            format!("The other clients had to wait until {service} dropped its grant.")
        }
        (Keeper::Lease(ns), _) => {
            format!("The other clients had to wait for its lease of {} to expire.", exact(ns as i64))
        }
        (Keeper::Renewals, _) => {
            format!("The watchdog of {who} kept renewing the unused grant, so the lease did not expire.")
        }
        (Keeper::Session, Lapse::PoweredOff | Lapse::CutOff) => format!(
            "The lock lasts as long as its session or transaction, and nothing told {service} that the connection was dead."
        ),
        (Keeper::Session, Lapse::ReleaseLost) => {
            "The lock lasts as long as its session or transaction, which stayed open.".to_owned()
        }
        (Keeper::Session, _) => {
            "The lock lasts as long as its session or transaction, which stayed open and idle.".to_owned()
        }
        (Keeper::NoExpiry, _) => "The grant had no expiry, or one far beyond the lease.".to_owned(),
        _ => {
            format!(
                "The grant outlived its lease: it was still in force at {service}, and no client took it over."
            )
        }
    }
}

/// States when and how the blocker ended, with a trailing space. Returns `None` if it outlasted the wait.
fn blocker_end(plot: &Plot<'_>, stall: &Stall) -> Option<String> {
    let blocker = stall.blocker?;
    let (end_ns, cause) = blocker.end?;
    if stall.successor.is_some_and(|(acquired_ns, ..)| acquired_ns < end_ns) {
        return None;
    }
    let (who, service) = (client(plot, blocker), plot.cast.service(Some(blocker.lock)));
    let what = match cause {
        EndCause::Expired | EndCause::Evicted if blocker.keeper == Keeper::Session => {
            format!("{service} ended the session")
        }
        EndCause::Expired | EndCause::Clock => "the lease expired".to_owned(),
        EndCause::Released if blocker.lapse == Lapse::Paused => format!("{who} released the lock"),
        EndCause::Released => "a release took effect".to_owned(),
        EndCause::Deleted => "a client deleted the grant".to_owned(),
        EndCause::Extended => "a client took the lock over".to_owned(),
        EndCause::Evicted | EndCause::Forgotten => format!("{service} dropped the grant"),
    };
    let delay_ns = plot.cast.lock(Some(blocker.lock))?.lock_delay_ns;
    let delay = match plot.begins_delay_at(blocker.lock, end_ns) {
        true => format!(" A lock-delay of {} followed.", wait(delay_ns)),
        false => String::new(),
    };
    Some(format!("At {}, {what}.{delay} ", instant(end_ns)))
}

/// Returns the paragraph on the end of an outage.
fn ending(plot: &Plot<'_>, stall: &Stall) -> String {
    let end = blocker_end(plot, stall);
    let is_resumed =
        stall.blocker.is_some_and(|blocker| blocker.lapse == Lapse::Paused && blocker.end.is_none());
    let last = match stall.successor {
        _ if stall.is_open && end.is_none() => "Nothing ended the wait before the run did.".to_owned(),
        _ if is_resumed => {
            format!("The outage ended at {}, when the holder resumed.", instant(stall.outage.to_ns))
        }
        Some((ns, worker, _)) => {
            format!("The wait ended at {}, when {} acquired the lock.", instant(ns), plot.cast.worker(worker))
        }
        None => "No client acquired the lock in the rest of the run.".to_owned(),
    };
    end.unwrap_or_default() + &last
}

/// Describes a fault as a clause.
pub(super) fn disruption(plot: &Plot<'_>, fault: &Nemesis) -> String {
    let (node, what) = match *fault {
        Nemesis::PowerOff { node } => (node, "lost power"),
        Nemesis::Kill { node } | Nemesis::Exit { node } => (node, "went down"),
        Nemesis::Stop { node, .. } | Nemesis::Busy { node } => (node, "stopped responding"),
        Nemesis::Links { node, lost_percent: 1.., .. } => (node, "was losing packets"),
        Nemesis::Links { node, .. } => (node, "had a slow network"),
        Nemesis::Disk { node, full: true, .. } => (node, "had a full disk"),
        Nemesis::Disk { node, .. } => (node, "had a slow disk"),
        _ => return "the network was partitioned".to_owned(),
    };
    format!("{} {what}", plot.cast.machine(node))
}
