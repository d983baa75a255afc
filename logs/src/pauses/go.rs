//! Lines of Go's `GODEBUG=gctrace=1`, as documented in package `runtime`: `gc 4 @0.206s 0%: 0.046+0.51+0.004 ms clock`.

use super::decimal_ns;
use super::log::{Event, Log};
use crate::options::Unit;

const FORMAT: &str = "Go gctrace";

/// Reads a line, and returns whether it is a collection.
pub(super) fn read(line: &str, log: &mut Log) -> bool {
    let cycles = line.match_indices("gc ").filter_map(|(at, marker)| {
        let (cycle, rest) = line[at + marker.len()..].split_once(' ')?;
        Some((cycle.parse::<u64>().ok()?, rest.strip_prefix('@')?))
    });
    let cycles = Vec::from_iter(cycles.take(2));
    let Some((cycle, rest)) = cycles.first() else { return false };
    let time_ns = rest.split_once("s ").and_then(|(uptime, _)| decimal_ns(uptime, Unit::Seconds));
    // Each process numbers its collections from 1.
    if *cycle == 1 {
        log.start(FORMAT, time_ns);
    }
    // Two collections on one line are interleaved output, in which a duration could belong to either.
    let pauses_ns = pauses(rest).filter(|_| cycles.len() == 1);
    log.push(FORMAT, time_ns, pauses_ns.map_or(Event::Unreadable, Event::Pauses));
    true
}

/// Returns the two stop-the-world phases of a collection, in nanoseconds.
fn pauses(text: &str) -> Option<Vec<i64>> {
    let (wall_clock, _) = text.split_once(" ms clock")?;
    let (_, phases) = wall_clock.rsplit_once(": ")?;
    let [sweep_termination, _concurrent_mark, mark_termination] = Vec::from_iter(phases.split('+'))[..]
    else {
        return None;
    };
    [sweep_termination, mark_termination]
        .into_iter()
        .map(|phase| decimal_ns(phase, Unit::Milliseconds))
        .collect()
}
