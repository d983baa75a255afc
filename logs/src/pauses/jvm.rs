//! Lines of the JVM's unified log (`-Xlog`), and its safepoints in any version. Decorators are optional, so a line is
//! recognised by its message.

use fencepost_input::pattern::pattern;

use super::log::{Event, Log};
use super::{decimal_ns, java8};
use crate::options::Unit;
use crate::read::stamp::date;

const FORMAT: &str = "JVM log";
/// The messages with which a JVM starts, after `Using `.
const COLLECTORS: [&str; 7] =
    ["G1", "Parallel", "Serial", "Concurrent Mark Sweep", "Shenandoah", "The Z Garbage Collector", "Epsilon"];
/// The prefixes of generational ZGC: young in a minor collection, young in a major one, and old.
const GENERATIONS: [&str; 3] = ["y: ", "Y: ", "O: "];

#[derive(Default)]
pub(super) struct Jvm {
    /// The id and the message of the last pause, until another line of its collection follows.
    last: Option<(u64, String)>,
}

impl Jvm {
    /// Reads a line, and returns whether it has the duration of a pause or a stall.
    pub fn read(&mut self, line: &str, log: &mut Log) -> bool {
        let mut format = FORMAT;
        let markers = pattern!(r"GC\([0-9]+\) (?:\w: )?Pause |threads were stopped|Time since last: ");
        // Two messages on one line are interleaved output, in which a duration could belong to either.
        let (head, event) = if markers.find_iter(line).nth(1).is_some() {
            ("", Event::Unreadable)
        } else if let Some((head, rest)) =
            line.split_once("Total time for which application threads were stopped")
        {
            // Java 8 has the same message, but without the bracketed decorators.
            if stamp_ns(head).is_some() || !head.contains(']') {
                format = log.format.unwrap_or(java8::FORMAT);
            }
            let total = pattern!(r"^: ([0-9.,]+) seconds").captures(rest);
            let total_ns = total.and_then(|captures| decimal_ns(&captures[1], Unit::Seconds));
            (head, total_ns.map_or(Event::Unreadable, Event::Safepoint))
        } else if let Some((head, rest)) = line.split_once("Safepoint ")
            && rest.contains("Time since last: ")
        {
            let total = rest.split_once("Total: ").and_then(|(_, rest)| rest.split_once(" ns"));
            let total_ns = total.and_then(|(number, _)| decimal_ns(number, Unit::Nanoseconds));
            (head, total_ns.map_or(Event::Unreadable, Event::Safepoint))
        } else if let Some((head, rest)) = line.split_once("ocation Stall (") {
            // ZGC's "Allocation Stall" or "Relocation Stall".
            (head, duration_ns(rest).map_or(Event::Other, Event::Stall))
        } else if let Some((head, rest)) = line.split_once("GC(")
            && let Some((id, message)) = rest.split_once(") ")
            && let Ok(id) = id.parse()
        {
            (head, self.collection(id, message))
        } else {
            // A container runtime may have wrapped the line in JSON.
            if let Some((head, rest)) = line.split_once("Using ")
                && rest.split(['\\', '"']).next().is_some_and(|name| COLLECTORS.contains(&name.trim_end()))
            {
                self.last = None;
                log.start(FORMAT, time_ns(head));
            }
            return false;
        };
        let is_read = !matches!(event, Event::Other | Event::Begin);
        log.push(format, time_ns(head).or_else(|| stamp_ns(head)), event);
        is_read
    }

    /// A pause is logged when it starts, without a duration, and again when it ends. Its phases have other names.
    fn collection(&mut self, id: u64, message: &str) -> Event {
        let message = GENERATIONS.iter().find_map(|prefix| message.strip_prefix(prefix)).unwrap_or(message);
        if !message.starts_with("Pause ") {
            // The line `User=… Sys=… Real=…` belongs to the last pause, unless a concurrent phase comes first.
            let last = self.last.take_if(|(last_id, _)| *last_id == id && message.starts_with(['C', 'U']));
            return if last.is_some() { real_time(message) } else { Event::Other };
        }
        let Some(ns) = duration_ns(message) else {
            let is_end = message.contains("->") || message.ends_with(|last: char| last.is_ascii_digit());
            return if is_end { Event::Unreadable } else { Event::Begin };
        };
        // Serial and CMS log a collection within the pause of an earlier one.
        let encloses = self.last.replace((id, message.to_owned())).is_some_and(|(inner_id, inner)| {
            let is_fallback = message.starts_with("Pause Young") && inner.starts_with("Pause Full");
            id < inner_id && (inner.contains("(CMS Final Remark)") || (is_fallback && id + 1 == inner_id))
        });
        if encloses { Event::Enclosing(ns) } else { Event::Pauses(vec![ns]) }
    }
}

/// Reads the wall-clock time that follows the CPU times of a pause.
pub(super) fn real_time(text: &str) -> Event {
    let real = pattern!(r" [Rr]eal=([0-9.,]+) ?s").captures(text);
    real.and_then(|captures| decimal_ns(&captures[1], Unit::Seconds)).map_or(Event::Other, Event::RealTime)
}

/// Reads the stamps that precede an entry in Java 8, preferring the uptime.
pub(super) fn stamp_ns(head: &str) -> Option<i64> {
    let uptime = pattern!(r#"(?:^|[\s"])([0-9]+[.,][0-9]{3}): (?:#[0-9]+: )?$"#).captures(head);
    uptime.and_then(|captures| decimal_ns(&captures[1], Unit::Seconds)).or_else(|| {
        let stamp =
            pattern!(r"([0-9]{4}-[0-9-]{5}T[0-9:.,]{12}[+-][0-9]{4}): (?:#[0-9]+: )?$").captures(head)?;
        date(&stamp[1]).map(|(ns, _)| ns)
    })
}

/// Finds a word such as `8.388ms`. A log collector may have appended text to it.
fn duration_ns(message: &str) -> Option<i64> {
    message.split(' ').find_map(|word| {
        let (number, _) = word.split_once("ms")?;
        decimal_ns(number, Unit::Milliseconds)
    })
}

/// Reads the time decorators, preferring the uptime, which never steps.
fn time_ns(head: &str) -> Option<i64> {
    let decorators =
        || head.rsplit('[').filter_map(|part| part.split_once(']')).map(|(inside, _)| inside.trim());
    let units = [("s", Unit::Seconds), ("ns", Unit::Nanoseconds), ("ms", Unit::Milliseconds)];
    let number =
        |(suffix, unit)| decorators().find_map(|decorator| decimal_ns(decorator.strip_suffix(suffix)?, unit));
    units.into_iter().find_map(number).or_else(|| decorators().find_map(date).map(|(ns, _)| ns))
}
