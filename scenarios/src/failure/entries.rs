//! The entries of the catalogue, grouped by what goes wrong.

pub(super) mod calls;
pub(super) mod expiry;
pub(super) mod held;
pub(super) mod ownership;
pub(super) mod schedule;
pub(super) mod server;
pub(super) mod unobtained;
pub(super) mod writes;

use super::Failure;
use super::trace::Trace;
use crate::experiment::stage::{Form, Stage};
use crate::syntax::quantity::Span;
use crate::verdict::incident::Timing;

/// The fix for a cause that no lock can prevent.
const SAFE_TO_REPEAT: &str =
    "Make the job safe to run twice, or have the storage reject a late write (docs/storage.md).";

/// The design itself. The failure that is diagnosed in its run supplies the rest of the words, and the traces.
pub(super) static AS_GIVEN: Failure = Failure {
    title: "your design as it is",
    evidence: "Check that the running processes have these settings, then repeat it with two of them.",
    reword: |context, wording| {
        if context.is_outage() {
            wording.fix = "Alert on the time since the last finished job.";
        }
    },
    traces: &[Trace::LiveOwner, Trace::LostLock, Trace::KeptLock, Trace::InTurn],
    staging: Some(as_given),
    timing: Timing::Inherent,
    is_suggested_by: |_| true,
    ..Failure::new("as-given", "No fault or further mistake is needed.", SAFE_TO_REPEAT)
};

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
    forms.chain(stage.has_own_phases().then(|| stage.plain(stage.contended_load()))).collect()
}
