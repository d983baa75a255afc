//! The few steps that decide any run, taken from its full narrative.

use std::collections::BTreeSet;

use fencepost_checker::finding::FindingKind;
use fencepost_checker::history::{EndCause, Event, F, Hold};
use fencepost_models::workload::Harm;
use fencepost_scenarios::verdict::Case;

use super::focus::Focus;
use super::narrator::{Action, Line, Narrator};
use super::plot::Plot;
use super::wording::{debits, harm, instant};
use super::{Emphasis, Step, blame, stall};
use crate::cluster::Cluster;

const STEPS_MAX: usize = 10;

/// How much a step adds to the story, from most to least.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Weight {
    Finding,
    Decisive,
    Fault,
    Turn,
    Context,
}

/// Returns the steps of a run's worst finding, or else those around its fault, and a sentence on what they show.
pub(crate) fn outline(case: Case<'_>, cluster: Option<&Cluster>) -> (Vec<Step>, Option<String>) {
    let plot = &Plot::new(case, &case, cluster);
    let narrator = Narrator::of(plot);
    let focus = Focus::of(plot, &narrator, None);
    let holds = subjects(plot, &narrator, &focus);
    let is_subject = |line: &Line| line.hold.is_some_and(|hold| holds.contains(&hold));
    let lines = &narrator.lines;
    let harm = focus.finding.filter(|finding| finding.kind != FindingKind::Overlap);
    let event_of = |line: &Line| {
        let position = plot.entries.partition_point(|entry| entry.index < line.step.index);
        &plot.entries[position.min(plot.entries.len() - 1)].event
    };
    let is_outcome = |line: &Line| {
        let has_no_success = matches!(event_of(line), Event::Info(op) | Event::Fail(op) if matches!(op.f, F::Write | F::Charge));
        has_no_success || line.action.is_some() || line.step.emphasis == Emphasis::Averted
    };
    let last = match harm {
        Some(finding) => lines.iter().rposition(|line| line.step.index <= finding.index),
        None if holds.len() < 2 => None,
        None => lines.iter().rposition(|line| is_subject(line) && is_outcome(line)),
    };
    let first = lines.iter().position(is_subject).unwrap_or(0);

    let mut steps = Vec::new();
    let mut told = BTreeSet::new();
    for (position, line) in lines.iter().enumerate().take(last.map_or(usize::MAX, |last| last + 1)) {
        let event = event_of(line);
        let is_finding = focus.finding.is_some_and(|finding| finding.index == line.step.index);
        let weight = match (line.step.emphasis, event) {
            _ if line.is_takeover => Some(Weight::Turn),
            _ if is_finding => Some(Weight::Finding),
            (Emphasis::Fault, _) => Some(if position < first { Weight::Turn } else { Weight::Fault }),
            (_, Event::Block(block))
                if position > first && plot.begins_delay_at(block.lock, line.step.time_ns) =>
            {
                Some(Weight::Context)
            }
            _ if !is_subject(line) => None,
            _ if is_outcome(line) => Some(Weight::Decisive),
            (_, Event::End(end)) if end.cause != EndCause::Released => Some(Weight::Decisive),
            (Emphasis::Turn, _) if !matches!(event, Event::Invoke(_)) => Some(Weight::Context),
            (_, Event::Ok(op)) if op.f == F::Read && harm.is_some() => Some(Weight::Context),
            (_, Event::Invoke(op) | Event::Ok(op) | Event::Info(op)) if op.f == F::Release => {
                Some(Weight::Context)
            }
            (_, Event::End(_)) => Some(Weight::Context),
            _ => None,
        };
        let Some(weight) = weight else { continue };
        let step = shortened(plot, line, event);
        if step.emphasis == Emphasis::Fault || told.insert((line.hold, step.text.clone())) {
            steps.push((weight, position, step));
        }
    }
    steps.sort_by_key(|(weight, ..)| *weight);
    let omitted = steps.split_off(STEPS_MAX.min(steps.len()));
    steps.sort_by_key(|(_, position, _)| *position);
    let steps = Vec::from_iter(steps.into_iter().map(|(.., step)| step));
    let mut sentences = ending(plot, &focus, &steps);
    if omitted.iter().any(|(.., step)| step.emphasis == Emphasis::Fault) {
        sentences.push("Some faults are left out above.".to_owned());
    }
    (steps, Some(sentences.join(" ")).filter(|text| !text.is_empty()))
}

/// Returns the grants that the story follows: those of the finding, or else those before and after the outage or the fault.
fn subjects(plot: &Plot<'_>, narrator: &Narrator<'_>, focus: &Focus<'_>) -> Vec<Hold> {
    if let Some(finding) = focus.finding {
        return finding.older.into_iter().chain(finding.newer).collect();
    }
    let lines = &narrator.lines;
    let is_acquire = |line: &&Line| matches!(line.action, Some(Action::Acquired { .. }));
    let fault = lines.iter().position(|line| line.step.emphasis == Emphasis::Fault);
    // An outage that is over before the first fault is not what the scenario is about.
    let stall = plot
        .stall
        .as_ref()
        .filter(|stall| fault.is_none_or(|fault| lines[fault].step.time_ns <= stall.outage.to_ns));
    let turn =
        stall.map_or(fault, |stall| lines.iter().rposition(|line| line.step.time_ns <= stall.outage.from_ns));
    let (before, after) = lines.split_at(turn.map_or(0, |turn| turn + 1));
    let blocker = stall.and_then(|stall| Some(stall.blocker?.hold));
    let holder = blocker.or_else(|| before.iter().rfind(is_acquire)?.hold);
    let successors =
        after.iter().filter(is_acquire).filter_map(|line| line.hold).filter(|hold| Some(*hold) != holder);
    holder.into_iter().chain(successors).take(2).collect()
}

/// Rewords a line without its balances and deadlines.
fn shortened(plot: &Plot<'_>, line: &Line, event: &Event) -> Step {
    let mut step = line.step.clone();
    let note = step.note.take().filter(|_| matches!(step.emphasis, Emphasis::Harm | Emphasis::Averted));
    match (line.action, event) {
        (Some(Action::Acquired { token, .. }), _)
            if plot.cast.has_service(None) && plot.cast.header().locks.len() == 1 =>
        {
            let token = token
                .filter(|_| plot.cast.promise().has_bar())
                .map(|token| format!(", with {}", super::wording::token(token)));
            let double = if line.is_overlap { " too (a double holder)" } else { "" };
            step.text = format!("takes the lock{double}{}", token.unwrap_or_default());
        }
        (Some(Action::Booked { worker, debit }), _) => {
            step.actor = plot.cast.worker(worker);
            step.text = match plot.workload.harm {
                Harm::LostDebits => format!("has its write of {} accepted", debits(&[debit])),
                Harm::DoubleDebits => format!("has its charge accepted as {}", debits(&[debit])),
            };
        }
        (None, Event::Ok(op))
            if op.f == F::Read
                && plot.workload.harm == Harm::LostDebits
                && step.emphasis == Emphasis::Plain =>
        {
            step.text = "reads the ledger".to_owned();
        }
        _ => {}
    }
    Step { note, ..step }
}

/// States what the steps leave open.
fn ending(plot: &Plot<'_>, focus: &Focus<'_>, steps: &[Step]) -> Vec<String> {
    match focus.finding.map(|finding| finding.kind) {
        Some(FindingKind::Overlap) => vec!["This run had a double holder, but no wrong debit.".to_owned()],
        Some(FindingKind::DestroyedUpdate) => {
            vec!["An update was overwritten, but no acknowledged debit was missing in the end.".to_owned()]
        }
        Some(_) if steps.iter().any(|step| step.emphasis == Emphasis::Harm) => Vec::new(),
        Some(kind) => vec![format!("The result is {}.", harm(kind))],
        None => {
            let outage = plot.stall.as_ref().map(|stall| {
                let bound = if stall.is_open { "at least " } else { "" };
                let (from, wait) = (instant(stall.outage.from_ns), stall::wait(stall.outage.duration_ns()));
                format!("From {from}, no client could get the lock for {bound}{wait}.")
            });
            let safe = "This run had no double holder and no wrong debit.".to_owned();
            [blame::breaches(plot.case.analysis).unwrap_or(safe)].into_iter().chain(outage).collect()
        }
    }
}
