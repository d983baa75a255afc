//! Turns the record of a run into the few steps that a reader needs.

use std::collections::BTreeSet;
use std::time::Duration;

use fencepost_scenarios::internal::job::{Event, EventKind};
use fencepost_scenarios::quantity::written_duration;

use super::cycle::description::Highlights;
use crate::job::comparison::profile::Profile;
use crate::job::record::exchange::Exchange;
use crate::job::record::{A, Ending, Fault, Record, TimedFault, Timestamp};

/// The steps that are kept on each side of a fault, a lock or an exit, if a timeline is long.
const CONTEXT: usize = 3;
const STEPS_MAX: usize = 28;
/// The requests that are shown of a lone instance.
const TRACE_MAX: usize = 100;

fn event(instance: usize, action: String, result: String, kind: EventKind) -> Event {
    Event { time: Duration::ZERO, instance, action, result, kind, cycle_step: None }
}

fn request(exchange: &Exchange, profile: &Profile) -> Event {
    let kind = match exchange {
        it if profile.acquires.has_succeeded(it) => EventKind::Acquire,
        it if profile.has_written(it) => EventKind::Write,
        it if profile.releases.has_succeeded(it) => EventKind::Release,
        _ => EventKind::Request,
    };
    let lost = if exchange.loses_response { " (this response is lost)" } else { "" };
    event(exchange.instance, exchange.shown.clone(), format!("{}{lost}", exchange.response), kind)
}

/// Returns the first requests of an instance that runs alone.
pub(crate) fn solo_timeline(exchanges: &[Exchange], profile: &Profile) -> Vec<Event> {
    let first = exchanges.iter().take(TRACE_MAX).filter_map(|it| Some((it.granted?, request(it, profile))));
    let mut events = timed(first.collect());
    events.extend(
        events
            .last()
            .filter(|_| exchanges.len() > TRACE_MAX)
            .map(|it| omission(it, exchanges.len() - TRACE_MAX)),
    );
    events
}

fn omission(at: &Event, count: usize) -> Event {
    Event {
        action: format!("({count} more steps)"),
        result: String::new(),
        kind: EventKind::Omission,
        cycle_step: None,
        ..at.clone()
    }
}

pub(crate) fn timeline_of(record: &Record, profile: &Profile, highlights: &Highlights) -> Vec<Event> {
    let mut events = Vec::new();
    for (index, exchange) in record.exchanges.iter().enumerate() {
        let Some(granted) = exchange.granted else { continue };
        let step =
            Event { cycle_step: highlights.get(&index).copied().flatten(), ..request(exchange, profile) };
        // A request that has waited for the other instance takes effect at its end.
        let next = record.exchanges.get(index + 1).filter(|it| it.instance != exchange.instance);
        let has_waited = next.is_some_and(|next| exchange.ended.is_none() || next.granted < exchange.ended);
        if has_waited {
            events.push((
                granted,
                Event { result: "waits".to_owned(), kind: EventKind::Request, ..step.clone() },
                Some(&exchange.masked_text),
            ));
        }
        events.extend(
            if has_waited { exchange.ended } else { Some(granted) }
                .map(|time| (time, step, Some(&exchange.masked_text))),
        );
    }
    for TimedFault { time, fault } in &record.faults {
        let (action, kind) = match fault {
            Fault::Pause(request) => (format!("pauses before {request}"), EventKind::Fault),
            Fault::Expiry(Some(length)) => (
                format!(
                    "stays paused until its lease of {} expires",
                    written_duration(length.as_nanos() as i64)
                ),
                EventKind::Loss,
            ),
            Fault::Expiry(None) => ("stays paused until its claim is stale".to_owned(), EventKind::Loss),
            Fault::SessionEnd => ("loses the session that holds its lock".to_owned(), EventKind::Loss),
            Fault::Recovery => ("(time passes, and the job runs twice more)".to_owned(), EventKind::Omission),
            Fault::NextRun(program) => {
                let name = if record.instances[A].program == *program { "A" } else { "B" };
                (format!("({name} runs once more, as it does after the serial run)"), EventKind::Omission)
            }
            Fault::Resume => ("resumes".to_owned(), EventKind::Fault),
        };
        events.push((*time, event(A, action, String::new(), kind), None));
    }
    for (instance, (ending, time)) in
        record.instances.iter().enumerate().filter_map(|(index, it)| Some((index, it.ending.as_ref()?)))
    {
        let action = if *ending == Ending::Killed && instance != A {
            "is still waiting".to_owned()
        } else {
            ending.describe()
        };
        let action = record.instances[instance]
            .refusal
            .as_ref()
            .map_or(action, |text| format!("responds with {text}"));
        events.push((*time, event(instance, action, String::new(), EventKind::Exit), None));
    }
    events.sort_by_key(|it| it.0);
    let events = folded(events);
    let times = Vec::from_iter(
        highlights
            .keys()
            .flat_map(|index| [record.exchanges[*index].granted, record.exchanges[*index].ended]),
    );
    let essential = events
        .iter()
        .enumerate()
        .filter(|(_, (time, _))| times.contains(&Some(*time)))
        .map(|(index, _)| index)
        .collect();
    shortened(timed(events), essential)
}

fn timed(events: Vec<(Timestamp, Event)>) -> Vec<Event> {
    let start = events.first().map(|it| it.0);
    events
        .into_iter()
        .map(|(time, event)| Event { time: start.map(|it| time - it).unwrap_or_default(), ..event })
        .collect()
}

/// Shows the attempts of an instance that polls only once.
fn folded(events: Vec<(Timestamp, Event, Option<&String>)>) -> Vec<(Timestamp, Event)> {
    let polls = events.chunk_by(|(_, first, attempt), (_, second, next)| {
        attempt == next
            && first.instance == second.instance
            && [first, second].iter().all(|it| it.kind == EventKind::Request && it.cycle_step.is_none())
    });
    let counted = polls.map(|poll| {
        let (time, mut event, _) = poll[0].clone();
        if poll.len() > 1 {
            event.result += &format!(" ({} times)", poll.len());
        }
        (time, event)
    });
    counted.collect()
}

/// Leaves out steps of a long timeline, but none with an index that is `essential`.
fn shortened(events: Vec<Event>, mut essential: BTreeSet<usize>) -> Vec<Event> {
    if events.len() <= STEPS_MAX {
        return events;
    }
    let is_landmark = |index: &usize| {
        let is_turn = events.get(index + 1).is_none_or(|next| next.instance != events[*index].instance);
        *index == 0
            || is_turn
            || matches!(events[*index].kind, EventKind::Fault | EventKind::Loss | EventKind::Exit)
    };
    let around = |index: usize| index.saturating_sub(CONTEXT)..events.len().min(index + CONTEXT + 1);
    let near = BTreeSet::from_iter((0..events.len()).filter(is_landmark).flat_map(around));
    // In lockstep, every step is a turn.
    let kept = near
        .iter()
        .enumerate()
        .filter(|(rank, _)| *rank < STEPS_MAX || rank + CONTEXT >= near.len())
        .map(|it| *it.1);
    let (mut timeline, mut next) = (Vec::new(), 0);
    essential.extend(kept);
    for index in essential {
        if index > next + 1 {
            timeline.push(omission(&events[next], index - next));
            next = index;
        }
        timeline.extend(events[next..=index].iter().cloned());
        next = index + 1;
    }
    timeline
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_timeline_keeps_its_essential_steps() {
        let steps = (0..99).map(|index| event(A, index.to_string(), String::new(), EventKind::Request));
        let timeline = shortened(steps.collect(), [50].into());
        assert!(timeline.len() < STEPS_MAX && timeline.iter().any(|step| step.action == "50"));
    }

    #[test]
    fn requests_that_only_look_alike_are_not_folded() {
        let attempts = ["EVAL a", "EVAL a", "EVAL b"].map(str::to_owned);
        let step = event(A, "script [GET lock]".to_owned(), "0".to_owned(), EventKind::Request);
        let timeline = folded(attempts.iter().map(|it| (Timestamp::ZERO, step.clone(), Some(it))).collect());
        assert_eq!(Vec::from_iter(timeline.iter().map(|it| &it.1.result)), ["0 (2 times)", "0"]);
    }
}
