//! Shortens a story by collapsing its repetitions, in two passes.
//!
//! [`folded`] counts a repeated action in one line, as in `renews its lease 5 times until 20.000 s`.
//! [`without_cycles`] keeps only the first round of a sequence of steps that repeats.

use fencepost_reports::document::step::{Emphasis, Step};
use fencepost_reports::wording::instant;

use super::narrator::{Line, Repeat};
use crate::screen::grouping::group;

/// The minimum number of similar lines to collapse.
const FOLDED_MIN: usize = 3;

/// The maximum number of steps in a cycle.
const PERIOD_MAX: usize = 16;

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
        let step = match item {
            Shown::Line(line) if line.repeat.is_some() && line.step.note.is_none() => {
                repeats.push(line);
                continue;
            }
            Shown::Line(line) => line.step.clone(),
            Shown::Summary(step) => step,
        };
        steps.extend(fold(&std::mem::take(&mut repeats)));
        steps.push(step);
    }
    steps.extend(fold(&repeats));
    steps
}

/// Folds consecutive repeatable lines, which may interleave several clients.
fn fold(repeats: &[&Line]) -> Vec<Step> {
    let similar_lines = group(repeats.iter().map(|&line| {
        let action = line.repeat.as_ref().map(|repeat| &repeat.before);
        ((line.hold, &line.step.actor, action), line)
    }));
    let mut steps = Vec::new();
    for (_, lines) in similar_lines {
        match lines[..] {
            [first, .., last] if lines.len() >= FOLDED_MIN => steps.push(collapse(first, last, lines.len())),
            _ => steps.extend(lines.iter().map(|line| line.step.clone())),
        }
    }
    steps.sort_by_key(|step| (step.time_ns, step.index));
    steps
}

/// Returns one step, at the time of `first`, that counts the repetitions up to `last`.
fn collapse(first: &Line, last: &Line, times: usize) -> Step {
    let Some(Repeat { before, after }) = &last.repeat else { return first.step.clone() };
    let until = instant(last.step.time_ns);
    Step { text: format!("{before} {times}\u{a0}times until {until}{after}"), ..first.step.clone() }
}

/// Shows only the first round of steps that repeat with nothing but their numbers changed. Data anomalies and
/// the entry with the index `finding` always stay.
pub(super) fn without_cycles(steps: &[Step], finding: Option<u64>) -> Vec<Step> {
    let stays = |step: &Step| step.emphasis == Emphasis::Anomaly || Some(step.index) == finding;
    let shapes: Vec<Option<String>> = steps.iter().map(|step| (!stays(step)).then(|| shape(step))).collect();
    let (mut shown, mut start) = (Vec::new(), 0);
    while start < steps.len() {
        let (period, rounds) = longest_cycle(&shapes[start..]).unwrap_or((1, 1));
        let (first_round, omitted) = steps[start..start + period * rounds].split_at(period);
        shown.extend_from_slice(first_round);
        if let [first, .., last] = omitted {
            let what =
                if period == 1 { "step repeats".to_owned() } else { format!("{period}\u{a0}steps repeat") };
            let text =
                format!("… until {}: the last {what} {}\u{a0}more times", instant(last.time_ns), rounds - 1);
            shown.push(Step {
                actor: String::new(),
                text,
                note: None,
                emphasis: Emphasis::Summary,
                ..*first
            });
        }
        start += period * rounds;
    }
    shown
}

/// Returns the period and number of rounds of the cycle at the start of `shapes` that saves the most steps. A shape
/// of `None` is a step that must stay, so no cycle includes it.
fn longest_cycle(shapes: &[Option<String>]) -> Option<(usize, usize)> {
    let rounds = |period| {
        let is_like_first = |round: &&[Option<String>]| shapes.starts_with(round) && !round.contains(&None);
        (period, shapes.chunks_exact(period).take_while(is_like_first).count())
    };
    (1..=PERIOD_MAX)
        .map(rounds)
        .filter(|&(_, rounds)| rounds >= FOLDED_MIN)
        .max_by_key(|&(period, rounds)| period * (rounds - 1))
}

/// Returns the words of a step without its numbers. Names such as `client-1` are kept.
fn shape(step: &Step) -> String {
    let words =
        [&step.actor, &step.text].into_iter().chain(&step.note).flat_map(|text| text.split_whitespace());
    words.filter(|word| !word.starts_with(|first: char| first.is_ascii_digit())).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn shown(texts: &[&str], finding: Option<u64>) -> Vec<String> {
        let step = |(index, text): (u64, &&str)| Step {
            time_ns: index * 1_000_000_000,
            index,
            actor: String::new(),
            text: (*text).to_owned(),
            note: None,
            emphasis: Emphasis::Plain,
        };
        let steps: Vec<Step> = (0..).zip(texts).map(step).collect();
        without_cycles(&steps, finding).iter().map(|step| step.text.replace('\u{a0}', " ")).collect()
    }

    #[test]
    fn a_cycle_is_shown_once_unless_it_contains_the_finding() {
        let texts = ["start", "token 1", "fails", "token 2", "fails", "token 3", "fails", "end"];
        let summary = "… until 6.000 s: the last 2 steps repeat 2 more times";
        assert_eq!(shown(&texts, None), ["start", "token 1", "fails", summary, "end"]);
        assert_eq!(shown(&texts, Some(3)), texts);
    }

    #[test]
    fn steps_about_different_nodes_are_not_a_cycle() {
        let texts = ["kills redis-1", "kills redis-2", "kills redis-3"];
        assert_eq!(shown(&texts, None), texts);
    }
}
