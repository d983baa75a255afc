//! Names a defect after the check of `audit` that finds it in a real library.

use fencepost_checker::Finding;
use fencepost_checker::analysis::Promise;
use fencepost_checker::finding::{Blame, ClientBug};
use fencepost_checker::history::{EndCause, Entry, Event, F, Nemesis, OpId};
use fencepost_scenarios::failure::checks::Check;
use fencepost_scenarios::verdict::{is_late_grant, is_retaken, operation_kind};

/// Returns the check that a finding fails, if `audit` has one.
pub(super) fn of_finding(finding: &Finding, entries: &[Entry]) -> Option<Check> {
    let bug = match finding.blame {
        Blame::ClientBug { bug, .. } => bug,
        Blame::Token(_) => return Some(Check::TokenOrder),
        _ => return None,
    };
    match bug {
        ClientBug::EndedAnothersTenure | ClientBug::ExtendedAnothersTenure => {
            match operation_kind(entries, intruder(finding, entries)?)? {
                // An acquire that deletes is cleaning up after itself, as a release does.
                F::Acquire if bug == ClientBug::EndedAnothersTenure => Some(Check::ReleaseOwner),
                F::Acquire => Some(Check::AcquireOwner),
                F::Renew => Some(Check::RenewOwner),
                F::Release => Some(Check::ReleaseOwner),
                _ => None,
            }
        }
        _ if is_retaken(entries, finding) => Some(Check::RenewLost),
        _ if is_late_grant(entries, finding) => Some(Check::LateGrant),
        // A client whose clock is behind writes a lease that has already ended. The server did confirm that grant.
        ClientBug::WrongConclusion if entries.iter().any(is_backward_step) => None,
        ClientBug::WrongConclusion => Some(Check::Exclusion),
        ClientBug::OverstatedLease => {
            has_unconfirmed_renewal(finding, entries).then_some(Check::LossReported)
        }
        ClientBug::Token(_) => Some(Check::TokenOrder),
        ClientBug::NoCheck | ClientBug::WrongCheck => Some(Check::LocalDeadline),
        _ => None,
    }
}

fn is_backward_step(entry: &Entry) -> bool {
    matches!(entry.event, Event::Nemesis(Nemesis::ClockStep { by_ns: ..0, .. }))
}

/// Returns the check for a guarantee, if `audit` has one.
pub(super) fn of_promise(promise: Promise) -> Option<Check> {
    (promise == Promise::Tokens).then_some(Check::TokenOrder)
}

/// Returns the operation of another client that ended or extended a grant of the finding.
fn intruder(finding: &Finding, entries: &[Entry]) -> Option<OpId> {
    entries.iter().find_map(|entry| {
        let (hold, by) = match &entry.event {
            Event::End(end) if matches!(end.cause, EndCause::Deleted | EndCause::Extended) => {
                (end.hold, end.by)
            }
            Event::Renew(tenure) => (tenure.hold, tenure.by),
            _ => return None,
        };
        by.op.filter(|_| by.hold != Some(hold) && [finding.older, finding.newer].contains(&Some(hold)))
    })
}

/// Returns `true` if the older holder reported a renewal that the service did not execute.
fn has_unconfirmed_renewal(finding: &Finding, entries: &[Entry]) -> bool {
    let is_executed = |op| {
        entries.iter().any(|entry| matches!(&entry.event, Event::Renew(tenure) if tenure.by.op == Some(op)))
    };
    entries.iter().any(|entry| match &entry.event {
        Event::Ok(op) => op.f == F::Renew && op.hold == finding.older && !is_executed(op.op),
        _ => false,
    })
}
