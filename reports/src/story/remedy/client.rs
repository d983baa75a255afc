//! Fixes for client bugs.

use std::collections::BTreeMap;

use fencepost_checker::Finding;
use fencepost_checker::finding::{ClientBug, FindingKind};
use fencepost_checker::history::{CheckDepth, Event, F, FenceMode, RestartPolicy, RetryPolicy, Worker};
use fencepost_models::client::lock::ClientMisuse;
use fencepost_models::workload::{Pace, Words};

use super::{Flag, Remedy, fences, sound_fence, standard_lock, with_fence};
use crate::story::plot::Plot;
use crate::story::wording::span;

pub(super) fn fix(plot: &Plot<'_>, finding: &Finding, policy: Option<&Worker>, bug: ClientBug) -> Remedy {
    let ledger = plot.cast.resource(finding.resource);
    let words = match bug {
        ClientBug::NoLock => return no_lock(plot, finding, &ledger),
        ClientBug::NoCheck
        | ClientBug::CheckedTooEarly
        | ClientBug::IgnoredCheck
        | ClientBug::WrongCheck
        | ClientBug::Overstayed => return respect_deadline(plot, finding, policy, bug),
        ClientBug::DidNotRead if plot.workload.pace == Pace::AtEachTick => return run_once(plot, finding),
        ClientBug::RetriedWithoutIdempotence => return safe_retry(plot, finding, policy),
        ClientBug::ReleasedWithOpenWrite => return defer_release(plot, finding, policy),
        ClientBug::ExtendedAnothersTenure if plot.is_takeover(finding) => {
            "Take a lock over only if it has expired on the server's clock, and test that atomically with the \
             update. Neither a client's clock nor an earlier read proves that it has."
        }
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
            "Rely only on your own grants. After the last response, check that the grant is still valid."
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
    Remedy::new(words).flags(standard_lock(plot))
}

/// Suggests fixes for a client that found the lock free and repeated a tick that had already run.
fn run_once(plot: &Plot<'_>, finding: &Finding) -> Remedy {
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
    // Add 10 % to the observed spread and round up.
    let at_least_ms = (spread_ns / 1_000_000 * 11 / 10 + 1).next_multiple_of(100);
    let lease_ms = plot.cast.lock(finding.lock).map_or(0, |lock| lock.ttl_ns / 1_000_000);
    let at_least = (at_least_ms < lease_ms).then_some(Flag::LockAtLeast(at_least_ms));
    Remedy::new(text).flags(at_least).flags(fences(plot, finding, &[]))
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

fn safe_retry(plot: &Plot<'_>, finding: &Finding, policy: Option<&Worker>) -> Remedy {
    let text = "Retry a request only if the receiver can detect duplicates. After a restart, first check \
        whether the job is already done.";
    let redoes = policy.is_some_and(|worker| worker.restart == RestartPolicy::Redo);
    Remedy::new(text)
        .flags(fences(plot, finding, &[]))
        .flags(redoes.then_some(Flag::Restart("ask")).or(disable_retries(policy)))
}

/// Suggests fixes for an indeterminate write that arrived after its client released the lock.
fn defer_release(plot: &Plot<'_>, finding: &Finding, policy: Option<&Worker>) -> Remedy {
    Remedy::new("Do not release the lock with a write in flight: wait until its outcome is known.")
        .flags(sound_fence(plot, finding))
        .flags(disable_retries(policy))
        .flags(standard_lock(plot))
}

/// Suggests disabling write retries if the client uses them.
fn disable_retries(policy: Option<&Worker>) -> Option<Flag> {
    let tries_again = policy.is_some_and(|worker| worker.retry != RetryPolicy::Never);
    tries_again.then_some(Flag::RetryWrites("never"))
}

fn no_lock(plot: &Plot<'_>, finding: &Finding, ledger: &str) -> Remedy {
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
    Remedy::new(text).flags(fences(plot, finding, &[FenceMode::Cas]))
}

/// Suggests fixes for a client that kept running past its deadline.
fn respect_deadline(plot: &Plot<'_>, finding: &Finding, policy: Option<&Worker>, bug: ClientBug) -> Remedy {
    let check = policy.map_or(CheckDepth::None, |worker| worker.check);
    let renews = policy.is_some_and(|worker| worker.renew_every_ns.is_some());
    let mut remedy = if !plot.cast.is_lease(finding.lock) {
        keep_session(plot)
    } else if let Some(text) = misuse(plot) {
        Remedy::new(text).flags(standard_lock(plot))
    } else if !renews {
        outlast_the_work(plot)
    } else if check == CheckDepth::None {
        Remedy::new("Renewals can fail or come too late.")
    } else if check == CheckDepth::BeforeWrite && bug == ClientBug::Overstayed {
        Remedy::new("Stop the work with a timer at the deadline. Until its next check, the client works without the lock.")
            .set("deadline_check", "timer")
            .flags(standard_lock(plot))
    } else {
        Remedy::new(
            "Stop at the deadline, counted from when the last successful request was sent. Neither a computation \
             nor a pending request may postpone that, or come between the check and the write.",
        )
        .flags(standard_lock(plot))
    };
    // A check alone would abort such a job on every attempt. A simulated retry hides that by drawing a new duration.
    let outlasts_lease = !renews
        && plot.cast.is_lease(finding.lock)
        && plot.run.is_some_and(|run| *run.config.work.end() >= run.config.lease);
    if check == CheckDepth::None && !outlasts_lease {
        let term = plot.cast.term(finding.lock);
        remedy = remedy
            .and(&format!("Check the {term} immediately before each write, and stop if it has ended."))
            .set(
                "deadline_check",
                if finding.kind == FindingKind::Overlap { "timer" } else { "before-write" },
            );
    }
    with_fence(remedy, plot, finding, &[FenceMode::ReadWrite, FenceMode::Cas])
}

/// Returns the fix for an application's misuse of its library, if that concerns the deadline.
fn misuse(plot: &Plot<'_>) -> Option<&'static str> {
    Some(match plot.misuse()? {
        ClientMisuse::OnlyListens if plot.is_family("zookeeper") => {
            "Stop working when the connection is SUSPENDED. By the time it is LOST, another client may hold the lock."
        }
        ClientMisuse::OnlyListens => {
            "Stop at the deadline: a notification cannot reach a partitioned client."
        }
        ClientMisuse::FinishesFirst => "Abort the job as soon as the library reports that the lock is lost.",
        ClientMisuse::WaitsForRenewal => "Stop at the deadline even if a renewal is still in flight.",
        ClientMisuse::ErrorEndsRenewal | ClientMisuse::ErrorEndsAllRenewals => {
            "Keep renewing after a renewal fails."
        }
        ClientMisuse::WallClock => "Measure the deadline on the monotonic clock.",
        ClientMisuse::AnotherName | ClientMisuse::ReadsFirst => return None,
    })
}

/// Suggests fixes for a lock without a lease whose session ended during the work.
fn keep_session(plot: &Plot<'_>) -> Remedy {
    let remedy = Remedy::new(
        "The lock ends with its session. Ping the connection while working, or use an idle timeout that outlasts \
         the work.",
    );
    remedy.set("postgres_idle_timeout", "0s").flags(standard_lock(plot))
}

/// Suggests fixes for a lease that is not renewed.
pub(super) fn outlast_the_work(plot: &Plot<'_>) -> Remedy {
    if plot.run.is_some_and(|run| *run.config.work.end() < run.config.lease) {
        return Remedy::new("Renew the lease while working, so that a delay is less likely to outlast it.")
            .set("renew", "on");
    }
    let remedy = Remedy::new("Renew the lease while working, or use one that outlasts the work.");
    set_beyond_work(remedy.set("renew", "on"), plot, "lease")
}

/// Proposes twice the longest work, rounded up to seconds, for the parameter `name`.
pub(super) fn set_beyond_work(remedy: Remedy, plot: &Plot<'_>, name: &'static str) -> Remedy {
    let Some(run) = plot.run else { return remedy };
    remedy.set(name, format!("{}s", run.config.work.end().as_millis().div_ceil(500).max(1)))
}
