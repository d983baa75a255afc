//! The guard against formats that no reader knows. It judges a line by its words, not by its layout.

use fencepost_input::pattern::pattern;

use super::decimal_ns;
use super::log::Log;
use crate::options::Unit;

/// Shorter durations are the phases that detailed logs list, and no threat to a lease.
const SHORTEST_NS: i64 = 1_000_000;

/// Rejects a line that no reader has used, if it seems to say that a runtime stopped for some time.
pub(super) fn guard(line: &str, log: &mut Log) {
    let Some(ns) = pause_ns(line).filter(|ns| *ns >= SHORTEST_NS) else { return };
    let quoted = String::from_iter(line.trim().chars().filter(|character| !character.is_control()).take(120));
    let cause = format!("`{quoted}` looks like a pause, but its format is unknown");
    // A phase of a collection, or a bare duration, may be part of a pause that is counted.
    if pattern!(r"GC\([0-9]+\) |parallelism: |^\s*[0-9.]+ ?[a-z]+\s*$").is_match(line) {
        log.reject_if_longest(ns, &cause);
    } else {
        log.reject(log.line, &cause);
    }
}

/// Returns the longest duration in a line that has words for both a stop and a runtime, or is only a duration.
fn pause_ns(line: &str) -> Option<i64> {
    let stop = pattern!(
        r"(?i-u)pause|stopped|stop[ _-]the[ _-]world|\bstw\b|safepoint|full[ _]?gc|suspen|halted|froze|\d[KMG]B?->\d"
    );
    // An application pauses its own work too.
    let runtime = pattern!(
        r"(?i-u)\b(?:gc|j?vm|stw|threads|world|mutators?)\b|safepoint|garbage|collection|->|\[[\d.,]+[mn]?s *\]|\[[\d:T.-]+[+-]\d{4}\]|\d[.,]\d{3}(?:[+-]\d{4})?: "
    );
    // What follows these words is a goal, a statistic, or time in which the application runs.
    let other = pattern!(
        r"(?i-u)target|goal|predict|overhead|\bavg\b|average|[ ,]stats *\]|\([GN]\)|[\d.]+ s \(a =|[\d.,]+ +/ +\d|concurrent[ -][a-z]|application time|safepoint,cleanup|cleanup tasks|-XX:"
    );
    let is_bare = pattern!(r"^\s*[0-9.]+ ?[a-z]+\s*$").is_match(line);
    let line = other.split(line).next()?;
    let is_pause = is_bare || (stop.is_match(line) && runtime.is_match(line));
    if is_pause { durations_ns(line).max() } else { None }
}

/// Finds numbers with a unit, as in `25 ms` or `pause_ms=25`, except for the uptime in `[0.5s]`.
fn durations_ns(line: &str) -> impl Iterator<Item = i64> {
    let durations = pattern!(
        r#"\[[0-9.,]+[mn]?s *\]|(?<n>[0-9]+(?:[.,][0-9]+)?) ?(?<u>[mnuµ]?s|(?:milli|micro|nano|m)?sec(?:ond)?s?|millis)(?-u:\b)|(?:[^A-Za-z]|time|duration|pause|Time|Duration|Pause)(?i-u:(?<key>ms|millis|seconds))[\\"]*[=:][ \\"]*(?<value>[0-9.]+)"#
    );
    durations.captures_iter(line).filter_map(|captures| {
        let unit = match captures.name("u").or(captures.name("key"))?.as_str().to_lowercase() {
            unit if unit.starts_with('s') => Unit::Seconds,
            unit if unit.starts_with('n') => Unit::Nanoseconds,
            unit if unit.starts_with(['u', 'µ']) || unit.starts_with("micro") => Unit::Microseconds,
            _ => Unit::Milliseconds,
        };
        decimal_ns(captures.name("n").or(captures.name("value"))?.as_str(), unit)
    })
}
