//! Collapses a client's repeated actions into one line.

use super::Step;
use super::narrator::{Line, Repeat};
use super::wording::instant;

/// The minimum number of similar lines to collapse.
const FOLDED_MIN: usize = 3;

/// A line selected for display.
pub(super) enum Shown<'a> {
    Line(&'a Line),
    Summary(Step),
}

/// Collapses repetitions that no other event interrupts.
pub(super) fn folded(shown: Vec<Shown<'_>>) -> Vec<Step> {
    let mut steps = Vec::new();
    let mut repeats: Vec<&Line> = Vec::new();
    for item in shown {
        match item {
            Shown::Line(line) if line.repeat.is_some() && line.step.note.is_none() => repeats.push(line),
            Shown::Line(line) => {
                steps.extend(fold(&repeats));
                repeats.clear();
                steps.push(line.step.clone());
            }
            Shown::Summary(step) => {
                steps.extend(fold(&repeats));
                repeats.clear();
                steps.push(step);
            }
        }
    }
    steps.extend(fold(&repeats));
    steps
}

/// Folds consecutive repeatable lines, which may interleave several clients.
fn fold(repeats: &[&Line]) -> Vec<Step> {
    let mut kinds: Vec<Vec<&Line>> = Vec::new();
    for line in repeats {
        match kinds.iter_mut().find(|kind| are_alike(kind[0], line)) {
            Some(kind) => kind.push(line),
            None => kinds.push(vec![line]),
        }
    }
    let one = |line: &&Line| line.step.clone();
    let lines = |kind: &Vec<&Line>| match (kind.first(), kind.last()) {
        (Some(first), Some(last)) if kind.len() >= FOLDED_MIN => vec![collapse(first, last, kind.len())],
        _ => kind.iter().map(one).collect(),
    };
    let mut steps: Vec<Step> = kinds.iter().flat_map(lines).collect();
    steps.sort_by_key(|step| (step.time_ns, step.index));
    steps
}

fn are_alike(one: &Line, other: &Line) -> bool {
    let before = |line: &Line| line.repeat.as_ref().map(|repeat| repeat.before.clone());
    one.hold == other.hold && one.step.actor == other.step.actor && before(one) == before(other)
}

fn collapse(first: &Line, last: &Line, times: usize) -> Step {
    let Some(Repeat { before, after }) = &last.repeat else { return first.step.clone() };
    let until = instant(last.step.time_ns);
    Step { text: format!("{before} {times}\u{a0}times until {until}{after}"), ..first.step.clone() }
}
