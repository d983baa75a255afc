//! Lines of Go's `GODEBUG=gctrace=1`, as documented in package `runtime`: `gc 4 @0.206s 0%: 0.046+0.51+0.004 ms clock`.

use super::decimal_ns;
use super::log::{Event, Record};
use crate::options::Unit;

pub(super) fn parse(line: &str) -> Option<Record> {
    line.match_indices("gc ").find_map(|(at, marker)| {
        let (cycle, rest) = line[at + marker.len()..].split_once(' ')?;
        let (cycle, rest) = (cycle.parse::<u64>().ok()?, rest.strip_prefix('@')?);
        Some(Record {
            format: "Go gctrace",
            time_ns: rest.split_once("s ").and_then(|(uptime, _)| decimal_ns(uptime, Unit::Seconds)),
            is_start: cycle == 1,
            event: pauses(rest).map_or(Event::Unreadable, Event::Pauses),
        })
    })
}

fn pauses(text: &str) -> Option<Vec<i64>> {
    let (_, phases) = text.split_once(" ms clock")?.0.rsplit_once(": ")?;
    let [sweep_termination, _concurrent_mark, mark_termination] = Vec::from_iter(phases.split('+'))[..]
    else {
        return None;
    };
    [sweep_termination, mark_termination].into_iter().map(|it| decimal_ns(it, Unit::Milliseconds)).collect()
}
