//! Advice that follows from the checker's blame alone, with one function or constant for each blamed party.
//!
//! It applies if the diagnosis found no more specific cause. See `holder` for a finding in which no code is at fault.

use fencepost_checker::Finding;
use fencepost_checker::finding::{ClientBug, FindingKind, ResourceFault, ServiceFault};
use fencepost_checker::history::EndCause;
use fencepost_models::base::policy::OwnerScope;
use fencepost_models::workload::Words;

use crate::failure::Failure;
use crate::failure::checks::Check;
use crate::story::plot::Plot;

pub(super) const TOKEN: &str = "Have the lock service issue each token atomically with its grant, and store it as \
    durably: a consensus log index has both properties. Until then, use a conditional write, which needs no token.";

pub(super) fn service(fault: ServiceFault) -> &'static str {
    match fault {
        ServiceFault::DoubleGrant => {
            "Two grants were valid at once. A server must not act on the lock unless a quorum confirms \
             that it is still the primary."
        }
        ServiceFault::EarlyEnd(EndCause::Evicted) => "Keep locks on a server that does not evict them.",
        ServiceFault::EarlyEnd(_) => "Use a lock service that never ends a tenure early.",
        ServiceFault::BrokenDelay => "Use a lock service that honours its lock-delay.",
        ServiceFault::FalseOk => "Use a lock service that acknowledges only valid grants.",
    }
}

pub(super) fn resource(fault: ResourceFault) -> &'static str {
    match fault {
        ResourceFault::BrokenFence => {
            "Validate every request atomically with its write, and store the state of the fence as \
             durably as the data."
        }
        ResourceFault::LostWrite => "Make each write durable before acknowledging it.",
        ResourceFault::ShowedThePast => "Serve reads from the replica that takes the writes.",
        ResourceFault::MadeUp => "Use a resource that applies only the requested debits.",
    }
}

pub(super) fn client(plot: &Plot<'_>, finding: &Finding, bug: ClientBug) -> String {
    let words = match bug {
        ClientBug::NoLock => return no_lock(plot, finding),
        ClientBug::EndedAnothersTenure if reuses_value(plot) => {
            "Use a new value for each attempt, so that a delayed release cannot match a later grant of the same client."
        }
        ClientBug::WrongConclusion if plot.case.is_late_grant(finding) => Check::LateGrant.repair(),
        ClientBug::ReadBeforeLock if plot.case.is_retaken(finding) => Check::RenewLost.repair(),
        _ => Failure::of_bug(bug).fix,
    };
    words.to_owned()
}

/// Addresses a finding of clients that take no lock.
fn no_lock(plot: &Plot<'_>, finding: &Finding) -> String {
    let (ledger, Words { act, done, .. }) = (plot.cast.resource(finding.resource), plot.words());
    match finding.kind {
        FindingKind::Overlap => {
            "Without a lock, clients routinely overlap. Whether that causes an anomaly depends on the \
             resource."
                .to_owned()
        }
        FindingKind::DoubleDebit => format!(
            "A lock makes overlaps rare. To rule out a second {act}, use an idempotency key that the \
             {ledger} stores atomically with the {act}: then nothing is {done} twice, even without a \
             lock."
        ),
        _ => format!(
            "A lock makes overlaps rare. To rule out lost updates, have the {ledger} accept a write only \
             if the record's version is unchanged since the read (compare-and-set). That works even \
             without a lock."
        ),
    }
}

/// Returns `true` if the client checks the owner on release, but uses one value for several attempts.
fn reuses_value(plot: &Plot<'_>) -> bool {
    plot.case.run.is_some_and(|run| run.config.request_policy().owner == OwnerScope::Call)
}
