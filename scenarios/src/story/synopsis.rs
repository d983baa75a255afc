//! Compares two runs of one seed in a few steps: without a fence, two holders lose a debit, and with one they do not.
//!
//! The steps that the runs share are shown once, followed by the two endings. A run that needs more explanation
//! than that gets no synopsis.

use fencepost_checker::Finding;
use fencepost_checker::finding::FindingKind;
use fencepost_checker::history::{
    Apply, Debit, EndCause, Entry, Event, F, Hold, Nemesis, Refuse, RefuseReason, Value,
};
use fencepost_reports::document::step::{Emphasis, Step};
use fencepost_reports::wording::{debits, span, token};

use super::narrator::Narrator;
use super::plot::Plot;
use super::sentences::fault::pause_cause;
use crate::verdict::Case;

/// One seed without a fence and with one.
pub(crate) struct Synopsis {
    /// The steps from the first holder's grant to the write that loses a debit.
    pub(crate) unfenced: Vec<Step>,
    /// The rejection of a write, at which the runs part, and its retry.
    pub(crate) fenced: Vec<Step>,
}

impl Synopsis {
    /// Returns `None` unless a few steps tell the whole truth: one debit is lost between two holders, both runs are
    /// alike until the fence acts, and the fenced one loses nothing.
    pub(crate) fn of(unfenced: Case<'_>, fenced: Case<'_>) -> Option<Synopsis> {
        let is_saved = fenced.analysis.findings.iter().all(|finding| finding.kind == FindingKind::Overlap);
        if !is_saved || unfenced.analysis.counts.lost_debits != 1 {
            return None;
        }
        let &Finding { older, newer, debit: lost, index, .. } =
            unfenced.analysis.findings.iter().find(|finding| finding.kind == FindingKind::LostDebit)?;
        let holds = [older?, newer?];
        let [unfenced, fenced] = [unfenced, fenced].map(|case| Plot::new(case, &case, None));
        let (overwrite, apply, _) = writes(&unfenced).find(|(entry, ..)| entry.index == index)?;
        let (rejection, refuse) = fenced.entries.iter().find_map(|entry| match &entry.event {
            Event::Refuse(refuse) if refuse.f == F::Write && holds.contains(&refuse.hold?) => {
                Some((entry, refuse))
            }
            _ => None,
        })?;
        // The unfenced run accepted the same write, and so shows which job the rejected client has to redo.
        let (.., rejected) = writes(&unfenced).find(|(_, apply, _)| apply.hold == refuse.hold)?;
        let (retry, ..) = writes(&fenced)
            .find(|(_, apply, debit)| apply.worker == refuse.worker && debit.invoice == rejected.invoice)?;

        let mut steps = steps_before(&unfenced, holds, overwrite)?;
        // These sentences are printed once, so they must be true of both runs.
        // The times differ, since a fence is not free.
        let events =
            |steps: &[Step]| Vec::from_iter(steps.iter().map(|step| [step.actor.clone(), step.text.clone()]));
        if !events(&steps).starts_with(&events(&steps_before(&fenced, holds, rejection)?)) {
            return None;
        }
        let harm = format!("writes back its outdated copy: {} is LOST", debits(&[lost?]));
        steps.push(step(overwrite, &unfenced.cast.worker(apply.worker), harm, Emphasis::Anomaly));
        let writer = fenced.cast.worker(refuse.worker);
        let rejects = format!("REJECTS {writer}'s write: {}", reason(refuse)?);
        let succeeds = "redoes its job, side effects and all; no debit is lost".to_owned();
        let fenced_steps = vec![
            step(rejection, &fenced.cast.resource(Some(refuse.resource)), rejects, Emphasis::Prevented),
            step(retry, &writer, succeeds, Emphasis::Plain),
        ];
        Some(Synopsis { unfenced: steps, fenced: fenced_steps })
    }
}

fn step(entry: &Entry, actor: &str, text: String, emphasis: Emphasis) -> Step {
    Step { time_ns: entry.time_ns, index: entry.index, actor: actor.to_owned(), text, note: None, emphasis }
}

/// Returns the accepted writes, each with the debit that it adds.
fn writes<'a>(plot: &Plot<'a>) -> impl Iterator<Item = (&'a Entry, &'a Apply, Debit)> + use<'a> {
    plot.entries.iter().filter_map(|entry| match &entry.event {
        Event::Apply(apply @ Apply { value: Some(Value::Write(write)), .. }) => {
            Some((entry, apply, write.debit))
        }
        _ => None,
    })
}

/// Words the reason for a rejection. Returns `None` unless it is a stale token or a changed version.
fn reason(refuse: &Refuse) -> Option<String> {
    match refuse.reason {
        RefuseReason::StaleToken => {
            Some(format!("{} is older than {}", token(refuse.token?), token(refuse.bar?)))
        }
        RefuseReason::VersionMismatch => Some("the version has changed".to_owned()),
        _ => None,
    }
}

/// Returns the steps of two grants before `end`. Returns `None` if the lock is not a lease, a third grant writes
/// meanwhile, or the two do not overlap.
fn steps_before(plot: &Plot<'_>, [older, newer]: [Hold; 2], end: &Entry) -> Option<Vec<Step>> {
    if !plot.cast.has_service(None) || !plot.cast.is_lease(None) {
        return None;
    }
    let start = plot.chronicle.grant(older)?.began().index;
    let first = plot.cast.worker(plot.worker_of(older)?);
    let entry_at = |index| &plot.entries[plot.entries.partition_point(|entry| entry.index < index)];
    // The server's grant dates this step, since a fault can come before the client hears of it.
    let takes =
        format!("takes the lock for {} (a lease), then reads the ledger", span(plot.cast.lock(None)?.ttl_ns));
    let mut steps = vec![step(entry_at(start), &first, takes, Emphasis::Plain)];
    let lines = Narrator::of(plot).lines;
    for line in lines.into_iter().filter(|line| (start..end.index).contains(&line.step.index)) {
        let entry = entry_at(line.step.index);
        let (mut actor, mut emphasis) = (line.step.actor, Emphasis::Plain);
        let text = match &entry.event {
            Event::Ok(op) if op.f == F::Read && op.hold == Some(newer) => {
                if !plot.case.analysis.pairs.contains(&(older, newer)) {
                    return None;
                }
                "takes the lock too (a double holder), then reads".to_owned()
            }
            Event::Apply(apply) => {
                if ![older, newer].contains(&apply.hold?) {
                    return None;
                }
                actor = plot.cast.worker(apply.worker);
                format!("writes the ledger with {} added", debits(&[plot.debit(apply.op)?]))
            }
            Event::End(ended) if ended.hold == older => match ended.cause {
                EndCause::Expired => format!("lets {first}'s lock expire"),
                EndCause::Clock => format!("expires {first}'s lock early, which {first} cannot know"),
                _ => line.step.text,
            },
            Event::Nemesis(fault) => {
                emphasis = Emphasis::Fault;
                match fault {
                    Nemesis::Stop { kind, .. } => format!("IS PAUSED {}", pause_cause(*kind)),
                    Nemesis::Resume { .. } if actor == first => {
                        "RESUMES, and still believes that it holds the lock".to_owned()
                    }
                    Nemesis::PowerOff { .. } => "LOSES POWER".to_owned(),
                    _ => line.step.text,
                }
            }
            _ => continue,
        };
        steps.push(step(entry, &actor, text, emphasis));
    }
    Some(steps)
}
