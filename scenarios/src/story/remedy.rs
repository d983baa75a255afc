//! Explains in prose how to prevent a finding or shorten an outage.
//!
//! `fencepost_scenarios` diagnoses the cause and tests the changes, which results in a [`Remedy`]. If the cause is no
//! more specific than the checker's blame, the advice comes from `holder` or `blamed`. The sibling module `advice`
//! adds the flags and the results of the tests.

mod blamed;
mod holder;

use fencepost_checker::Finding;
use fencepost_checker::finding::{Blame, ResourceFault};
use fencepost_checker::history::{CheckDepth, FenceMode, FencePromise};
use fencepost_models::client::lock::ClientMisuse;
use fencepost_models::harness::advice::Hazard;
use fencepost_models::workload::Words;
use fencepost_reports::storage::Storage;
use fencepost_reports::wording::{capitalised, span};

use super::narrator::Narrator;
use super::plot::Plot;
use crate::advice::instruction;
use crate::advice::remedy::{Cause, Remedy};
use crate::design;
use crate::failure::entries::{held, unobtained};
use crate::failure::{Failure, views};
use crate::file::change::Change;
use crate::verdict::Lapse;

/// Explains a remedy for `finding`, or for the stall if there is none. It names no flag.
pub(super) fn text(
    plot: &Plot<'_>,
    narrator: &Narrator<'_>,
    remedy: &Remedy,
    finding: Option<&Finding>,
) -> String {
    let Some(finding) = finding else { return stall_advice(plot, remedy) };
    // The arms that return are complete. The others may be followed by a deadline check and a fence.
    let text = match (remedy.cause, finding.blame) {
        // A real run does not show how the grant was lost.
        (_, Blame::Service(_)) if plot.cast.is_measured() => {
            "A lock that can end early needs a fence at the resource, such as a check of the record's version."
                .to_owned()
        }
        (Cause::Blamed(_), Blame::Holder) => return holder::text(plot, narrator, finding),
        (Cause::Blamed(_), Blame::ClientBug { bug, .. }) => return blamed::client(plot, finding, bug),
        (Cause::Blamed(_), Blame::Token(_)) => return blamed::TOKEN.to_owned(),
        (Cause::Blamed(_), Blame::Resource(fault)) => return blamed::resource(fault).to_owned(),
        (Cause::RepeatedTick { spread_ns }, _) => return run_once(plot, finding, spread_ns),
        (cause, Blame::Resource(ResourceFault::BrokenFence)) => return cure(plot, cause, "token"),
        (cause, Blame::Resource(_)) => return cure(plot, cause, "write"),
        (Cause::Blamed(_), Blame::Service(fault)) => blamed::service(fault).to_owned(),
        (Cause::NotRenewed { may_outlast_lease }, _) if remedy.is_renewal_futile() => {
            let still = if may_outlast_lease { ", although jobs that outlast the lease do need it" } else { "" };
            format!("Renewal alone would not have saved this run{still}.")
        }
        (cause, _) => cure(plot, cause, "grant"),
    };
    let sentences = [Some(text), first_check(plot, remedy, finding), backstop(plot, remedy, finding)];
    Vec::from_iter(sentences.into_iter().flatten()).join(" ")
}

/// Addresses a stall. A setting is advised only if it was tested and helped.
fn stall_advice(plot: &Plot<'_>, remedy: &Remedy) -> String {
    let lock = plot.case.run.map(|run| run.config.lock);
    let timeouts = lock.and_then(|lock| {
        let settings = instruction::idle_timeouts(lock)?;
        Some(format!("Set {settings} {}.", instruction::timeout_scope(lock)))
    });
    let mut sentences = helpful_settings(plot, remedy, timeouts.as_deref());
    let is_corrected = remedy.fixes.iter().any(|fix| matches!(fix, Change::Lock(_)));
    if let Some(run) = plot.case.run.filter(|_| remedy.cause.is(&unobtained::UNAVAILABLE) && is_corrected) {
        sentences.insert(
            0,
            format!("Correct the client, which prolongs the outage: {}.", run.config.lock.summary),
        );
    }
    match remedy.cause {
        Cause::NotRenewed { .. } => return cure(plot, remedy.cause, "grant"),
        cause if cause.is(&unobtained::STALLED_TRANSACTION) => {
            sentences = [cure(plot, remedy.cause, "grant")].into_iter().chain(timeouts).collect();
        }
        // For these causes, the general cure is given only if no tested change helped.
        cause
            if (cause.is_wait() || cause.is(&held::SILENT_PEER) || cause.is(&held::IDLE_SESSION))
                && !sentences.is_empty() => {}
        cause => sentences.insert(0, cure(plot, cause, "grant")),
    }
    sentences.join(" ")
}

/// Returns the advice for each setting that a fix of a stall changes, with its cost.
///
/// `timeouts` is the sentence that names the server's idle timeouts, if it has any.
fn helpful_settings(plot: &Plot<'_>, remedy: &Remedy, timeouts: Option<&str>) -> Vec<String> {
    let is_in_fix = |setting: &str| {
        let mut parts = remedy.fixes.iter().flat_map(Change::parts);
        parts.any(|part| matches!(part, Change::Set(name, _) if *name == setting))
    };
    let mut sentences = Vec::new();
    if is_in_fix("give_up_after") {
        sentences.push("A client then also abandons a job after that long without a response.".to_owned());
    }
    let blocker = remedy.stall.as_ref().and_then(|stall| stall.blocker);
    let is_release_undone = blocker.is_some_and(|blocker| blocker.lapse == Lapse::ReleaseUndone);
    let makes_durable = |fix: &Change| {
        instruction::prevents(fix, Hazard::Crash) || instruction::prevents(fix, Hazard::AsyncReplication)
    };
    if is_release_undone && remedy.fixes.iter().any(makes_durable) {
        sentences.push("Make each commit durable, so that no release is lost.".to_owned());
    }

    let lock = plot.case.run.map(|run| run.config.lock);
    let keepalive = lock.and_then(|lock| lock.profile().keepalive_setting);
    let failover = lock.and_then(|lock| lock.profile().failover_setting).map(|(name, _)| name);
    let lease = match is_in_fix("renew") {
        true => "Use a shorter lease, and renew it while the job runs, so that it need not outlast the work.",
        false => "Use a shorter lease, so that an unused grant expires sooner.",
    };
    // Each setting's name, or `None` if the lock lacks it, and its advice.
    for (name, advice) in [
        (Some("on_sigterm"), "On SIGTERM, stop the job, and then release the lock before the process exits."),
        (Some("lease"), lease),
        (
            keepalive,
            "Lower the server's TCP keepalive settings, so that it notices a dead connection sooner.",
        ),
        (
            plot.case.idle_setting(),
            "Have the server end a session that is idle for longer than any job takes.",
        ),
        (failover, "Detect a failed primary sooner."),
    ] {
        let Some(name) = name.filter(|name| is_in_fix(name)) else { continue };
        sentences.push(advice.to_owned());
        if plot.case.idle_setting() == Some(name) {
            sentences.extend(timeouts.map(str::to_owned));
        }
        sentences.extend(lock.and_then(|lock| instruction::cost(lock, name)).map(str::to_owned));
    }
    for &(name, value) in lock.map_or(&[][..], |lock| lock.profile().failover_remedies) {
        if !remedy.cause.is(&unobtained::MISSING_REPLICA) && is_in_fix(name) {
            sentences.push(format!("{}.", capitalised(&instruction::setting(lock, name, value))));
        }
    }
    sentences
}

/// Addresses a cause. `item` names the state that a server lost, if it lost any.
fn cure(plot: &Plot<'_>, cause: Cause, item: &str) -> String {
    let cure =
        views::cure(cause, item).unwrap_or_else(|| "Remove the cause that is described above.".to_owned());
    let is_postgres = |lock| design::server_of(lock) == Some(Storage::Postgres);
    match cause {
        Cause::Mistake(mistake) => format!("{} {cure}", Failure::of_mistake(mistake).description),
        Cause::Misuse(ClientMisuse::OnlyListens) if plot.reports_suspension() => {
            "Stop working when the connection is SUSPENDED, or at a deadline of your own if that comes first. \
             By the time it is LOST, another client may hold the lock."
                .to_owned()
        }
        _ if cause.is(&held::OTHER_CONNECTION) && plot.case.run.is_none_or(|run| is_postgres(run.config.lock)) => {
            format!("{cure} Or take a transaction-level lock (pg_advisory_xact_lock), which the commit releases.")
        }
        _ if cause.is(&held::OTHER_CONNECTION) => format!("{cure} Or take a row lock, which the commit releases."),
        _ => cure,
    }
}

/// Addresses a scheduled task that ran twice for one tick, because clients requested the lock `spread_ns` apart.
fn run_once(plot: &Plot<'_>, finding: &Finding, spread_ns: u64) -> String {
    let Words { job, act, .. } = plot.words();
    format!(
        "A lock controls who may run the task now, but does not record that it has run. However short \
         the task, hold the lock for longer than the clock skew (lock_at_least): in this run, clients \
         requested it up to {} apart. Only an idempotency key for each {job}, which the {} stores \
         atomically with the {act}, guarantees that a second run is harmless.",
        span(spread_ns),
        plot.cast.resource(finding.resource),
    )
}

/// Introduces the deadline check, if that is a candidate for a client that has none.
fn first_check(plot: &Plot<'_>, remedy: &Remedy, finding: &Finding) -> Option<String> {
    let Blame::ClientBug { of, .. } = finding.blame else { return None };
    let is_unchecked = plot.cast.policy(of).is_none_or(|worker| worker.check == CheckDepth::None);
    let is_proposed =
        remedy.candidates.iter().any(|change| matches!(change, Change::Set("deadline_check", _)));
    let term = plot.cast.term(finding.lock);
    (is_unchecked && is_proposed)
        .then(|| format!("Check the {term} immediately before each write, and stop if it has ended."))
}

/// Introduces the fence that is a candidate as a second line of defence, if there is one.
fn backstop(plot: &Plot<'_>, remedy: &Remedy, finding: &Finding) -> Option<String> {
    let (ledger, act) = (plot.cast.resource(finding.resource), plot.words().act);
    let has_version = remedy.candidates.contains(&Change::Fence(FenceMode::Version));
    let example = if has_version { ", such as a check of the record's version" } else { "" };
    Some(match remedy.candidates.iter().find(|change| matches!(change, Change::Fence(_)))? {
        Change::Fence(FenceMode::Idempotency) => {
            format!("With any lock, an idempotency key lets the {ledger} reject a second {act}.")
        }
        _ if plot.cast.promise() == FencePromise::NOTHING => {
            format!("The lock alone cannot stop a late {act}: that takes a fence at the {ledger}{example}.")
        }
        _ => format!("A stricter fence at the {ledger} can also reject the late {act}."),
    })
}
