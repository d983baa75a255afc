//! Fixes for client bugs.

use std::collections::BTreeMap;

use fencepost_checker::Finding;
use fencepost_checker::finding::{ClientBug, FindingKind};
use fencepost_checker::history::{CheckDepth, Event, F, FenceMode, RestartPolicy, RetryPolicy, Worker};
use fencepost_models::workload::{Pace, Words};

use super::{Advice, Flag, sound_fence, text_only, with_fence};
use crate::story::plot::Plot;
use crate::story::wording::span;

pub(super) fn fix(plot: &Plot<'_>, finding: &Finding, policy: Option<&Worker>, bug: ClientBug) -> Advice {
    let ledger = plot.cast.resource(finding.resource);
    let words = match bug {
        ClientBug::NoLock => return no_lock(plot, finding, &ledger),
        ClientBug::NoCheck
        | ClientBug::CheckedTooEarly
        | ClientBug::IgnoredCheck
        | ClientBug::WrongCheck
        | ClientBug::Overstayed => return respect_deadline(plot, finding, policy, &ledger),
        ClientBug::DidNotRead if plot.workload.pace == Pace::AtEachTick => return run_once(plot, finding),
        ClientBug::RetriedWithoutIdempotence => return safe_retry(plot, finding, policy),
        ClientBug::ReleasedWithOpenWrite => return defer_release(plot, finding, policy),
        ClientBug::EndedAnothersTenure => {
            "Check ownership on release: delete the key only if it still holds your value."
        }
        ClientBug::ExtendedAnothersTenure => {
            "Check ownership on renewal: compare the value and extend the lease atomically."
        }
        ClientBug::OverstatedLease => {
            "Have the library and the service measure the lease from the same instant. In a database, \
             read the clock after the row is locked."
        }
        ClientBug::WrongConclusion => {
            "Rely only on your own grants. After the last response, check that the grant is still valid \
             and that the lease has time left."
        }
        ClientBug::Token(_) => "Use a token that is issued atomically with the grant.",
        ClientBug::ActedAfterRelease => "Release the lock only after all work is complete.",
        ClientBug::ActedAfterLoss | ClientBug::StayedAfterLoss => {
            "Stop when you learn that the lock is lost."
        }
        ClientBug::ActedAfterGivingUp => "After abandoning the lock, acquire it again before continuing.",
        ClientBug::ReadBeforeLock => "Acquire the lock before reading.",
        ClientBug::DidNotRead => "Read the current state under the lock before changing it.",
        ClientBug::OldRead => "Read again before each write: the previous write outdates the read.",
        ClientBug::ChargedAgain => "Skip the charge if the read shows that it was already made.",
        ClientBug::WrongKey => {
            "Derive the idempotency key from the invoice, so that all clients and attempts share it."
        }
        ClientBug::ActedBeforeLock => "Start work only after the lock is granted.",
        ClientBug::AnotherLock => "Guard the same data with the same lock: check that the key names match.",
        ClientBug::WrongRecord => "Compute the new record from the one that was read.",
    };
    text_only(words.to_owned())
}

/// Suggests fixes for a client that found the lock free and repeated a tick that had already run.
fn run_once(plot: &Plot<'_>, finding: &Finding) -> Advice {
    let Words { job, act, .. } = plot.words();
    let spread_ns = spread_ns(plot);
    let text = format!(
        "A lock controls who may run the task now, but does not record that it has run. However short \
         the task, hold the lock for longer than the clock skew (lock_at_least): in this run, clients \
         requested it up to {} apart. Only an idempotency key for each {job}, which the {} stores \
         atomically with the {act}, guarantees that a second run is harmless.",
        span(spread_ns),
        plot.cast.resource(finding.resource),
    );
    let mut advice = with_fence(plot, finding, &text, &[]);
    // Add 10 % to the observed spread and round up.
    let at_least_ms = (spread_ns / 1_000_000 * 11 / 10 + 1).next_multiple_of(100);
    let lease_ms = plot.cast.lock(finding.lock).map_or(0, |lock| lock.ttl_ns / 1_000_000);
    if at_least_ms < lease_ms {
        advice.flags.insert(0, Flag::LockAtLeast(at_least_ms));
    }
    advice
}

/// Returns the longest interval between the first and last acquire request for one job.
fn spread_ns(plot: &Plot<'_>) -> u64 {
    let mut first_ns = BTreeMap::new();
    let requests = plot.entries.iter().filter_map(|entry| match &entry.event {
        Event::Invoke(op) if op.f == F::Acquire => Some((op.job?, entry.time_ns)),
        _ => None,
    });
    requests
        .map(|(job, at_ns)| at_ns.saturating_sub(*first_ns.entry(job).or_insert(at_ns)))
        .max()
        .unwrap_or_default()
}

fn safe_retry(plot: &Plot<'_>, finding: &Finding, policy: Option<&Worker>) -> Advice {
    let text = "Retry a request only if the receiver can detect duplicates. After a restart, first check \
        whether the job is already done.";
    let mut advice = with_fence(plot, finding, text, &[]);
    let redoes = policy.is_some_and(|worker| worker.restart == RestartPolicy::Redo);
    advice.flags.extend(redoes.then_some(Flag::Restart("ask")).or(disable_retries(policy)));
    advice
}

/// Suggests fixes for an indeterminate write that arrived after its client released the lock.
fn defer_release(plot: &Plot<'_>, finding: &Finding, policy: Option<&Worker>) -> Advice {
    let text = "Do not release the lock with a write in flight: wait, or let the lease expire.".to_owned();
    let mut flags = sound_fence(plot, finding);
    flags.extend(disable_retries(policy));
    Advice { text, flags }
}

/// Suggests disabling write retries if the client uses them.
fn disable_retries(policy: Option<&Worker>) -> Option<Flag> {
    let tries_again = policy.is_some_and(|worker| worker.retry != RetryPolicy::Never);
    tries_again.then_some(Flag::RetryWrites("never"))
}

fn no_lock(plot: &Plot<'_>, finding: &Finding, ledger: &str) -> Advice {
    let Words { act, done, .. } = plot.words();
    let text = match finding.kind {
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
    };
    with_fence(plot, finding, &text, &[FenceMode::Cas])
}

/// Suggests fixes for a client that kept running past its deadline.
fn respect_deadline(plot: &Plot<'_>, finding: &Finding, policy: Option<&Worker>, ledger: &str) -> Advice {
    let checks_lease = policy.is_some_and(|worker| worker.check == CheckDepth::BeforeWrite);
    let renews = policy.is_some_and(|worker| worker.renew_every_ns.is_some());
    let mut text = match (renews, checks_lease) {
        (false, false) => {
            "Renew the lease while working, check it immediately before each write, and stop if it has \
             expired."
        }
        (false, true) => {
            "Renew the lease while working, or use one that outlasts the work. A check before the write \
             only reveals that the work was wasted."
        }
        (true, false) => "Check the lease immediately before each write, and stop if it has expired.",
        (true, true) => {
            "Check the lease after each unit of work, not only before the write. Between the expiry and \
             the next check, the client works without the lock."
        }
    }
    .to_owned();
    if finding.kind == FindingKind::Overlap {
        let flags = if renews && checks_lease { vec![] } else { vec![Flag::Lock("redis")] };
        return Advice { text, flags };
    }
    text += &format!(
        " That catches most cases, but a pause between the check and the write needs a fence at the \
         {ledger}."
    );
    with_fence(plot, finding, &text, &[FenceMode::ReadWrite, FenceMode::Cas])
}
