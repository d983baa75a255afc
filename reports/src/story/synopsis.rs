//! The few steps by which two holders lose one debit, and those by which a fence saves it.

use fencepost_checker::Finding;
use fencepost_checker::finding::FindingKind;
use fencepost_checker::history::{
    Apply, Debit, EndCause, Entry, Event, F, Hold, Nemesis, Refuse, RefuseReason, Value,
};
use fencepost_scenarios::verdict::Case;

use super::narrator::Narrator;
use super::plot::Plot;
use super::sentences::fault::cause;
use super::wording::{debits, span, token};
use super::{Emphasis, Step};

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
        let is_saved = fenced.analysis.findings.iter().all(|it| it.kind == FindingKind::Overlap);
        let loss = unfenced.analysis.findings.iter().find(|it| it.kind == FindingKind::LostDebit);
        let &Finding { older, newer, debit: lost, index, .. } =
            loss.filter(|_| is_saved && unfenced.analysis.counts.lost_debits == 1)?;
        let holds = [older?, newer?];
        let [before, after] = [unfenced, fenced].map(|case| Plot::new(case, &case, None));
        let (overwrite, apply, _) = writes(&before).find(|it| it.0.index == index)?;
        let (rejection, refuse) = after.entries.iter().find_map(|entry| match &entry.event {
            Event::Refuse(it) if it.f == F::Write && holds.contains(&it.hold?) => Some((entry, it)),
            _ => None,
        })?;
        let (.., rejected) = writes(&before).find(|it| it.1.hold == refuse.hold)?;
        let (retry, ..) =
            writes(&after).find(|it| it.1.worker == refuse.worker && it.2.invoice == rejected.invoice)?;

        let mut steps = steps_before(&before, holds, overwrite)?;
        // These sentences are printed once, so they must be true of both runs. The times differ, since a fence is not free.
        let events =
            |steps: &[Step]| Vec::from_iter(steps.iter().map(|it| [it.actor.clone(), it.text.clone()]));
        if !events(&steps).starts_with(&events(&steps_before(&after, holds, rejection)?)) {
            return None;
        }
        let harm = format!("writes back its outdated copy: {} is LOST", debits(&[lost?]));
        steps.push(step(overwrite, &before.cast.worker(apply.worker), harm, Emphasis::Harm));
        let writer = after.cast.worker(refuse.worker);
        let rejects = format!("REJECTS {writer}'s write: {}", reason(refuse)?);
        let succeeds = "redoes its job, side effects and all; no debit is lost".to_owned();
        let fenced = vec![
            step(rejection, &after.cast.resource(Some(refuse.resource)), rejects, Emphasis::Averted),
            step(retry, &writer, succeeds, Emphasis::Plain),
        ];
        Some(Synopsis { unfenced: steps, fenced })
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

fn reason(refuse: &Refuse) -> Option<String> {
    match refuse.reason {
        RefuseReason::StaleToken => {
            Some(format!("{} is older than {}", token(refuse.token?), token(refuse.bar?)))
        }
        RefuseReason::VersionMismatch => Some("the version has changed".to_owned()),
        _ => None,
    }
}

/// Returns the steps of two grants before `end`, or `None` if a third one writes meanwhile or they do not overlap.
fn steps_before(plot: &Plot<'_>, [older, newer]: [Hold; 2], end: &Entry) -> Option<Vec<Step>> {
    (plot.cast.has_service(None) && plot.cast.is_lease(None)).then_some(())?;
    let start = plot.chronicle.grant(older)?.began().index;
    let first = plot.cast.worker(plot.worker_of(older)?);
    let entry_at = |index| &plot.entries[plot.entries.partition_point(|it| it.index < index)];
    // The server's grant dates this step, since a fault can come before the client hears of it.
    let takes =
        format!("takes the lock for {} (a lease), then reads the ledger", span(plot.cast.lock(None)?.ttl_ns));
    let mut steps = vec![step(entry_at(start), &first, takes, Emphasis::Plain)];
    for line in Narrator::of(plot).lines.into_iter().filter(|it| (start..end.index).contains(&it.step.index))
    {
        let entry = entry_at(line.step.index);
        let (mut actor, mut emphasis) = (line.step.actor, Emphasis::Plain);
        let text = match &entry.event {
            Event::Ok(op) if op.f == F::Read && op.hold == Some(newer) => {
                plot.case.analysis.pairs.contains(&(older, newer)).then_some(())?;
                "takes the lock too (a double holder), then reads".to_owned()
            }
            Event::Apply(apply) => {
                [older, newer].contains(&apply.hold?).then_some(())?;
                actor = plot.cast.worker(apply.worker);
                format!("writes the ledger with {} added", debits(&[plot.debit(apply.op)?]))
            }
            Event::End(it) if it.hold == older => match it.cause {
                EndCause::Expired => format!("lets {first}'s lock expire"),
                EndCause::Clock => format!("expires {first}'s lock early, which {first} cannot know"),
                _ => line.step.text,
            },
            Event::Nemesis(fault) => {
                emphasis = Emphasis::Fault;
                match fault {
                    Nemesis::Stop { kind, .. } => format!("IS PAUSED {}", cause(*kind)),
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
