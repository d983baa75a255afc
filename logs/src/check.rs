//! The last stage of a check: finds the double holders of a history, and runs its models.
//!
//! ```text
//! events    a acquires x at 1 s, b acquires x at 3 s, b releases at 6 s, a releases at 9 s
//! plan      lock operations without a TTL or a token: the model is owner-mutex
//! tracker   pairs grants with releases: a holds x from 1 s to 9 s, and b from 3 s to 6 s
//! holders   b's grant falls within a's hold: one double holder, for 3 s
//! gaps      finds no reason, such as a missing release, for which that count may be too low
//! evaluate  no order of these operations fits a mutex: the service is not linearizable
//! ```
//!
//! `stream` does the same in one pass for a long, simple history.
//!
//! The reader has to guess things such as a unit or a time zone. `alternatives` lists the other plausible
//! guesses, and [`check`] repeats everything with each. If the verdicts differ, it fails and names the flag
//! that decides.

mod alternatives;
mod evaluate;
mod gaps;
mod handovers;
pub(crate) mod holders;
mod initial;
mod plan;
mod reentry;
pub mod report;
pub mod separation;
mod service;
mod stream;
pub mod timing;
mod tracker;
pub(crate) mod writes;

use std::collections::VecDeque;

use fencepost_input::source::Source;
use fencepost_linear::event::{Event, F, Kind, Value};

use crate::assumptions::{Assumptions, BlindSpot, Reach};
use crate::error::{Error, Result};
use crate::history::{amend, forced, jepsen, order, pairing};
use crate::options::{Options, Order, Unit};
use crate::read::{CONTINUE, Context, scan};
use alternatives::Alternative;
use report::{Report, Status};
use stream::{PREFIX_EVENTS, Stream};

/// An estimate of the memory that an event without a list or a long text takes, with its share of a check, in
/// bytes. It enforces `--memory`.
const EVENT_BYTES: usize = 512;
/// Number of copies of a value that a check may hold at once.
const VALUE_COPIES: usize = 3;

/// Checks one history. Several sources are merged by time.
///
/// # Errors
/// Fails if the input or an option is invalid, or if two plausible readings of the input give different
/// verdicts.
pub fn check(sources: &[Source<'_>], options: &Options) -> Result<Report> {
    let mut alternatives = Vec::new();
    let mut report = check_once(sources, options, &mut alternatives)?;
    // The first alternatives each change one guess. Those that are queued after them change two.
    let single_changes = alternatives.len();
    let mut queue = VecDeque::from(alternatives);
    for index in 0.. {
        let Some(alternative) = queue.pop_front() else { break };
        let is_single_change = index < single_changes;
        // A reading under which the history is malformed is no alternative.
        let mut further = Vec::new();
        let Ok(other_report) = check_once(sources, &alternative.options, &mut further) else { continue };
        // Two readings may each agree with the first, and yet differ from it together.
        if is_single_change {
            let keeps_order = |next: &Alternative| next.options.order == options.order;
            queue.extend(further.into_iter().filter(keeps_order).map(|next| next.after(&alternative)));
        }
        let Alternative { question, flags: [chosen, other], options: other_options, moves_times } =
            alternative;
        let (first, second) = (report.outline(), other_report.outline());
        let finds_more = other_report.double_holders() > report.double_holders();
        // An inconclusive reading does not contradict the first, unless it finds more double holders or moves
        // the times.
        if first != second && (other_report.status() != Status::Unknown || finds_more || moves_times) {
            return Err(Error::new(format!(
                "{question}, and the verdict depends on it; pass one of:\n  {chosen}: {first}\n  {other}: {second}"
            )));
        }
        // The verdict stands, but the count may be too low. Another order is left out, because in the wrong
        // order any log has releases without a grant.
        let possible_holders = |report: &Report| report.count("double_holders").map(|range| *range.end());
        let hides_more = other_options.order == options.order
            && (other_report.blind_spots.len() > report.blind_spots.len()
                || possible_holders(&other_report) > possible_holders(&report));
        if (finds_more || hides_more) && (is_single_change || report.blind_spots.is_empty()) {
            let advice = format!("Pass {other} to see them, or {chosen} to rule that reading out.");
            report
                .blind_spots
                .push(format!("There may be more double holders, because {question}. {advice}"));
        }
    }
    Ok(report)
}

/// Reads one history, in order and with numbered processes, for export.
///
/// # Errors
/// Fails if the input or an option is invalid.
pub fn events(sources: &[Source<'_>], options: &Options) -> Result<Vec<Event>> {
    let mut context = Context::default();
    let mut events = load(sources, options, &mut context)?;
    if context.repeated_hour.is_some() {
        // Sorting would erase the evidence that a later check needs to refuse these times.
        check(sources, options)?;
    }
    for event in &mut events {
        match (&event.f, context.lease_ns.get(&event.line)) {
            // Without the lease that a grant has stated, its expiry would look like a defect of the lock service.
            (F::Acquire, Some(&lease_ns)) if lease_ns > 0 && !context.leases_assume_utc => {
                amend(event, |lock| lock.ttl_ns = lock.ttl_ns.or(Some(lease_ns)));
            }
            // In a library's log, a renewal shows that its client still acted as the holder, and not that it succeeded.
            (F::Renew, _) if context.library.is_some() && event.kind == Kind::Ok => event.kind = Kind::Info,
            _ => {}
        }
    }
    forced::insert(&mut events, &context.assumptions.forced_unlocks);
    let prepared =
        order::arrange(&mut events, options, &mut context).and_then(|_| pair(&mut events, &mut context));
    prepared.map(|()| events).map_err(|error| error.map(|message| context.labels.resolve(message)))
}

/// Checks the history under the reading that `options` select, and appends the other plausible ones to
/// `alternatives`.
fn check_once(
    sources: &[Source<'_>],
    options: &Options,
    alternatives: &mut Vec<Alternative>,
) -> Result<Report> {
    let mut context = Context::default();
    let result = stream_or_load(sources, options, &mut context, alternatives);
    let report = refuse_repeated_hour(result, &context)
        .map_err(|error| error.map(|message| context.labels.resolve(message)))?;
    alternatives::collect(&report, &mut context, options, alternatives);
    Ok(add_assumptions_and_gaps(report, context, options))
}

/// Refuses a history that may repeat an hour, unless it is clean with that hour read once.
///
/// Reading the hour once keeps each overlap within one pass of it, and separates a hold that spans the change
/// from its release. A clean result is therefore right either way, but any other may be caused by the change.
fn refuse_repeated_hour(result: Result<Report>, context: &Context) -> Result<Report> {
    let Some((line, time)) = &context.repeated_hour else { return result };
    let is_clean = |report: &Report| {
        report.status_as_read() == Status::Ok
            && report.holders.iter().all(|holders| holders.overlaps.is_empty())
            && context.assumptions.blind_spots.is_empty()
    };
    result.ok().filter(is_clean).ok_or_else(|| {
        let advice = "log the zone, cut the log there, or pass --order time if the clock did not change";
        Error::at(*line, format!("the time goes back to {time}, as when daylight saving time ends; {advice}"))
    })
}

/// Adds what the verdict rests on. A blind spot that the user has allowed becomes an assumption.
fn add_assumptions_and_gaps(mut report: Report, mut context: Context, options: &Options) -> Report {
    for BlindSpot { gap, reach, cause, advice } in std::mem::take(&mut context.assumptions.blind_spots) {
        let cause = context.labels.resolve(&cause);
        if let Some(gap) = gap.filter(|gap| options.allows(*gap)) {
            context.assumptions.add("allowed", format!("{cause} (--allow {gap})"));
        } else {
            report.blind_spots.push(format!("{cause}. {advice}"));
            report.lacks_operations |= reach == Reach::Verdict;
        }
    }
    // A test harness records all clients in one file, and counts the time from the start of its test.
    let is_whole_test = (context.is_sequenced || context.is_jepsen_log)
        && !context.has_real_times()
        && report.holders.as_ref().is_some_and(|holders| holders.is_shared);
    let Assumptions { list: mut assumptions, records, kinds, .. } = context.assumptions;
    // These are the only assumptions that name clients and lines, whose numbers must be turned back into
    // names.
    for assumption in assumptions.iter_mut().filter(|assumption| assumption.topic == "start") {
        assumption.text = context.labels.resolve(&assumption.text);
    }
    let mut skipped = kinds.into_list();
    // A line that a blind spot quotes need not be listed again.
    skipped.retain(|lines| !report.blind_spots.iter().any(|gap| gap.contains(&lines.quote)));
    let Context { labels, library, leases_assume_utc, .. } = context;
    Report {
        assumptions,
        records,
        skipped,
        labels,
        library,
        ttl_ns: options.ttl_ns,
        leases_assume_utc,
        is_whole_test,
        allows_double_holders: options.allows_double_holders,
        ..report
    }
}

/// Streams the history if its first events allow that, and starts again in memory if later ones do not.
fn stream_or_load(
    sources: &[Source<'_>],
    options: &Options,
    context: &mut Context,
    alternatives: &mut Vec<Alternative>,
) -> Result<Report> {
    let (mut store, mut stream) = (Store::default(), None::<Stream<'_>>);
    let flow = scan(sources, options, context, &mut |events, context| {
        if let Some(stream) = &mut stream {
            return stream.push(events, context);
        }
        let before = store.events.len();
        store.take(events, options)?;
        // Streaming is tried once, with the record that completes the prefix.
        if (before + 1..=store.events.len()).contains(&PREFIX_EVENTS) {
            stream = Stream::start(&store.events, options, context);
        }
        CONTINUE
    })?;
    let Some(stream) = stream else { return check_in_memory(store.events, options, context, alternatives) };
    if let Some(report) = flow.is_continue().then(|| stream.finish(context)).flatten() {
        return Ok(report);
    }
    *context = Context::default();
    check_in_memory(load(sources, options, context)?, options, context, alternatives)
}

/// Orders and pairs the events, and evaluates them.
fn check_in_memory(
    mut events: Vec<Event>,
    options: &Options,
    context: &mut Context,
    alternatives: &mut Vec<Alternative>,
) -> Result<Report> {
    let mut options = options.clone();
    if context.has_mixed_units && options.clock_skew_ns.is_none() && options.order != Some(Order::Lines) {
        // A timestamp in whole seconds may be that much earlier than one in milliseconds.
        options.clock_skew_ns = Some(Unit::Seconds.ns());
        context.assumptions.add("time", "up to 1 s apart, because of those units (--clock-skew)");
    }
    let options = &options;
    let inversion = order::arrange(&mut events, options, context)?;
    if let Some(line) = inversion {
        let question = format!("line {line}: the time goes back, so the order of events is unclear");
        alternatives.push(Alternative::new(
            &question,
            ["--order time", "--order lines"],
            Options { order: Some(Order::Lines), ..options.clone() },
        ));
    }
    match options.by_key.or_else(|| jepsen::has_pairs(&events)) {
        Some(true) => {
            jepsen::split_pairs(&mut events)?;
            context.assumptions.add("values", "[key value] pairs, with each key checked alone (--no-by-key)");
        }
        Some(false) => {}
        None => alternatives.push(Alternative::new(
            "the values may be [key value] pairs",
            ["--no-by-key", "--by-key"],
            Options { by_key: Some(true), ..options.clone() },
        )),
    }
    pair(&mut events, context).map_err(|error| match inversion {
        Some(line) => error.map(|message| format!("{message}\nthe events were sorted, because the time goes back on line {line}; --order lines keeps their order")),
        None => error,
    })?;
    evaluate::evaluate(events, options, context)
}

/// Matches each completion with its invocation.
fn pair(events: &mut [Event], context: &mut Context) -> Result<()> {
    if context.is_hazelcast {
        jepsen::name_clients(events);
        context
            .assumptions
            .add("values", "as in Jepsen's Hazelcast tests: client is the owner, fence the token");
    }
    pairing::pair(events, context)
}

/// Reads all events into memory.
fn load(sources: &[Source<'_>], options: &Options, context: &mut Context) -> Result<Vec<Event>> {
    let mut store = Store::default();
    let _ = scan(sources, options, context, &mut |events, _| store.take(events, options).and(CONTINUE))?;
    Ok(store.events)
}

/// Events within the memory budget.
#[derive(Default)]
struct Store {
    events: Vec<Event>,
    bytes: usize,
}

impl Store {
    /// Moves `events` into the store. Fails if they exceed `--memory`.
    fn take(&mut self, events: &mut Vec<Event>, options: &Options) -> Result<()> {
        for event in events.drain(..) {
            let values = [Some(&event.value), event.key.as_deref(), event.error.as_deref()];
            self.bytes +=
                EVENT_BYTES + VALUE_COPIES * values.into_iter().flatten().map(heap_bytes).sum::<usize>();
            if self.bytes > options.budget.memory {
                return Err(Error::TooLarge(self.events.len()));
            }
            self.events.push(event);
        }
        Ok(())
    }
}

/// Returns the memory that a value takes beyond its own size.
fn heap_bytes(value: &Value) -> usize {
    match value {
        Value::Text(text) => text.len(),
        Value::List(items) => size_of_val(&items[..]) + items.iter().map(heap_bytes).sum::<usize>(),
        Value::Map(pairs) => {
            size_of_val(&pairs[..])
                + pairs.iter().map(|(name, value)| heap_bytes(name) + heap_bytes(value)).sum::<usize>()
        }
        _ => 0,
    }
}
