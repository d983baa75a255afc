//! The event list of a run.

use fencepost_checker::history::{Entry, Event, Header, Nemesis};

use super::picture::seconds;
use crate::story::wording::instant;
use crate::story::{Emphasis, Story};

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
    pub(super) state: String,
}

/// Lists the steps of a story. `id` prefixes their element IDs.
pub(super) fn steps(story: &Story, header: &Header, entries: &[Entry], id: &str) -> Vec<Step> {
    let plain = |text: &str| text.replace('\u{a0}', " ");
    let steps = story.steps().iter().zip(1..).map(|(step, number)| Step {
        id: format!("{id}-{number}"),
        at: step.time_ns / 1_000,
        time: plain(&instant(step.time_ns)),
        actor: step.actor.clone(),
        text: plain(&step.text),
        note: plain(step.note.as_deref().unwrap_or_default()),
        class: match step.emphasis {
            Emphasis::Plain => "plain",
            Emphasis::Summary => "between",
            Emphasis::Fault => "fault",
            Emphasis::Turn => "turn",
            Emphasis::Harm => "harm",
            Emphasis::Averted => "averted",
        },
        state: state(header, entries, step.index),
    });
    // Show the state only when it changes.
    let mut last = String::new();
    let steps = steps.map(|step| {
        let has_changed = step.state != last;
        last.clone_from(&step.state);
        Step { state: if has_changed { step.state } else { String::new() }, ..step }
    });
    steps.collect()
}

/// Describes the owners, believers, highest token seen and clock offsets after entry `index`.
fn state(header: &Header, entries: &[Entry], index: u64) -> String {
    let (mut owners, mut believers, mut highest_token) = (Vec::new(), Vec::new(), None);
    let mut clocks = std::collections::BTreeMap::new();
    let who = |worker: fencepost_checker::history::WorkerId| header.workers[worker.0 as usize].name.clone();
    let mut requesters = std::collections::BTreeMap::new();
    for entry in entries.iter().take_while(|entry| entry.index <= index) {
        match &entry.event {
            Event::Invoke(op) => {
                if let Some(hold) = op.hold {
                    requesters.entry(hold).or_insert(op.worker);
                }
            }
            Event::Grant(tenure) | Event::Revive(tenure) => owners.push(tenure.hold),
            Event::End(end) => owners.retain(|hold| *hold != end.hold),
            Event::Apply(apply) => highest_token = apply.bar_after.or(highest_token),
            Event::Nemesis(Nemesis::ClockStep { node, by_ns }) => *clocks.entry(*node).or_insert(0) += by_ns,
            _ => {}
        }
    }
    let until = entries.iter().position(|entry| entry.index > index).unwrap_or(entries.len());
    let chronicle = fencepost_checker::Chronicle::of(header, &entries[..until]);
    for grant in &chronicle.grants {
        believers.extend(grant.believed.iter().filter(|it| it.to.is_none()).map(|it| who(it.worker)));
    }
    let named = |names: Vec<String>| if names.is_empty() { "none".to_owned() } else { names.join(" and ") };
    let owners = owners.iter().filter_map(|hold| requesters.get(hold)).map(|worker| who(*worker)).collect();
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
