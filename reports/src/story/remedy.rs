//! The closing section that suggests a fix.
//!
//! Advice consists of text and flags. Rerunning the same scenario and seed with any one of the flags removes
//! the finding, which `tests/advice.rs` verifies. Advice that no flag can demonstrate says so.

mod client;

use fencepost_checker::Finding;
use fencepost_checker::finding::{Assumption, Blame, FindingKind, ResourceFault, ServiceFault};
use fencepost_checker::history::{CeaseReason, Compared, EndCause, Event, FenceMode, FencePromise};
use fencepost_models::resources::fence;
use fencepost_models::workload::{Harm, Words};
use fencepost_scenarios::fence_name;

use super::Section;
use super::focus::Focus;
use super::narrator::Narrator;
use super::plot::Plot;
use super::wording::instant;

/// A suggested fix for one finding.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Advice {
    /// The explanation, without the flags.
    pub text: String,
    /// Alternative flags, each of which removes the finding when added to the run's command line.
    pub flags: Vec<Flag>,
}

/// A command-line flag that modifies a run.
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
    /// Formats the flag for the command line.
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
        [] => "(No flag demonstrates this: the client code or the service must change.)".to_owned(),
        flags => format!("Try it: repeat this run with {}.", flags.join(" or ")),
    };
    let is_done = advice.text.starts_with(NOTHING_MORE);
    let paragraphs = if is_done { vec![advice.text.clone()] } else { vec![advice.text.clone(), see] };
    Section { title: "What would have helped".to_owned(), paragraphs }
}

/// The prefix of advice that recommends no change.
const NOTHING_MORE: &str = "Nothing more";

pub(super) fn advice(plot: &Plot<'_>, narrator: &Narrator<'_>, focus: &Focus<'_>) -> Option<Advice> {
    let finding = focus.finding?;
    let advice = match finding.blame {
        Blame::Holder if finding.kind == FindingKind::Overlap => text_only(overlap(plot, narrator, finding)),
        Blame::Holder => check_at_resource(plot, finding),
        Blame::ClientBug { of, bug } => client::fix(plot, finding, plot.cast.policy(of), bug),
        Blame::Service(fault) => service(plot, finding, fault),
        Blame::Token(_) => with_fence(
            plot,
            finding,
            "Have the lock service issue each token atomically with its grant, and store it as durably: \
             a consensus log index has both properties. Until then, use a conditional write, which needs \
             no token.",
            &[FenceMode::Cas],
        ),
        Blame::Resource(fault) => {
            Advice { text: resource(fault).to_owned(), flags: sound_fence(plot, finding) }
        }
        Blame::Unexplained => return None,
    };
    Some(advice)
}

fn text_only(text: String) -> Advice {
    Advice { text, flags: Vec::new() }
}

/// Builds advice that suggests `fences`, except the current one and those that need tokens the lock lacks.
/// For double charges it suggests idempotency keys instead, because nothing else prevents them.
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

/// Suggests `read-write` if the resource uses a flawed variant of it.
fn sound_fence(plot: &Plot<'_>, finding: &Finding) -> Vec<Flag> {
    let is_flawed = fence::info(plot.cast.fence(finding.resource)).is_flawed;
    is_flawed.then_some(Flag::Fence(FenceMode::ReadWrite)).into_iter().collect()
}

/// Explains why a double holder left the data intact.
fn overlap(plot: &Plot<'_>, narrator: &Narrator<'_>, finding: &Finding) -> String {
    let older = finding.older.and_then(|hold| plot.worker_of(hold));
    let name = older.map_or_else(|| "the older holder".to_owned(), |worker| plot.cast.worker(worker));
    let ledger = plot.cast.resource(None);
    let Words { job, act, .. } = plot.words();
    if let Some(miss) = narrator.near_misses.first() {
        let (late, newer) = (plot.cast.worker(miss.late), plot.cast.worker(miss.newer));
        return format!(
            "{NOTHING_MORE} was needed this time, but the write fence sufficed only because {newer} \
             wrote first. Had {late}'s write arrived between {newer}'s read (at {}) and write (at {}), \
             it would have been accepted, and {newer} would have overwritten it. A fence that also \
             checks reads closes this gap.",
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
            "{NOTHING_MORE} was needed: the {ledger} recognised the {job}'s idempotency key and rejected \
             the second {act}. This works regardless of sender and timing."
        )
    } else if was_refused {
        format!(
            "{NOTHING_MORE} was needed: the {ledger} rejected the stale request. No lock can do that, \
             because only the {ledger} sees the order in which requests arrive."
        )
    } else if gave_up {
        format!(
            "{NOTHING_MORE} was needed this time: {name} fell behind before its lease check, so the \
             check caught the expiry. No check can catch a delay between the check and the {act}: that \
             takes a fence at the {ledger}."
        )
    } else {
        format!(
            "{NOTHING_MORE} was needed this time: the overlap did no damage. No lease can rule out \
             double holders, but a fence that checks both reads and writes at the {ledger} prevents lost \
             updates."
        )
    }
}

/// Suggests a fence for a data anomaly caused by a correct but delayed holder.
fn check_at_resource(plot: &Plot<'_>, finding: &Finding) -> Advice {
    let (ledger, Words { job, act, .. }) = (plot.cast.resource(finding.resource), plot.words());
    let newer = finding.newer.and_then(|hold| plot.worker_of(hold));
    let newer = newer.map_or_else(|| "the newer holder".to_owned(), |worker| plot.cast.worker(worker));
    let late = match finding.assumption {
        Some(Assumption::BoundedDelay) => "longer delays",
        Some(Assumption::ClockDoesNotJump) => "larger clock errors",
        _ => "longer pauses",
    };
    let promise = plot.cast.fence(finding.resource).promise();
    let text = match promise.tokens {
        _ if finding.kind == FindingKind::DoubleDebit => format!(
            "Give each {job} an idempotency key: a unique ID that the {ledger} stores atomically with \
             the {act}. It can then reject a second {act} regardless of sender and timing. A longer \
             lease would still fail under {late}."
        ),
        Compared::Nothing if promise == FencePromise::NOTHING => {
            let how = if plot.cast.has_tokens(finding.lock) {
                format!(
                    "Send the token with every read and write, and have the {ledger} reject tokens below \
                     the highest it has seen. Or have it"
                )
            } else {
                "This lock has no tokens, but the resource can".to_owned()
            };
            format!(
                "Only the {ledger} sees the order in which requests arrive, so it must do the checking. \
                 {how} accept a write only if the record's version is unchanged since the read \
                 (compare-and-set). A longer lease would still fail under {late}."
            )
        }
        Compared::Writes => format!(
            "Send the token with reads too. The {ledger} would then have seen {newer}'s token in time to \
             reject the stale write. A version check (compare-and-set) also works."
        ),
        Compared::Nothing | Compared::ReadsAndWrites => {
            format!("This fence should have prevented it: see above for what the {ledger} accepted.")
        }
    };
    with_fence(plot, finding, &text, &[FenceMode::ReadWrite, FenceMode::Cas])
}

/// Suggests a fix for a lock service that violated a guarantee.
fn service(plot: &Plot<'_>, finding: &Finding, fault: ServiceFault) -> Advice {
    let ledger = plot.cast.resource(None);
    let fix = match fault {
        ServiceFault::DoubleGrant | ServiceFault::EarlyEnd(EndCause::Forgotten) => {
            "Use a lock service whose grants survive crashes and failovers: it must commit them by \
             consensus before it responds. Syncing to disk covers a restart, but not an asynchronous failover."
        }
        ServiceFault::EarlyEnd(EndCause::Clock) => {
            "Use a lock service that times leases with a monotonic clock."
        }
        ServiceFault::EarlyEnd(_) => "Use a lock service that never ends a lease early.",
        ServiceFault::BrokenDelay => "Use a lock service that honours its lock-delay.",
        ServiceFault::FalseOk => "Use a lock service that acknowledges only valid grants.",
    };
    let text = format!("{fix} With any lock, the {ledger} can also reject stale requests itself.");
    with_fence(plot, finding, &text, &[FenceMode::Cas])
}

/// Suggests a fix for a resource that violated a guarantee.
fn resource(fault: ResourceFault) -> &'static str {
    match fault {
        ResourceFault::BrokenFence => {
            "Compare every token with the highest seen, atomically with the write, and store the highest \
             token as durably as the data."
        }
        ResourceFault::LostWrite => "Sync each write to disk before acknowledging it.",
        ResourceFault::ShowedThePast => "Serve reads from the replica that takes the writes.",
        ResourceFault::MadeUp => "Use a resource that applies only the requested debits.",
    }
}
