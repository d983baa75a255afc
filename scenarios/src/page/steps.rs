//! The step-by-step list under a run's timeline: each narrated step, with the state of the lock after it.

use std::collections::BTreeMap;

use fencepost_checker::Chronicle;
use fencepost_checker::history::{Entry, Event, Header, Nemesis, WorkerId};
use fencepost_reports::document::step::Emphasis;
use fencepost_reports::page::picture::seconds;
use fencepost_reports::wording::instant;

use crate::story::Story;

/// One narrative step and the lock state after it.
pub(super) struct Step {
    pub(super) id: String,
    /// Time in microseconds, the unit of the timeline.
    pub(super) at: u64,
    pub(super) time: String,
    pub(super) actor: String,
    pub(super) text: String,
    pub(super) note: String,
    pub(super) class: &'static str,
    /// The owners, believers, highest token and clock offsets. Empty if they are as after the previous step.
    pub(super) state: String,
}

/// Lists the steps of a story. `id` prefixes their element IDs.
pub(super) fn steps(story: &Story, header: &Header, entries: &[Entry], id: &str) -> Vec<Step> {
    let chronicle = Chronicle::of(header, entries);
    let plain = |text: &str| text.replace('\u{a0}', " ");
    let mut steps = Vec::new();
    let mut previous_state = String::new();
    for (step, number) in story.steps().iter().zip(1..) {
        let state = state(header, entries, &chronicle, step.index);
        steps.push(Step {
            id: format!("{id}-{number}"),
            at: step.time_ns / 1_000,
            time: plain(&instant(step.time_ns)),
            actor: step.actor.clone(),
            text: plain(&step.text),
            note: plain(step.note.as_deref().unwrap_or_default()),
            class: class(step.emphasis),
            state: if state == previous_state { String::new() } else { state.clone() },
        });
        previous_state = state;
    }
    steps
}

/// Returns the CSS class of a step.
pub(super) fn class(emphasis: Emphasis) -> &'static str {
    match emphasis {
        Emphasis::Plain => "plain",
        Emphasis::Summary => "between",
        Emphasis::Fault => "fault",
        Emphasis::TurningPoint => "turn",
        Emphasis::Anomaly => "harm",
        Emphasis::Prevented => "averted",
    }
}

/// Describes the owners, believers, highest token seen and clock offsets after entry `index`.
fn state(header: &Header, entries: &[Entry], chronicle: &Chronicle, index: u64) -> String {
    let (mut highest_token, mut clocks) = (None, BTreeMap::new());
    for entry in entries.iter().take_while(|entry| entry.index <= index) {
        match &entry.event {
            Event::Apply(apply) => highest_token = apply.bar_after.or(highest_token),
            Event::Nemesis(Nemesis::ClockStep { node, by_ns }) => *clocks.entry(*node).or_insert(0) += by_ns,
            _ => {}
        }
    }
    let name_of = |worker: WorkerId| header.workers[worker.0 as usize].name.clone();
    let is_current = |from: u64, to: Option<u64>| from <= index && to.is_none_or(|to| index < to);
    let (mut owners, mut believers) = (Vec::new(), Vec::new());
    for grant in &chronicle.grants {
        if grant.owned.iter().any(|tenure| is_current(tenure.from.index, tenure.to.map(|(at, _)| at.index))) {
            owners.extend(grant.worker.map(name_of));
        }
        let beliefs = grant
            .believed
            .iter()
            .filter(|belief| is_current(belief.from.index, belief.to.map(|(at, _)| at.index)));
        believers.extend(beliefs.map(|belief| name_of(belief.worker)));
    }
    let named = |names: Vec<String>| if names.is_empty() { "none".to_owned() } else { names.join(" and ") };
    let highest_token = highest_token
        .map_or(String::new(), |highest_token| format!(" · highest token seen: {highest_token}"));
    let clocks = clocks.into_iter().filter(|(_, by_ns)| *by_ns != 0).map(|(node, by_ns)| {
        let direction = if by_ns < 0 { "slow" } else { "fast" };
        format!(
            " · clock of {}: {} {direction}",
            header.nodes[node.0 as usize],
            seconds(by_ns.unsigned_abs())
        )
    });
    let clocks: String = clocks.collect();
    // A history from real servers lacks the service's view.
    let has_owners = entries.iter().any(|entry| matches!(entry.event, Event::Grant(_)));
    let owner = if has_owners { format!("owner: {} · ", named(owners)) } else { String::new() };
    format!("{owner}believed held by: {}{highest_token}{clocks}", named(believers))
}
