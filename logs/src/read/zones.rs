//! The time zones of writers whose timestamps name none.
//!
//! A grant may name the end of its lease with a zone. That lies equally far ahead for every holder of a lock, so a
//! difference of whole quarter hours between two writers is probably one between their zones. A writer may also name
//! its zone once, as it starts.

use std::collections::BTreeMap;

use super::meaning::simplified;
use super::stamp::find::is_zone;
use super::stamp::{Scale, stamp};
use crate::assumptions::{Assumptions, Reach, quoted};
use crate::options::{Gap, Options};
use crate::pattern::pattern;

const SECOND_NS: i64 = 1_000_000_000;
/// Every zone's offset is a multiple of this, in seconds.
const STEP: i64 = 900;
/// The largest offset, in seconds.
const OFFSET_MAX: i64 = 14 * 3_600;
/// The time that may pass between computing the end of a lease and logging it, in seconds.
const DELAY_MAX: i64 = 30;
/// The limit on the locks whose grants are compared.
const LOCKS_MAX: usize = 10_000;

#[derive(Debug, Default)]
pub(crate) struct Zones {
    /// For each lock and writer, the seconds by which the end of its first lease is ahead of the line's time.
    leads: BTreeMap<String, BTreeMap<String, i64>>,
    /// The names of `--zone` that some record has.
    used: Vec<String>,
}

/// Rounds a difference between two leads, if it may be one between zones or days.
fn whole_steps(seconds: i64) -> Option<i64> {
    let rounded = (seconds + STEP / 2).div_euclid(STEP) * STEP;
    (rounded != 0 && (seconds - rounded).abs() <= DELAY_MAX).then_some(rounded)
}

impl Zones {
    /// Returns the offset that `--zone` gives a writer or its file, in nanoseconds.
    pub(super) fn offset_ns(&mut self, names: &[&str], options: &Options) -> i64 {
        let is_named = |name: &str| names.iter().any(|it| simplified(it) == simplified(name));
        let Some((name, seconds)) = options.zones.iter().find(|it| is_named(&it.0)) else { return 0 };
        if !self.used.contains(name) {
            self.used.push(name.clone());
        }
        i64::from(*seconds) * SECOND_NS
    }

    /// Returns a name of `--zone` that has not applied to any record.
    pub(super) fn unused<'o>(&self, options: &'o Options) -> Option<&'o str> {
        options.zones.iter().map(|it| &*it.0).find(|name| !self.used.iter().any(|it| it == name))
    }

    /// Adds a grant whose lease ends `lead_ns` after its time. Fails if that shows that the times lack their dates.
    pub(super) fn add(
        &mut self,
        lock: String,
        writer: &str,
        lead_ns: i64,
        scale: Scale,
    ) -> Result<(), String> {
        if self.leads.len() == LOCKS_MAX && !self.leads.contains_key(&lock) {
            return Ok(());
        }
        let (leads, lead) = (self.leads.entry(lock).or_default(), lead_ns / SECOND_NS);
        let shift = leads.values().next().and_then(|it| whole_steps(lead - it));
        if scale == Scale::Dateless && shift.is_some_and(|it| it.abs() > OFFSET_MAX) {
            let advice = "log the date, read it with --time-format, or check one day at a time";
            return Err(format!(
                "the end of this lease shows that the log has several days, but its times have no date; {advice}"
            ));
        }
        leads.entry(writer.to_owned()).or_insert(lead);
        Ok(())
    }

    /// Returns the offset in seconds of each writer that seems to be in another zone than the others.
    pub(crate) fn inferred(&self) -> Vec<(String, i32)> {
        let mut offsets = BTreeMap::<&String, i64>::new();
        for leads in self.leads.values() {
            // Unless an earlier lock has placed a writer, the one with the shortest lease is taken to be in UTC.
            let placed = leads.iter().find_map(|(writer, lead)| Some(lead + offsets.get(writer)?));
            let Some(lease) = placed.or(leads.values().copied().min_by_key(|it| (*it < 0, it.abs()))) else {
                continue;
            };
            for (writer, lead) in leads {
                let offset = whole_steps(lease - lead).filter(|it| it.abs() <= OFFSET_MAX);
                offsets.entry(writer).or_insert(offset.unwrap_or(0));
            }
        }
        offsets
            .into_iter()
            .filter(|it| it.1 != 0)
            .map(|(writer, offset)| (writer.clone(), offset as i32))
            .collect()
    }
}

/// Returns the zone that a line which is not about a lock names, as in `user.timezone=Europe/Berlin` or `TZ: UTC`.
pub(super) fn announced(text: &str) -> Option<&str> {
    let named =
        pattern!(r"(?i:zone|(?-u:\b)tz)(?i:[^A-Za-z0-9+-]{1,4}(?:is |set to )?)([A-Z+-][A-Za-z0-9/_:+-]+)");
    named.captures_iter(text).filter_map(|it| it.get(1)).map(|it| it.as_str()).find(|it| is_zone(it))
}

/// Doubts times without a zone, if the lines that are not about a lock name different zones.
pub(super) fn report_announced(assumptions: &mut Assumptions) {
    let [(first_line, first), (line, other), ..] = &assumptions.zones[..] else { return };
    let cause = format!(
        "The times have no zone, but line {first_line} names {} and line {line} names {}",
        quoted(first),
        quoted(other)
    );
    let advice = "Pass --zone NAME=+01:00 for each file or host that is not in UTC, or --allow zones if all log in one zone.";
    assumptions.blind_spot(Gap::Zones, Reach::Verdict, cause, advice);
}

/// Returns the least time that can lie between a line and a later time that it names, whatever the line's zone.
pub(super) fn least_ahead_ns(lead_ns: i64, scale: Scale) -> i64 {
    if scale == Scale::Absolute {
        return lead_ns;
    }
    (lead_ns + DELAY_MAX * SECOND_NS).rem_euclid(STEP * SECOND_NS) - DELAY_MAX * SECOND_NS
}

/// Returns the time by which a line's timestamp is later than another of the same line, whatever the other's zone or day.
pub(super) fn delay_ns((ns, scale): (i64, Scale), other: &str) -> Option<i64> {
    let (other_ns, other_scale) = stamp(other)?;
    let (mut delay_ns, step_ns) = (ns.saturating_sub(other_ns), STEP * SECOND_NS);
    if [scale, other_scale] != [Scale::Absolute; 2] {
        delay_ns = (delay_ns.rem_euclid(step_ns) + step_ns / 2) % step_ns - step_ns / 2;
    }
    // A time in whole seconds agrees with all of its second.
    let is_coarse = other_ns % SECOND_NS == 0 && !other.contains('.');
    Some(if is_coarse && (0..SECOND_NS).contains(&delay_ns) { 0 } else { delay_ns })
}

/// Formats an offset as `--zone` expects it.
pub(crate) fn offset_text(seconds: i32) -> String {
    let minutes = seconds.unsigned_abs() / 60;
    format!("{}{:02}:{:02}", if seconds < 0 { '-' } else { '+' }, minutes / 60, minutes % 60)
}
