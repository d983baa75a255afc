//! Infers the time zones of writers whose timestamps name none.
//!
//! Such times are read as UTC, so a host in another zone shifts its holds by hours, which hides their
//! overlaps. A grant may name the end of its lease with a zone, and that lies equally far ahead for every
//! holder of a lock:
//!
//! ```text
//! a: 08:20:00 Obtained lock x until 2026-11-03T08:25:00Z    leads by 5 min
//! b: 09:25:10 Obtained lock x until 2026-11-03T08:30:10Z    leads by -55 min
//! ```
//!
//! A difference of whole quarter hours between two leads is probably one between zones, so `check` also tries
//! `b` in `+01:00`. A writer may also name its zone once, as it starts, and two different names are a gap.

use std::collections::BTreeMap;

use fencepost_input::pattern::pattern;

use super::meaning::simplified;
use super::stamp::find::is_zone;
use super::stamp::{Scale, stamp};
use crate::assumptions::{Assumptions, Reach, quoted};
use crate::options::{Gap, Options};

const SECOND_NS: i64 = 1_000_000_000;
/// Every zone's offset is a multiple of this, in seconds.
const OFFSET_STEP: i64 = 900;
/// The largest offset, in seconds.
const OFFSET_MAX: i64 = 14 * 3_600;
/// The time that may pass between computing the end of a lease and logging it, in seconds.
const DELAY_MAX: i64 = 30;
/// The limit on the locks whose grants are compared. It bounds the memory.
const LOCKS_MAX: usize = 10_000;

/// The evidence on the writers' zones, which `mapping` collects.
#[derive(Debug, Default)]
pub(crate) struct Zones {
    /// For each lock and writer, the seconds by which the end of its first lease is ahead of the line's time.
    leads: BTreeMap<String, BTreeMap<String, i64>>,
    /// The names of `--zone` that some record has.
    used: Vec<String>,
}

/// Rounds a difference between two leads to whole quarter hours. Returns `None` unless it is close to a
/// multiple other than zero, as a difference between zones or days is.
fn whole_steps(seconds: i64) -> Option<i64> {
    let rounded = (seconds + OFFSET_STEP / 2).div_euclid(OFFSET_STEP) * OFFSET_STEP;
    (rounded != 0 && (seconds - rounded).abs() <= DELAY_MAX).then_some(rounded)
}

impl Zones {
    /// Returns the offset that `--zone` gives one of `names`, which are a writer and its file, in
    /// nanoseconds.
    pub(super) fn offset_ns(&mut self, names: &[&str], options: &Options) -> i64 {
        let is_named = |name: &str| names.iter().any(|own| simplified(own) == simplified(name));
        let Some((name, seconds)) = options.zones.iter().find(|(name, _)| is_named(name)) else { return 0 };
        if !self.used.contains(name) {
            self.used.push(name.clone());
        }
        i64::from(*seconds) * SECOND_NS
    }

    /// Returns a name of `--zone` that has not applied to any record.
    pub(super) fn unused<'o>(&self, options: &'o Options) -> Option<&'o str> {
        options
            .zones
            .iter()
            .map(|(name, _)| name.as_str())
            .find(|name| !self.used.iter().any(|used| used == name))
    }

    /// Adds a grant whose lease ends `lead_ns` after its time. Fails if that shows that the times lack their
    /// dates.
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
        let shift = leads.values().next().and_then(|other_lead| whole_steps(lead - other_lead));
        // No zone explains so large a shift.
        if scale == Scale::Dateless && shift.is_some_and(|shift| shift.abs() > OFFSET_MAX) {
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
            // The true lease is a writer's lead plus its offset. Unless an earlier lock has placed a writer,
            // the one with the shortest positive lead is taken to be in UTC.
            let placed = leads.iter().find_map(|(writer, lead)| Some(lead + offsets.get(writer)?));
            let Some(lease) = placed.or(leads.values().copied().min_by_key(|lead| (*lead < 0, lead.abs())))
            else {
                continue;
            };
            for (writer, lead) in leads {
                let offset = whole_steps(lease - lead).filter(|offset| offset.abs() <= OFFSET_MAX);
                offsets.entry(writer).or_insert(offset.unwrap_or(0));
            }
        }
        offsets
            .into_iter()
            .filter(|(_, offset)| *offset != 0)
            .map(|(writer, offset)| (writer.clone(), offset as i32))
            .collect()
    }
}

/// Returns the zone that a line which is not about a lock names, as in `user.timezone=Europe/Berlin` or
/// `TZ: UTC`.
pub(super) fn announced(text: &str) -> Option<&str> {
    let named =
        pattern!(r"(?i:zone|(?-u:\b)tz)(?i:[^A-Za-z0-9+-]{1,4}(?:is |set to )?)([A-Z+-][A-Za-z0-9/_:+-]+)");
    let mut candidates =
        named.captures_iter(text).filter_map(|captures| captures.get(1)).map(|name| name.as_str());
    candidates.find(|name| is_zone(name))
}

/// Reports a gap if the lines that are not about a lock name different zones. The caller checks that the
/// times have none.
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

/// Returns the least time that can lie between a line and a later time that it names, whatever the line's
/// zone.
pub(super) fn least_ahead_ns(lead_ns: i64, scale: Scale) -> i64 {
    if scale == Scale::Absolute {
        return lead_ns;
    }
    // An unknown zone adds whole quarter hours, so only the remainder is certain. A time that had just passed
    // when the line was written stays slightly negative, instead of becoming almost a quarter hour.
    (lead_ns + DELAY_MAX * SECOND_NS).rem_euclid(OFFSET_STEP * SECOND_NS) - DELAY_MAX * SECOND_NS
}

/// Returns the time by which a line's timestamp `ns` is later than another of the same line, whatever the
/// other's zone or day. Returns `None` if `other` is no timestamp.
pub(super) fn delay_ns(ns: i64, scale: Scale, other: &str) -> Option<i64> {
    let (other_ns, other_scale) = stamp(other)?;
    let (mut delay_ns, step_ns) = (ns.saturating_sub(other_ns), OFFSET_STEP * SECOND_NS);
    if [scale, other_scale] != [Scale::Absolute; 2] {
        // The distance from the nearest whole number of quarter hours.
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
