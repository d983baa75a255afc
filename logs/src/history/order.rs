//! Decides between line order and time order, and sorts.

use fencepost_linear::event::{Event, F, Kind, Process};
use rustc_hash::FxHashMap;

use super::{clients, fields};
use crate::error::{Error, Result};
use crate::options::{Options, Order};
use crate::read::Context;

/// Jepsen's workers read the clock before they append an event, so timestamps may lag the lines by a little.
const JITTER_NS: i64 = 100_000_000;

/// The largest share of a history's span that counts as jitter, as a divisor.
const JITTER_SPAN_DIVISOR: i64 = 50;

/// A measure of how far the timestamps depart from line order.
#[derive(Debug, Default)]
pub(crate) struct Inversions {
    first_ns: Option<i64>,
    latest_ns: Option<i64>,
    /// The largest step back from the latest timestamp so far.
    largest_ns: i64,
    /// The line with the largest step back.
    line: u64,
}

impl Inversions {
    #[inline]
    pub(crate) fn push(&mut self, event: &Event) {
        self.first_ns = self.first_ns.or(event.time_ns);
        self.latest_ns = self.latest_ns.max(event.time_ns);
        let back_ns = self.latest_ns.zip(event.time_ns).map_or(0, |(latest, own)| latest.saturating_sub(own));
        if back_ns > self.largest_ns {
            (self.largest_ns, self.line) = (back_ns, event.line);
        }
    }

    /// Returns `true` if the events can stay in line order.
    #[inline]
    pub(crate) fn allow_line_order(&self, options: &Options, context: &Context) -> bool {
        match options.order {
            Some(Order::Lines) => true,
            // Lines that an application wrote within one tick of its clock may have been collected in any order.
            Some(Order::Time) => self.largest_ns == 0 && self.latest_ns.is_some() && !context.has_instants,
            None => self.largest_ns == 0 || (context.is_sequenced && self.is_jitter()),
        }
    }

    /// Returns `true` if the largest step back is jitter. It must also be small relative to the history, because the
    /// time unit may be a guess: joined logs in milliseconds would otherwise pass.
    fn is_jitter(&self) -> bool {
        let span_ns =
            self.latest_ns.zip(self.first_ns).map_or(0, |(latest, first)| latest.saturating_sub(first));
        self.largest_ns <= JITTER_NS.min(span_ns / JITTER_SPAN_DIVISOR)
    }

    /// Records that the events stay in line order.
    pub(crate) fn report(&self, context: &mut Context) {
        let text = match (self.latest_ns, self.largest_ns) {
            (None, _) => "by line; no timestamps were read".to_owned(),
            (_, 0) => "by line, which agrees with the timestamps".to_owned(),
            (_, ns) => format!(
                "by line, although the time goes back by {} ms on line {} (--order)",
                ns as f64 / 1e6,
                self.line
            ),
        };
        context.assumptions.add("order", text);
    }
}

/// Puts the events in order. If it had to choose time order over line order, returns a line on which they differ.
pub(crate) fn arrange(events: &mut [Event], options: &Options, context: &mut Context) -> Result<Option<u64>> {
    let mut inversions = Inversions::default();
    clients(events).for_each(|event| inversions.push(event));
    let is_merged = !context.labels.files.is_empty();
    let needs_times = is_merged || context.has_spans || options.clock_skew_ns.is_some();
    if needs_times && options.order == Some(Order::Lines) {
        return Err(Error::new(
            "--order lines does not apply with --merge, with --clock-skew, or to records with `start` and `end`",
        ));
    }
    let is_reversed = context.has_instants
        && inversions.largest_ns > 0
        && events.is_sorted_by(|a, b| a.time_ns >= b.time_ns);
    let needs_times = needs_times || (options.order.is_none() && (context.has_writers || is_reversed));
    if !needs_times && inversions.allow_line_order(options, context) {
        inversions.report(context);
        return Ok(None);
    }
    if let Some(event) = clients(events).find(|event| event.time_ns.is_none()) {
        let flag = if needs_times { "--field time=NAME" } else { "--field time=NAME or --order lines" };
        return Err(Error::at(
            event.line,
            format!("cannot order the history by time, because this record has none; add it, or pass {flag}"),
        ));
    }
    sort(events, context.has_spans, is_reversed);
    let clocks =
        if options.clock_skew_ns.is_some() { "" } else { ", with clocks that agree exactly (--clock-skew)" };
    context.assumptions.add("order", format!("by time{clocks}"));
    if is_merged {
        context
            .assumptions
            .add("process", "each merged file has its own processes; an `owner` is the same in all");
    }
    Ok((!needs_times && options.order.is_none()).then_some(inversions.line))
}

/// Sorts by time. It moves indices and then each event once, because a copy of the events would double the memory.
fn sort(events: &mut [Event], has_spans: bool, is_reversed: bool) {
    // Log viewers export the newest record first.
    if is_reversed {
        events.reverse();
        // The events of one record were already in order.
        events.chunk_by_mut(|a, b| a.line == b.line).for_each(<[Event]>::reverse);
    } else if !has_spans
        && clients(events).next().is_some_and(|event| event.kind != Kind::Invoke)
        && clients(events).is_sorted_by(|a, b| a.time_ns >= b.time_ns)
    {
        events.reverse();
    }
    let mut order: Vec<usize> = (0..events.len()).collect();
    if has_spans {
        // One process's records may meet at an instant, and must then follow each other.
        let mut records: Vec<&[usize]> = order.chunk_by(|a, b| events[*a].line == events[*b].line).collect();
        records.sort_by_key(|record| {
            let (first, last) = (&events[record[0]], &events[record[record.len() - 1]]);
            (first.time_ns, last.time_ns, fields(first).and_then(|lock| lock.token))
        });
        order = records.concat();
    }
    order.sort_by_key(|index| events[*index].time_ns);
    permute(events, order);
    events.chunk_by_mut(|a, b| a.time_ns == b.time_ns).filter(|tied| tied.len() > 1).for_each(break_ties);
}

/// Moves the event at `order[n]` to position `n`.
fn permute(events: &mut [Event], mut order: Vec<usize>) {
    for start in 0..order.len() {
        let mut position = start;
        while order[position] != start && order[position] != position {
            let source = std::mem::replace(&mut order[position], position);
            events.swap(position, source);
            position = source;
        }
        order[position] = position;
    }
}

/// The place of an event among those with the same timestamp. The variants are in that order.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Phase {
    /// An invocation that none of its process's completions precedes. It can only widen its operation.
    FirstInvocation,
    /// A completion other than a grant, if later events of its process follow.
    BeforeAnyGrant,
    /// A hold that also ends at this instant. Such holds follow each other in token order.
    WholeHold(Option<i64>, Process),
    /// A grant that outlasts the instant, or the last completion of a process.
    Last,
}

/// Orders simultaneous events so that the tie itself causes no overlap. Each process keeps its own order.
fn break_ties(tied: &mut [Event]) {
    if tied.iter().all(|event| event.process == tied[0].process) {
        return;
    }
    let mut processes: FxHashMap<Process, Vec<usize>> = FxHashMap::default();
    tied.iter()
        .enumerate()
        .for_each(|(index, event)| processes.entry(event.process).or_default().push(index));
    let mut phases = Vec::with_capacity(tied.len());
    for own in processes.values() {
        let last_release = own.iter().rfind(|index| tied[**index].f == F::Release);
        let mut phase = Phase::FirstInvocation;
        for index in own {
            let event = &tied[*index];
            // The phase never decreases, which keeps the process's own order.
            phase = phase.max(match (event.kind, &event.f) {
                (Kind::Invoke, _) => Phase::FirstInvocation,
                (Kind::Ok, F::Acquire) if Some(index) < last_release => {
                    Phase::WholeHold(fields(event).and_then(|lock| lock.token), event.process)
                }
                (Kind::Ok, F::Acquire) => Phase::Last,
                _ if Some(index) == own.last() => Phase::Last,
                _ => Phase::BeforeAnyGrant,
            });
            phases.push((phase, *index));
        }
    }
    phases.sort_unstable();
    permute(tied, phases.into_iter().map(|(_, index)| index).collect());
}
