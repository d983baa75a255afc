//! Separates the defects of a lock from the limits that every correct lock of its kind has.
//!
//! The blame and the faults of a run decide. A [control](super::control) can then overturn the result.

use fencepost_checker::Finding;
use fencepost_checker::analysis::Promise;
use fencepost_checker::finding::{Assumption, Blame, ClientBug, ServiceFault};
use fencepost_checker::history::{CheckDepth, EndCause, Entry, Event};
use fencepost_models::catalogue::behaviour::has_lease;
use fencepost_models::client::lock::ClientMisuse;
use fencepost_models::client::profile::Lifetime;
use fencepost_models::harness::config::RunConfig;
use fencepost_sim::fault::{Fault, FaultKind};
use serde::{Deserialize, Serialize};

use super::violation::Run;
use crate::definition::fault::scene::is_client;

/// The answer to whether a correct lock would avoid a finding.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Nature {
    /// This client or service has a defect, which a change to it removes.
    Defect,
    /// A correct lock of this kind fails in the same way.
    Inherent,
}

/// Returns the nature that a finding has in this run.
pub(super) fn of_finding(run: Run<'_>, finding: &Finding) -> Nature {
    let (config, &Finding { blame, assumption, .. }) = (run.config, finding);
    match blame {
        Blame::ClientBug { bug: ClientBug::Token(_), .. } if !config.trusts_disks() => Nature::Inherent,
        Blame::ClientBug { bug: ClientBug::Overstayed | ClientBug::NoCheck, .. }
            if is_paused_leader(config) =>
        {
            Nature::Inherent
        }
        Blame::ClientBug { bug: ClientBug::Overstayed, .. } if is_awaiting_resource(run, finding) => {
            Nature::Inherent
        }
        // The history judges a statement by the server's clock at its commit, which may have jumped since the statement read it.
        Blame::ClientBug { bug: ClientBug::WrongConclusion | ClientBug::ExtendedAnothersTenure, .. }
            if config.faults.iter().any(moves_server_clock) =>
        {
            Nature::Inherent
        }
        Blame::ClientBug { .. } | Blame::Unexplained => Nature::Defect,
        Blame::Holder
            if assumption == Some(Assumption::ClockDoesNotJump) && is_misled_by_wall_clock(config) =>
        {
            Nature::Defect
        }
        // A service ends the session of a client that it cannot tell from a dead one.
        Blame::Holder | Blame::Service(ServiceFault::EarlyEnd(EndCause::Evicted)) => Nature::Inherent,
        Blame::Service(_) if may_have_renewed_late(run) => Nature::Inherent,
        Blame::Service(_) | Blame::Token(_) | Blame::Resource(_) => of_breach(config),
    }
}

/// Returns the nature that a particular broken guarantee has in this run.
pub(super) fn of_promise(run: Run<'_>, promise: Promise) -> Nature {
    let is_excused = matches!(promise, Promise::Tenure | Promise::Truth) && may_have_renewed_late(run);
    if is_excused { Nature::Inherent } else { of_breach(run.config) }
}

/// Returns `true` if a client stayed silent until its session expired, and the service does not promise to tell it so.
fn may_have_renewed_late(Run { config, entries, .. }: Run<'_>) -> bool {
    config.lock.profile().acknowledges_late_renewals
        && entries.iter().any(|it| matches!(&it.event, Event::End(end) if end.cause == EndCause::Expired))
}

/// Returns the nature of a broken guarantee. A service must keep its guarantees whatever happens to its clients, except
/// that a client which times a lease needs a monotonic clock that runs true.
pub(super) fn of_breach(config: &RunConfig) -> Nature {
    if config.faults.iter().any(|it| is_in_service(it) || changes_rate(it)) {
        Nature::Inherent
    } else {
        Nature::Defect
    }
}

/// Returns the nature of a livelock. No job can finish if it outlasts a lease that is not renewed.
pub(super) fn of_livelock(config: &RunConfig) -> Nature {
    let is_outlasted = config.renew_every().is_none() && *config.work.end() + config.timeout >= config.lease;
    if is_outlasted && has_lease(config.lock) { Nature::Inherent } else { Nature::Defect }
}

/// Returns `true` if a pause can postpone the renewal deadline at which a careful leader steps down. That timer starts only
/// after the previous renewal's response, so the leader is late by a round trip more than the checker excuses.
fn is_paused_leader(config: &RunConfig) -> bool {
    config.lock.profile().lifetime == Lifetime::Election
        && has_careful_timer(config)
        && config.faults.iter().any(|it| matches!(it.what, FaultKind::Pause { .. }))
}

/// Returns `true` if the older holder waited for a response of the resource during the overlap. A deadline timer stops the
/// worker only after that response, whatever the lock.
fn is_awaiting_resource(Run { config, entries, .. }: Run<'_>, finding: &Finding) -> bool {
    let is_response = |it: &Entry| {
        matches!(&it.event, Event::Ok(op) | Event::Fail(op) | Event::Info(op)
            if op.resource.is_some() && op.hold == finding.older && it.time_ns > finding.time_ns)
    };
    has_careful_timer(config) && entries.iter().any(is_response)
}

fn has_careful_timer(config: &RunConfig) -> bool {
    config.check() == CheckDepth::Timer && config.misuse().is_none()
}

pub(super) fn is_in_service(fault: &Fault) -> bool {
    !is_client(&fault.target) && !fault.what.other().is_some_and(is_client)
}

fn moves_server_clock(fault: &Fault) -> bool {
    is_in_service(fault) && matches!(fault.what, FaultKind::ClockStep { .. } | FaultKind::ClockStrobe { .. })
}

fn changes_rate(fault: &Fault) -> bool {
    matches!(fault.what, FaultKind::ClockRate { .. } | FaultKind::ClockRamp { .. })
}

/// Returns `true` if the client measures its lease on the wall clock, and no fault could mislead the monotonic one. The
/// checker names the clock whenever one fell behind, whether or not the client read it.
fn is_misled_by_wall_clock(config: &RunConfig) -> bool {
    config.misuse() == Some(ClientMisuse::WallClock) && of_breach(config) == Nature::Defect
}
