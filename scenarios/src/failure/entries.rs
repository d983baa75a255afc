//! The entries of the catalogue, grouped by what goes wrong.

#![allow(missing_docs, reason = "each entry has its own description")]

pub(crate) mod calls;
pub(crate) mod expiry;
pub mod held;
pub mod ownership;
pub mod schedule;
pub mod server;
pub mod unobtained;
pub(crate) mod writes;

use fencepost_input::quantity::Span;

use super::Failure;
use super::trace::Trace;
use super::wording::{Context, Wording};
use crate::design::Design;
use crate::failure::sighting::Timing;
use crate::failure::stage::{Form, Stage};

/// The fix for a cause that no lock can prevent.
const SAFE_TO_REPEAT: &str =
    "Make the job safe to run twice, or have the storage reject a late write (docs/storage.md).";

/// The design itself. The failure that is diagnosed in its run supplies the rest of the words, and the traces.
pub(super) static AS_GIVEN: Failure = Failure {
    title: "your design as it is",
    evidence: "Check that the running processes have these settings, then repeat it with two of them.",
    reword: word_as_given,
    traces: &[Trace::LiveOwner, Trace::LostLock, Trace::KeptLock, Trace::InTurn],
    staging: Some(as_given),
    timing: Timing::Inherent,
    ..Failure::new("as-given", "No fault or further mistake is needed.", SAFE_TO_REPEAT)
};

fn word_as_given(context: &Context<'_>, wording: &mut Wording) {
    if context.is_outage() && context.is_scheduled() && keeps_lock_for_interval(context.design) {
        wording.explanation = "Each run keeps the lock for at least as long as the job's interval, so the runs that are due \
                               meanwhile are skipped.";
        wording.evidence =
            "The time between two runs is the least time for which a run keeps the lock, or a little more.";
        wording.fix = "Keep the lock for less than the job's interval (lockAtLeastFor in ShedLock).";
        return;
    }
    if context.is_outage() {
        wording.fix = "Alert on the time since the last finished job.";
    }
    if context.run.is_none() {
        wording.explanation = "Your settings may fail without any fault, although the runs did not show your timing. A review \
                               without --symptom shows whether they do, and why.";
    }
}

/// Returns `true` if the team has given the job's interval, and each run keeps the lock for at least that long.
fn keeps_lock_for_interval(design: &Design) -> bool {
    let given = |name: &str| Some(design.parameters().get(name).filter(|_| design.sets(name))?.span);
    given("lock_at_least").zip(given("tick_every")).is_some_and(|(hold, interval)| hold.low >= interval.high)
}

fn as_given(stage: &Stage) -> Vec<Option<Form>> {
    let (usual, own) = (stage.usual_load(), stage.with_own_schedule());
    if stage.is_outage() {
        return vec![own.plain(usual), own.crowded()];
    }
    // A few runs can miss the lengths that matter in a range: the longest, and one that ends just as the next holder loses
    // the lock.
    let Span { low, high } = usual.work;
    let lengths = [high].into_iter().chain(stage.incident.apart_ns.map(|ns| stage.expiry_ns + ns));
    let rare = lengths.filter(|ns| low < *ns && *ns <= high).map(|ns| stage.load(Span::exactly(ns), 3));
    let forms = [usual, stage.handover_load()].into_iter().chain(rare).map(|load| own.plain(load));
    // They can also miss the phase at which one process meets the other's job.
    forms.chain(stage.design.has_own_phases().then(|| stage.plain(stage.contended_load()))).collect()
}
