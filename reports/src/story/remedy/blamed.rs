//! Advice that follows from the checker's blame alone.

use fencepost_checker::Finding;
use fencepost_checker::finding::{ClientBug, FindingKind, ResourceFault, ServiceFault};
use fencepost_checker::history::EndCause;
use fencepost_models::base::policy::OwnerScope;
use fencepost_models::workload::Words;
use fencepost_scenarios::audit::Check;

use crate::story::plot::Plot;

pub(super) const TOKEN: &str = "Have the lock service issue each token atomically with its grant, and store it as \
    durably: a consensus log index has both properties. Until then, use a conditional write, which needs no token.";

pub(super) const LATE_STOP: &str = "Stop at the deadline, counted from when the last successful request was sent. \
    Neither a computation nor a pending request may postpone that, or come between the check and the write.";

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
        _ => correction(bug),
    };
    words.to_owned()
}

/// Returns the instruction that removes a bug, if nothing more is known of it.
pub(crate) fn correction(bug: ClientBug) -> &'static str {
    match bug {
        ClientBug::NoLock => "Take a lock around the work.",
        ClientBug::NoCheck
        | ClientBug::CheckedTooEarly
        | ClientBug::IgnoredCheck
        | ClientBug::WrongCheck
        | ClientBug::Overstayed => LATE_STOP,
        ClientBug::RetriedWithoutIdempotence => {
            "Retry a request only if the receiver can detect duplicates. After a restart, first check \
             whether the job is already done."
        }
        ClientBug::ReleasedWithOpenWrite => {
            "Do not release the lock with a write in flight: wait until its outcome is known."
        }
        ClientBug::EndedAnothersTenure => {
            "Check ownership on release: delete the key only if it still holds your value."
        }
        ClientBug::ExtendedAnothersTenure => {
            "Check ownership on renewal: compare the value and extend the lease atomically."
        }
        ClientBug::OverstatedLease => {
            "Count a lease only once the service has confirmed it, and from the same instant as the service. In a \
             database, read the clock after the row is locked."
        }
        ClientBug::WrongConclusion => {
            "Rely only on your own grants. After the last response, check that the grant is still valid."
        }
        ClientBug::Token(_) => "Use a token that is issued atomically with the grant.",
        ClientBug::ActedAfterRelease => "Release the lock only after all work is complete.",
        ClientBug::ActedAfterLoss | ClientBug::StayedAfterLoss => {
            "Stop when you learn that the lock is lost."
        }
        ClientBug::ActedAfterGivingUp => "After abandoning the lock, acquire it again before continuing.",
        ClientBug::ReadBeforeLock => "Read the data only after acquiring the lock.",
        ClientBug::DidNotRead => "Read the current state under the lock before changing it.",
        ClientBug::OldRead => "Read again before each write: the previous write outdates the read.",
        ClientBug::ChargedAgain => "Skip the charge if the read shows that it was already made.",
        ClientBug::WrongKey => {
            "Derive the idempotency key from the invoice, so that all clients and attempts share it."
        }
        ClientBug::ActedBeforeLock => "Start work only after the lock is granted.",
        ClientBug::AnotherLock => "Guard the same data with the same lock: check that the key names match.",
        ClientBug::WrongRecord => "Compute the new record from the one that was read.",
    }
}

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
