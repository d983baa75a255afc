//! What would have helped.
//!
//! Advice is data: words, and the flags with which the same scenario and seed show that it helps. With any of
//! them the finding that it answers is gone; a test holds every piece of advice to that. Advice that no flag
//! can show says so.

mod client;

use fencepost_checker::Finding;
use fencepost_checker::finding::{Assumption, Blame, FindingKind, ResourceFault, ServiceFault};
use fencepost_checker::history::{CeaseReason, Compared, EndCause, Event, FenceMode, FencePromise};
use fencepost_models::resources::fence;
use fencepost_models::workload::{Harm, Words};
use fencepost_scenarios::fence_name;

use super::Section;
use super::focus::Focus;
use super::plot::Plot;
use super::telling::Telling;
use super::wording::instant;

/// What would have helped against one finding.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Advice {
    /// In words; the flags are not in it.
    pub text: String,
    /// Each of these, given beside the flags of the run, takes the finding away.
    pub flags: Vec<Flag>,
}

/// A change of the run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Flag {
    /// `--fence MODE`.
    Fence(FenceMode),
    /// `--lock NAME`.
    Lock(&'static str),
    /// `--set restart=POLICY`.
    Restart(&'static str),
    /// `--set retry_writes=POLICY`.
    RetryWrites(&'static str),
    /// `--set lock_at_least=TIME`, in milliseconds.
    LockAtLeast(u64),
}

impl Flag {
    /// As one types it.
    pub fn text(self) -> String {
        match self {
            Flag::Fence(mode) => format!("--fence {}", fence_name(mode)),
            Flag::Lock(name) => format!("--lock {name}"),
            Flag::Restart(policy) => format!("--set restart={policy}"),
            Flag::RetryWrites(policy) => format!("--set retry_writes={policy}"),
            Flag::LockAtLeast(ms) => format!("--set lock_at_least={ms}ms"),
        }
    }
}

pub(super) fn section(advice: &Advice) -> Section {
    let flags: Vec<String> = advice.flags.iter().map(|flag| flag.text()).collect();
    let see = match flags.as_slice() {
        [] => "(No flag shows this: it is a matter of the code, or of the service.)".to_owned(),
        flags => format!("See it help: the same run with {}.", flags.join(", or with ")),
    };
    let is_done = advice.text.starts_with(NOTHING_MORE);
    let paragraphs = if is_done { vec![advice.text.clone()] } else { vec![advice.text.clone(), see] };
    Section { title: "What would have helped".to_owned(), paragraphs }
}

/// How advice begins that asks for nothing.
const NOTHING_MORE: &str = "Nothing more";

pub(super) fn advice(plot: &Plot<'_>, telling: &Telling<'_>, focus: &Focus<'_>) -> Option<Advice> {
    let finding = focus.finding?;
    let advice = match finding.blame {
        Blame::Holder if finding.kind == FindingKind::Overlap => in_words(overlap(plot, telling, finding)),
        Blame::Holder => check_at_resource(plot, finding),
        Blame::ClientBug { of, bug } => client::fix(plot, finding, plot.cast.habits(of), bug),
        Blame::Service(fault) => service(plot, finding, fault),
        Blame::Token(_) => with_fence(
            plot,
            finding,
            "Tokens that are minted in the same step as the grant, by whoever grants, and survive whatever the \
             grants survive: a consensus log has such a number by nature. A condition that needs no token helps \
             meanwhile.",
            &[FenceMode::Cas],
        ),
        Blame::Resource(fault) => {
            Advice { text: resource(fault).to_owned(), flags: sound_fence(plot, finding) }
        }
        Blame::Unexplained => return None,
    };
    Some(advice)
}

fn in_words(text: String) -> Advice {
    Advice { text, flags: Vec::new() }
}

/// Advice with those fences that the resource has not, and that the lock has tokens for. For invoices that are charged
/// twice only a key for each invoice helps.
fn with_fence(plot: &Plot<'_>, finding: &Finding, text: &str, fences: &[FenceMode]) -> Advice {
    let has = plot.cast.fence(finding.resource);
    let helps: &[FenceMode] = match finding.kind {
        FindingKind::Overlap => &[],
        FindingKind::DoubleDebit if plot.workload.harm == Harm::DoubleDebits => &[FenceMode::Idempotency],
        _ => fences,
    };
    let has_tokens = plot.cast.has_tokens(finding.lock);
    let applies = |fence: &&FenceMode| **fence != has && (has_tokens || !fence.promise().has_bar());
    let flags = helps.iter().filter(applies).map(|&fence| Flag::Fence(fence)).collect();
    Advice { text: text.to_owned(), flags }
}

/// The same fence without its bug, if it has one.
fn sound_fence(plot: &Plot<'_>, finding: &Finding) -> Vec<Flag> {
    let is_flawed = fence::info(plot.cast.fence(finding.resource)).is_flawed;
    is_flawed.then_some(Flag::Fence(FenceMode::ReadWrite)).into_iter().collect()
}

/// Two believed, and the data is unharmed.
fn overlap(plot: &Plot<'_>, telling: &Telling<'_>, finding: &Finding) -> String {
    let older = finding.older.and_then(|hold| plot.worker_of(hold));
    let name = older.map_or_else(|| "the older holder".to_owned(), |worker| plot.cast.worker(worker));
    let ledger = plot.cast.resource(None);
    let Words { job, act, .. } = plot.words();
    if let Some(miss) = telling.near_misses.first() {
        let (late, newer) = (plot.cast.worker(miss.late), plot.cast.worker(miss.newer));
        return format!(
            "{NOTHING_MORE} was needed this time, but only because {newer} had written before {late} came back: \
             the fence on writes was enough. Had {late} come back after {newer} read (at {}) and before {newer} \
             wrote (at {}), its write would have been accepted, and {newer} would have written over it. A fence \
             that reads must pass, too, closes this gap.",
            instant(miss.read_ns),
            instant(miss.wrote_ns),
        );
    }
    let is_older = |worker| Some(worker) == older;
    let is_late = |reason| reason == CeaseReason::DeadlinePassed;
    let gave_up = plot
        .entries
        .iter()
        .any(|entry| matches!(&entry.event, Event::Cease(it) if is_late(it.reason) && is_older(it.worker)));
    let was_refused =
        plot.entries.iter().any(|entry| matches!(&entry.event, Event::Refuse(it) if is_older(it.worker)));
    if was_refused && plot.cast.fence(None).promise().keys {
        format!(
            "{NOTHING_MORE} was needed: the {ledger} knew the key of the {job}, and refused the second {act}. \
             It would have done so whoever had sent it, and whenever it had come."
        )
    } else if was_refused {
        format!(
            "{NOTHING_MORE} was needed: the {ledger} refused what came too late. No lock can do that, since only \
             the {ledger} sees every request in its true order."
        )
    } else if gave_up {
        format!(
            "{NOTHING_MORE} was needed this time: {name} noticed in time that its lease was over, since it was \
             held up before it looked, and not after. Had it been held up a moment later, between that look and \
             its {act}, no look could have helped: only a fence at the {ledger} can."
        )
    } else {
        format!(
            "{NOTHING_MORE} was needed this time: it cost nothing. No lease can rule out that two believe at \
             once; a fence at the {ledger} that looks at reads, too, makes sure that it costs nothing."
        )
    }
}

/// A holder was late through no fault of its own, and the data is harmed.
fn check_at_resource(plot: &Plot<'_>, finding: &Finding) -> Advice {
    let (ledger, Words { job, act, .. }) = (plot.cast.resource(finding.resource), plot.words());
    let newer = finding.newer.and_then(|hold| plot.worker_of(hold));
    let newer = newer.map_or_else(|| "the newer holder".to_owned(), |worker| plot.cast.worker(worker));
    let late = match finding.assumption {
        Some(Assumption::BoundedDelay) => "messages that are later still",
        Some(Assumption::ClockDoesNotJump) => "clocks that jump further",
        _ => "pauses that are longer still",
    };
    let promise = plot.cast.fence(finding.resource).promise();
    let text = match promise.tokens {
        _ if finding.kind == FindingKind::DoubleDebit => format!(
            "An idempotency key for each {job}, which the {ledger} stores in the same step as the {act}: it \
             refuses the second {act}, whoever sends it and whenever it comes. A longer lease only moves the \
             problem to {late}."
        ),
        Compared::Nothing if promise == FencePromise::NOTHING => {
            let how = if plot.cast.has_tokens(finding.lock) {
                format!(
                    "Let reads and writes show their token, and let the {ledger} refuse any that is below the \
                     highest it has seen; or let it"
                )
            } else {
                "This lock has no tokens that it could compare. But it can".to_owned()
            };
            format!(
                "Only the {ledger} sees every request in its true order, so it must check. {how} accept a write \
                 only while the record is still the version that was read. A longer lease only moves the problem \
                 to {late}."
            )
        }
        Compared::Writes => format!(
            "Let reads show their token, too. Then the read of {newer} would have told the {ledger} of its \
             token, and the late write would have been refused. A condition on the version does it as well."
        ),
        Compared::Nothing | Compared::ReadsAndWrites => {
            format!("This fence should have stopped it: see above what the {ledger} accepted, and why.")
        }
    };
    with_fence(plot, finding, &text, &[FenceMode::ReadWrite, FenceMode::Cas])
}

/// The lock service broke a promise.
fn service(plot: &Plot<'_>, finding: &Finding, fault: ServiceFault) -> Advice {
    let ledger = plot.cast.resource(None);
    let fix = match fault {
        ServiceFault::DoubleGrant | ServiceFault::EarlyEnd(EndCause::Forgotten) => {
            "A lock service that keeps its grants through crashes and failovers: by consensus, or \
             on disk before it answers."
        }
        ServiceFault::EarlyEnd(EndCause::Clock) => {
            "A lock service that measures leases by a clock that does not jump."
        }
        ServiceFault::EarlyEnd(_) => "A lock service that ends no lease before its time.",
        ServiceFault::BrokenDelay => "A lock service that keeps its lock-delay.",
        ServiceFault::FalseOk => "A lock service that confirms only what is still true.",
    };
    let text = format!("{fix} And whatever the lock does, the {ledger} can refuse what comes too late.");
    with_fence(plot, finding, &text, &[FenceMode::Cas])
}

/// The resource broke a promise.
fn resource(fault: ResourceFault) -> &'static str {
    match fault {
        ResourceFault::BrokenFence => {
            "A fence that compares every token with the highest seen, in the same step as the write, and \
             keeps that number as durably as the data."
        }
        ResourceFault::LostWrite => "A write that is on the disk before it is confirmed.",
        ResourceFault::ShowedThePast => "Reads from the copy that writes go to.",
        ResourceFault::MadeUp => "A resource that books only what it is asked to.",
    }
}
