//! Lines of the JVM's unified log (`-Xlog`). Decorators are optional, so a line is recognised by its message.

use super::decimal_ns;
use super::log::{Event, Record};
use crate::options::Unit;
use crate::read::time::date;

/// The messages with which a JVM starts, after `Using `.
const COLLECTORS: [&str; 5] = ["G1", "Parallel", "Serial", "Shenandoah", "The Z Garbage Collector"];
/// The prefixes of generational ZGC: young in a minor collection, young in a major one, and old.
const GENERATIONS: [&str; 3] = ["y: ", "Y: ", "O: "];

pub(super) fn parse(line: &str) -> Option<Record> {
    let record =
        |head, is_start, event| Some(Record { format: "JVM log", time_ns: time_ns(head), is_start, event });
    if let Some((head, rest)) = line.split_once("GC(")
        && let Some((id, message)) = rest.split_once(") ")
        && id.parse::<u64>().is_ok()
    {
        record(head, false, collection(message))
    } else if let Some((head, rest)) = line.split_once("Safepoint ")
        && rest.contains("Time since last: ")
    {
        let total = rest.split_once("Total: ").and_then(|(_, rest)| rest.split_once(" ns"));
        let total_ns = total.and_then(|(number, _)| decimal_ns(number, Unit::Nanoseconds));
        record(head, false, total_ns.map_or(Event::Unreadable, Event::Safepoint))
    } else if let Some((head, rest)) = line.split_once("Allocation Stall (") {
        record(head, false, Event::Stall(duration_ns(rest)?))
    } else {
        let (head, rest) = line.split_once("Using ")?;
        // A container runtime may have wrapped the line in JSON.
        let name = rest.split(['\\', '"']).next()?.trim_end();
        record(head, true, Event::Other).filter(|_| COLLECTORS.contains(&name))
    }
}

/// A pause is logged when it starts, without a duration, and again when it ends. Its phases have other names.
fn collection(message: &str) -> Event {
    let message = GENERATIONS.iter().find_map(|it| message.strip_prefix(it)).unwrap_or(message);
    if !message.starts_with("Pause ") {
        return Event::Other;
    }
    let is_end = message.contains("->") || message.ends_with(|it: char| it.is_ascii_digit());
    match duration_ns(message) {
        Some(ns) => Event::Pauses(vec![ns]),
        None if is_end => Event::Unreadable,
        None => Event::Other,
    }
}

/// Finds a word such as `8.388ms`. A log collector may have appended text to it.
fn duration_ns(message: &str) -> Option<i64> {
    message.split(' ').find_map(|word| decimal_ns(word.split_once("ms")?.0, Unit::Milliseconds))
}

/// Reads the time decorators, preferring the uptime, which never steps.
fn time_ns(head: &str) -> Option<i64> {
    let decorators = || head.rsplit('[').filter_map(|it| Some(it.split_once(']')?.0.trim()));
    let units = [("s", Unit::Seconds), ("ns", Unit::Nanoseconds), ("ms", Unit::Milliseconds)];
    let number = |(suffix, unit)| decorators().find_map(|it| decimal_ns(it.strip_suffix(suffix)?, unit));
    units.into_iter().find_map(number).or_else(|| Some(decorators().find_map(date)?.0))
}
