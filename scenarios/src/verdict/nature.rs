//! Separates the defects of a lock from the limits that every correct lock of its kind has.
//!
//! A hunt uses this to tell a bug from a fact of life. A holder that is paused beyond its lease defeats every
//! lease, so that finding is [`Nature::Inherent`]. A release that deletes another client's lock is a
//! [`Nature::Defect`].
//!
//! The blame and the faults of a run decide. A hunt can then overturn the result with a control run.

mod late_renewal;

use fencepost_checker::Finding;
use fencepost_checker::analysis::Promise;
use fencepost_checker::finding::{Assumption, Blame, ClientBug, ServiceFault};
use fencepost_checker::history::{EndCause, Entry};
use fencepost_models::catalogue::behaviour::has_lease;
use fencepost_models::client::lock::ClientMisuse;
use fencepost_models::harness::config::RunConfig;
use fencepost_sim::fault::{Fault, FaultKind};
use serde::{Deserialize, Serialize};

use crate::definition::fault::scene::is_client;

/// The nature of a finding: whether a correct lock would avoid it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Nature {
    /// This client or service has a defect, which a change to it removes.
    Defect,
    /// A correct lock of this kind fails in the same way.
    Inherent,
}

/// Returns the nature that a finding has in this run.
pub fn of_finding(config: &RunConfig, entries: &[Entry], finding: &Finding) -> Nature {
    let Finding { blame, assumption, older, newer, .. } = *finding;
    match blame {
        // No client can keep its tokens in order on servers whose disks lose acknowledged writes.
        Blame::ClientBug { bug: ClientBug::Token(_), .. } if !config.trusts_disks() => Nature::Inherent,
        Blame::ClientBug { .. } | Blame::Unexplained => Nature::Defect,
        // A correct client uses the monotonic clock, which a step of the wall clock does not affect.
        Blame::Holder
            if assumption == Some(Assumption::ClockDoesNotJump) && is_misled_by_wall_clock(config) =>
        {
            Nature::Defect
        }
        // `Holder` means that all code is correct. An eviction is inherent too: a service ends the session of
        // a client that it cannot tell from a dead one.
        Blame::Holder | Blame::Service(ServiceFault::EarlyEnd(EndCause::Evicted)) => Nature::Inherent,
        Blame::Service(ServiceFault::EarlyEnd(EndCause::Expired) | ServiceFault::FalseOk)
            if late_renewal::explains(config, entries, |hold| [older, newer].contains(&Some(hold))) =>
        {
            Nature::Inherent
        }
        Blame::Service(_) | Blame::Token(_) | Blame::Resource(_) => of_breach(config),
    }
}

/// Returns the nature that a particular broken guarantee has in this run.
pub fn of_promise(config: &RunConfig, entries: &[Entry], promise: Promise) -> Nature {
    let is_excused = matches!(promise, Promise::Tenure | Promise::Truth)
        && late_renewal::explains(config, entries, |_| true);
    if is_excused { Nature::Inherent } else { of_breach(config) }
}

/// Returns the nature of a broken guarantee.
///
/// A service must keep its guarantees whatever happens to its clients, so a breach under such faults alone is
/// a defect. It is inherent if a fault hits the service itself, or changes the rate of a clock: a client that
/// times a lease needs a monotonic clock that runs true.
pub fn of_breach(config: &RunConfig) -> Nature {
    if config.faults.iter().any(|fault| is_in_service(fault) || changes_rate(fault)) {
        Nature::Inherent
    } else {
        Nature::Defect
    }
}

/// Returns the nature of a livelock. No job can finish if it outlasts a lease that is not renewed.
pub fn of_livelock(config: &RunConfig) -> Nature {
    let is_outlasted = config.renew_every().is_none() && *config.work.end() + config.timeout >= config.lease;
    if is_outlasted && has_lease(config.lock) { Nature::Inherent } else { Nature::Defect }
}

/// Returns `true` if a fault involves no client, neither as its target nor as the other end of a link.
pub fn is_in_service(fault: &Fault) -> bool {
    !is_client(&fault.target) && !fault.kind.other().is_some_and(is_client)
}

fn changes_rate(fault: &Fault) -> bool {
    matches!(fault.kind, FaultKind::ClockRate { .. } | FaultKind::ClockRamp { .. })
}

/// Returns `true` if the client measures its lease on the wall clock, and no fault could mislead the
/// monotonic one. The checker names the clock whenever one fell behind, whether or not the client read it.
fn is_misled_by_wall_clock(config: &RunConfig) -> bool {
    config.misuse() == Some(ClientMisuse::WallClock) && of_breach(config) == Nature::Defect
}
