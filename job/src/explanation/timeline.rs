//! Turns the record of a run into the timeline of a report.
//!
//! A run can have thousands of requests, and a reader needs a few. The requests, faults and exits are merged
//! in the order of time. Repeated polling becomes one step that ends in "(12 times)". If the timeline is
//! still long, stretches of it become "(40 more steps)", but never a request that the explanation has
//! highlighted.

use std::collections::BTreeSet;
use std::time::Duration;

use fencepost_input::quantity::written_duration;
use fencepost_servers::wire::Answer;

use super::Evidence;
use super::cycle::Basis;
use super::cycle::description::Highlights;
use crate::comparison::profile::Profile;
use crate::record::exchange::{Exchange, commits, transaction_before, transaction_start};
use crate::record::{A, Ending, Fault, Record, TimedFault, Timestamp};
use crate::result::{Event, EventKind};

/// The steps that a long timeline keeps on each side of its start, a fault, an exit or a change of instance.
const CONTEXT: usize = 3;
/// The length up to which a timeline is shown in full, and about that to which a longer one is cut.
const STEPS_MAX: usize = 28;
/// The most requests that are shown of a lone instance.
const TRACE_MAX: usize = 100;

/// An event whose time is not yet relative to the start of its timeline.
#[derive(Clone)]
struct Step<'r> {
    time: Timestamp,
    event: Event,
    /// The masked text of its request, by which polling is recognised. It is `None` for a fault or an exit.
    masked_text: Option<&'r String>,
}

fn event(instance: usize, action: String, result: String, kind: EventKind) -> Event {
    Event {
        time: Duration::ZERO,
        instance,
        action,
        result,
        kind,
        cycle_step: None,
        is_key: false,
        is_responsible: false,
        stale_values: Vec::new(),
        location: None,
    }
}

/// Returns the event for a request. One that both takes a lock and writes counts as an acquire.
fn request(exchange: &Exchange, profile: &Profile) -> Event {
    let kind = if profile.acquires.has_succeeded(exchange) {
        EventKind::Acquire
    } else if profile.has_written(exchange) {
        EventKind::Write
    } else if profile.releases.has_succeeded(exchange) {
        EventKind::Release
    } else {
        EventKind::Request
    };
    let lost = if exchange.loses_response { " (this response is lost)" } else { "" };
    event(exchange.instance, exchange.shown.clone(), format!("{}{lost}", exchange.response), kind)
}

/// Returns the first requests of an instance that runs alone.
pub(crate) fn solo_timeline(exchanges: &[Exchange], profile: &Profile) -> Vec<Event> {
    let steps = exchanges.iter().take(TRACE_MAX).filter_map(|sent| {
        Some(Step {
            time: sent.granted?,
            event: request(sent, profile),
            masked_text: Some(&sent.masked_text),
        })
    });
    let mut events = with_relative_times(steps.collect());
    if let Some(last) = events.last()
        && exchanges.len() > TRACE_MAX
    {
        events.push(omission(last, exchanges.len() - TRACE_MAX));
    }
    events
}

/// Returns a placeholder for `count` steps, with the time and the instance of the event `at`.
fn omission(at: &Event, count: usize) -> Event {
    Event {
        time: at.time,
        ..event(at.instance, format!("({count} more steps)"), String::new(), EventKind::Omission)
    }
}

/// Returns `true` if a transaction has begun before a request. The gate does not hold a `BEGIN`, so the record
/// lacks it.
fn follows_begin(exchanges: &[Exchange], index: usize) -> bool {
    let sent = &exchanges[index];
    let next =
        exchanges[index + 1..].iter().find(|next| (next.node, next.session) == (sent.node, sent.session));
    // Some PostgreSQL drivers end a lone statement with a separate message.
    let is_lone = next.is_some_and(|next| next.id.fingerprint == "sync" && !next.summary.is_in_transaction);
    sent.summary.is_in_transaction
        && sent.server.is_database()
        && transaction_before(exchanges, index).next().is_none()
        && !["begin", "start"].iter().any(|word| sent.id.fingerprint.starts_with(word))
        && !is_lone
}

/// Returns the timeline of a trial. It shows every request in `highlights`, and marks those that are `key`
/// together with the start and the end of their transactions.
pub(crate) fn timeline_of(
    record: &Record,
    profile: &Profile,
    highlights: &Highlights,
    key: &BTreeSet<usize>,
    Evidence { basis, locations }: &Evidence,
) -> Vec<Event> {
    let exchanges = &record.exchanges;
    let commits = commits(&Vec::from_iter(exchanges));
    let starts: Vec<_> = key.iter().map(|index| transaction_start(exchanges, *index)).collect();
    let mut steps = Vec::new();
    for (index, exchange) in exchanges.iter().enumerate() {
        let Some(granted) = exchange.granted else { continue };
        if follows_begin(exchanges, index) {
            let is_key = starts.contains(&index);
            let begin = event(exchange.instance, "BEGIN".to_owned(), String::new(), EventKind::Request);
            steps.push(Step { time: granted, event: Event { is_key, ..begin }, masked_text: None });
        }
        let answer = if let Basis::Read(answer) = basis {
            Some(answer).filter(|read| read.index == index)
        } else {
            None
        };
        let cycle_step = highlights.get(&index).copied().flatten();
        // A lock that holds is only context, and its line would look like a suspect.
        let is_context = cycle_step.is_none()
            && exchange.locks_rows()
            && exchange.summary.is_in_transaction
            && exchange.summary.answer != Answer::Nothing;
        let event = Event {
            cycle_step,
            is_key: key.iter().any(|key| *key == index || commits[*key] == Some(index)),
            is_responsible: answer.is_some(),
            stale_values: answer.map(|answer| answer.values.clone()).unwrap_or_default(),
            location: locations.get(&index).filter(|_| key.contains(&index) && !is_context).cloned(),
            ..request(exchange, profile)
        };
        let event = Event {
            result: answer.and_then(|answer| answer.missed_rows(exchange)).unwrap_or(event.result),
            ..event
        };
        let masked_text = Some(&exchange.masked_text);
        // A request that has waited for the other instance takes effect at its end. It appears twice: when it
        // begins to wait, and with its response if it gets one.
        let next = record.exchanges.get(index + 1).filter(|next| next.instance != exchange.instance);
        let has_waited = next.is_some_and(|next| exchange.ended.is_none() || next.granted < exchange.ended);
        if has_waited {
            let is_key = event.is_key && exchange.ended.is_none();
            let waiting = Event {
                result: "waits".to_owned(),
                kind: EventKind::Request,
                is_key,
                is_responsible: false,
                stale_values: Vec::new(),
                ..event.clone()
            };
            steps.push(Step { time: granted, event: waiting, masked_text });
        }
        let effective = if has_waited { exchange.ended } else { Some(granted) };
        if let Some(time) = effective {
            steps.push(Step { time, event, masked_text });
        }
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
        let is_stop = matches!((fault, basis), (Fault::Pause(_), Basis::Nothing(_)));
        let event =
            Event { is_key: kind == EventKind::Loss || is_stop, ..event(A, action, String::new(), kind) };
        steps.push(Step { time: *time, event, masked_text: None });
    }
    for (instance, participant) in record.instances.iter().enumerate() {
        let Some((ending, time)) = &participant.ending else { continue };
        // Only A is killed as a fault. Another instance is killed because it did not finish.
        let action = if *ending == Ending::Killed && instance != A {
            "is still waiting".to_owned()
        } else {
            ending.describe_with(participant.refusal.as_ref())
        };
        let event = Event {
            is_key: *ending == Ending::Killed,
            ..event(instance, action, String::new(), EventKind::Exit)
        };
        steps.push(Step { time: *time, event, masked_text: None });
    }
    steps.sort_by_key(|step| step.time);
    let steps = folded(steps);
    // Sorting and folding have changed the indices, so the highlighted requests are found again by their
    // times.
    let highlighted_times: Vec<_> = highlights
        .keys()
        .flat_map(|index| [record.exchanges[*index].granted, record.exchanges[*index].ended])
        .collect();
    let essential = (0..steps.len())
        .filter(|index| steps[*index].event.is_key || highlighted_times.contains(&Some(steps[*index].time)))
        .collect();
    shortened(with_relative_times(steps), essential)
}

/// Returns the events of some steps, with times that count from the first.
fn with_relative_times(steps: Vec<Step<'_>>) -> Vec<Event> {
    let start = steps.first().map(|first| first.time).unwrap_or_default();
    steps.into_iter().map(|step| Event { time: step.time - start, ..step.event }).collect()
}

/// Folds each series of equal requests by one instance into its first step, with a count. A request that has
/// an effect or belongs to the cycle is never folded.
fn folded(steps: Vec<Step<'_>>) -> Vec<Step<'_>> {
    let is_plain = |step: &Step<'_>| {
        step.event.kind == EventKind::Request
            && step.event.cycle_step.is_none()
            && !step.event.is_key
            && step.masked_text.is_some()
    };
    let series = steps.chunk_by(|first, second| {
        first.masked_text == second.masked_text
            && first.event.instance == second.event.instance
            && is_plain(first)
            && is_plain(second)
    });
    let counted = series.map(|attempts| {
        let mut step = attempts[0].clone();
        if attempts.len() > 1 {
            step.event.result += &format!(" ({} times)", attempts.len());
        }
        step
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
    let near: BTreeSet<_> = (0..events.len()).filter(is_landmark).flat_map(around).collect();
    // If the instances alternate, every step is a landmark. Only the start and the very end are then kept.
    let kept = near
        .iter()
        .enumerate()
        .filter(|(rank, _)| *rank < STEPS_MAX || rank + CONTEXT >= near.len())
        .map(|(_, index)| *index);
    let (mut timeline, mut next) = (Vec::new(), 0);
    essential.extend(kept);
    for index in essential {
        // A placeholder for a single step would save nothing, so that step is shown.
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
        let event = event(A, "script [GET lock]".to_owned(), "0".to_owned(), EventKind::Request);
        let step = |text| Step { time: Timestamp::ZERO, event: event.clone(), masked_text: Some(text) };
        let timeline = folded(attempts.iter().map(step).collect());
        let results: Vec<_> = timeline.iter().map(|step| &step.event.result).collect();
        assert_eq!(results, ["0 (2 times)", "0"]);
    }
}
