//! Reads the timestamps, TTLs and durations of records as nanoseconds, for `mapping`.
//!
//! `stamp` parses a timestamp that is text. A number has no unit, so that is guessed from the first records:
//!
//! ```text
//! 1741078801250    milliseconds, the only unit that makes it a recent date
//! 12.5             seconds, because it has a fraction
//! 1250000000       nanoseconds, as Jepsen writes them
//! ```
//!
//! The other plausible units go into the [`Context`], and `check` tries them too. A [`Clock`] also refuses
//! times that it cannot order safely, such as those in different zones, or those that cross midnight without
//! a date.

use std::ops::RangeInclusive;

use chrono::{DateTime, Datelike, Timelike, Weekday};
use fencepost_linear::duration;

use super::Context;
use super::datum::{Datum, lookup};
use super::stamp::{Scale, formatted, stamp, zone};
use super::unmapped::UnmappedFields;
use crate::error::{Error, Result};
use crate::options::{Options, Order, Unit};

/// The years 2010 to 2040, in seconds since the Unix epoch. The range spans less than a factor of 1,000, so a
/// number is in it for at most one unit.
pub(crate) const EPOCH_SECONDS: RangeInclusive<i64> = 1_262_304_000..=2_240_000_000;
/// The same years as a spreadsheet counts them, in days since 1900.
const SPREADSHEET_DAYS: RangeInclusive<i64> = 40_179..=51_500;
/// Numbers are not taken for epoch times if that puts them more than a day apart on average.
const LONGEST_GAP_NS: i64 = DAY_NS;
const DAY_NS: i64 = 86_400_000_000_000;
/// A history that seems to be shorter than this probably has another time unit.
const SHORTEST_HISTORY_NS: i64 = 1_000_000;
/// A TTL outside this range, 100 ms to 2 h, may have another unit.
const USUAL_TTL_NS: RangeInclusive<i64> = 100_000_000..=7_200_000_000_000;

/// The earliest and the latest of some times, in seconds since 1970.
#[derive(Clone, Copy, Debug)]
struct EpochRange {
    earliest: i64,
    latest: i64,
}

/// A summary of the numbers in a column.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Numbers {
    count: i64,
    low: i64,
    high: i64,
    has_fraction: bool,
    /// Their range, if each number is an epoch time in some unit.
    epoch_seconds: Option<EpochRange>,
}

impl Numbers {
    /// Adds a value, if it is a number.
    pub(super) fn add(&mut self, value: &Datum<'_>) {
        if let Some(Decimal { whole, billionths }) = Decimal::of(value) {
            let epoch_seconds = epoch_unit(whole)
                .map(|unit| seconds(whole, unit))
                .map(|second| EpochRange { earliest: second, latest: second });
            *self = self.and(Numbers {
                count: 1,
                low: whole,
                high: whole,
                has_fraction: billionths > 0,
                epoch_seconds,
            });
        }
    }

    /// Combines two summaries.
    pub(super) fn and(self, other: Numbers) -> Numbers {
        match (self.count, other.count) {
            (0, _) => other,
            (_, 0) => self,
            _ => Numbers {
                count: self.count + other.count,
                low: self.low.min(other.low),
                high: self.high.max(other.high),
                has_fraction: self.has_fraction || other.has_fraction,
                epoch_seconds: self.epoch_seconds.zip(other.epoch_seconds).map(|(a, b)| EpochRange {
                    earliest: a.earliest.min(b.earliest),
                    latest: a.latest.max(b.latest),
                }),
            },
        }
    }

    fn span(self) -> i64 {
        self.high.saturating_sub(self.low)
    }

    /// Returns `true` if all numbers are recent dates in this unit, and close enough together for a log.
    fn are_epoch_times(self, unit: Unit) -> bool {
        [self.low, self.high].map(epoch_unit) == [Some(unit); 2]
            && self.span() / self.count <= LONGEST_GAP_NS / unit.ns()
    }

    /// Returns the unit of the smallest number, if these are epoch times that several programs wrote in their
    /// own units.
    fn coarsest_of_mixed(self) -> Option<Unit> {
        self.epoch_seconds.and(epoch_unit(self.low)).filter(|unit| epoch_unit(self.high) != Some(*unit))
    }

    /// Returns the most plausible unit of these timestamps, then the other plausible ones.
    fn units(self) -> Vec<Unit> {
        let may_be_ns = !self.has_fraction && self.span() >= SHORTEST_HISTORY_NS;
        match Unit::ALL.iter().find(|unit| self.are_epoch_times(**unit)) {
            // A monotonic clock passes through the same numbers.
            Some(&unit) if may_be_ns && unit != Unit::Nanoseconds => vec![unit, Unit::Nanoseconds],
            Some(&unit) => vec![unit],
            None if self.has_fraction => vec![Unit::Seconds, Unit::Milliseconds],
            None if may_be_ns => vec![Unit::Nanoseconds],
            None => Unit::ALL.to_vec(),
        }
    }
}

/// Converts a number in `unit` to whole seconds.
fn seconds(number: i64, unit: Unit) -> i64 {
    number / (Unit::Seconds.ns() / unit.ns())
}

/// Returns the unit in which a number is a recent epoch time. There is at most one.
fn epoch_unit(number: i64) -> Option<Unit> {
    Unit::ALL.iter().copied().find(|unit| EPOCH_SECONDS.contains(&seconds(number, *unit)))
}

/// A number with nine decimal places. A float would lose the nanoseconds of a time since 1970.
#[derive(Clone, Copy)]
struct Decimal {
    whole: i64,
    billionths: i64,
}

impl Decimal {
    /// Reads `17`, `1741078801.25` or `4,5`. Returns `None` for any other value.
    #[inline]
    fn of(value: &Datum<'_>) -> Option<Decimal> {
        if let Some(whole) = value.integer() {
            return Some(Decimal { whole, billionths: 0 });
        }
        if let Datum::Map(parts) = value {
            // Log4j's `{"epochSecond":…,"nanoOfSecond":…}`, and a protobuf's `{"seconds":…,"nanos":…}`.
            let part = |names: [&str; 2]| names.iter().find_map(|name| lookup(parts, name)?.integer());
            let billionths = part(["nanoOfSecond", "nanos"]).unwrap_or(0).clamp(0, 999_999_999);
            return Some(Decimal { whole: part(["epochSecond", "seconds"])?, billionths });
        }
        let text = value.text()?;
        // In `1,250`, the comma may separate thousands.
        let comma =
            || text.split_once(',').filter(|(whole, fraction)| whole.len() > 3 || fraction.len() != 3);
        let (whole, fraction) = text.split_once('.').or_else(comma)?;
        let is_number = whole.bytes().chain(fraction.bytes()).all(|byte| byte.is_ascii_digit());
        is_number.then(|| {
            Some(Decimal {
                whole: whole.parse().ok()?,
                billionths: format!("{fraction:0<9.9}").parse().ok()?,
            })
        })?
    }

    /// Converts the number from `unit` to nanoseconds. Returns `None` if that overflows.
    #[inline]
    fn ns(self, unit: Unit) -> Option<i64> {
        self.whole.checked_mul(unit.ns())?.checked_add(self.billionths * unit.ns() / 1_000_000_000)
    }
}

/// A timestamp that was written as text.
struct ParsedTime {
    text: String,
    ns: i64,
    scale: Scale,
}

/// The reader of one file's timestamps and TTLs.
pub(super) struct Clock {
    /// The unit of numeric timestamps.
    unit: Unit,
    /// The scale of numeric timestamps.
    scale: Scale,
    /// Whether a timestamp may have a fraction. If nanoseconds are only a guess, a fraction disproves it.
    accepts_fractions: bool,
    /// Whether the timestamps are too close together to be real, so that no TTL is unusual.
    is_logical: bool,
    /// The unit of a TTL that has none, once it has been given or guessed.
    ttl_unit: Option<Unit>,
    /// The last timestamp that was written as text.
    previous_ns: Option<i64>,
    /// Whether some time was later than the one before it, so that the file is not newest first.
    has_advanced: bool,
    /// Whether the user has declared that the timestamps give the order.
    is_trusted: bool,
    /// The value of `--time-format`.
    format: Option<String>,
    /// Whether the user has stated the zones, so that their names in the log do not matter.
    has_zones: bool,
}

impl Clock {
    /// Chooses the unit from the numeric timestamps of the first records, and from the unit in their column's
    /// name.
    pub(super) fn new(
        (numbers, named_unit): (Numbers, Option<Unit>),
        options: &Options,
        context: &mut Context,
    ) -> Result<Clock> {
        let mixed = numbers.coarsest_of_mixed();
        let (known, guesses) = (mixed.or(options.time_unit).or(named_unit), numbers.units());
        let unit = known.unwrap_or(guesses[0]);
        // A spreadsheet saves a date without a format as `45720.375`. Read as seconds, a day would last one.
        if known.is_none()
            && numbers.has_fraction
            && [numbers.low, numbers.high].iter().all(|number| SPREADSHEET_DAYS.contains(number))
        {
            return Err(Error::new(
                "the timestamps look like a spreadsheet's day numbers; format them as yyyy-mm-dd hh:mm:ss.000, or pass --time-unit",
            ));
        }
        let is_epoch = numbers.low.saturating_mul(unit.ns()) / Unit::Seconds.ns() >= *EPOCH_SECONDS.start();
        if numbers.count > 0 && mixed.is_none() {
            context
                .assumptions
                .add("time", format!("in {unit}{} (--time-unit)", if is_epoch { " since 1970" } else { "" }));
            // Of merged files, the one with the most plausible units decides which ones `check` tries.
            if known.is_none() && guesses.len() > context.time_units.len() {
                context.time_units = guesses;
            }
        }
        Ok(Clock {
            unit,
            scale: if is_epoch { Scale::Absolute } else { Scale::Relative },
            accepts_fractions: known.is_some() || unit != Unit::Nanoseconds,
            is_logical: numbers.count > 0 && !is_epoch && numbers.span() < SHORTEST_HISTORY_NS / unit.ns(),
            ttl_unit: options.ttl_unit,
            previous_ns: None,
            has_advanced: false,
            is_trusted: options.order == Some(Order::Time),
            format: options.time_format.clone(),
            has_zones: !options.zones.is_empty(),
        })
    }

    /// Reads a timestamp, in nanoseconds. The unmapped fields of its record may hold its date or its zone.
    /// Fails if it cannot be compared with the first timestamp.
    pub(super) fn time(
        &mut self,
        value: &Datum<'_>,
        unmapped: &UnmappedFields<'_>,
        context: &mut Context,
    ) -> Result<i64, String> {
        let (ns, scale) = match Decimal::of(value).filter(|_| self.format.is_none()) {
            Some(number) => (self.number(number, value, context)?, self.scale),
            None => self.text(value, unmapped, context)?,
        };
        match *context.scale.get_or_insert(scale) {
            first if first == scale => Ok(ns),
            first => Err(format!(
                "the time {value} is {}, but the first one is {}; write them alike",
                scale.describe(),
                first.describe()
            )),
        }
    }

    /// Reads a numeric timestamp.
    #[inline]
    fn number(&self, number: Decimal, value: &Datum<'_>, context: &mut Context) -> Result<i64, String> {
        let mut unit = self.unit;
        // One program may write seconds since 1970, and another milliseconds.
        if self.scale == Scale::Absolute
            && !EPOCH_SECONDS.contains(&seconds(number.whole, unit))
            && let Some(own) = epoch_unit(number.whole)
        {
            context.assumptions.add("time", "since 1970, each in the unit that makes it a recent date");
            context.has_mixed_units = true;
            unit = own;
        }
        if number.billionths > 0 && !self.accepts_fractions && unit == self.unit {
            return Err(format!(
                "the time {value} has a fraction, so it is not in nanoseconds; pass --time-unit"
            ));
        }
        context.has_numeric_times = true;
        number
            .ns(unit)
            .ok_or_else(|| format!("the time {value} is too large to be in {unit}; check --time-unit"))
    }

    /// Parses a whole text as a timestamp, in the layout of `--time-format` if there is one.
    fn parse(&self, text: String) -> Option<ParsedTime> {
        let (ns, scale) = match &self.format {
            Some(format) => {
                let (ns, scale, length) = formatted(&text, format)?;
                (length == text.len()).then_some((ns, scale))?
            }
            None => stamp(&text)?,
        };
        Some(ParsedTime { text, ns, scale })
    }

    /// Parses a timestamp together with the date and the zone that its record has in other fields, as in
    /// `date=2025-03-04 time=10:00:00 tz=+01:00`.
    fn parse_with_date_and_zone(
        &self,
        value: &Datum<'_>,
        unmapped: &UnmappedFields<'_>,
    ) -> Option<ParsedTime> {
        let mut time = self.parse(value.plain().into_owned());
        if time.as_ref().is_none_or(|time| time.scale == Scale::Dateless) {
            time = unmapped.date().and_then(|date| self.parse(format!("{date} {}", value.plain()))).or(time);
        }
        let time = time?;
        let lacks_zone = time.scale != Scale::Absolute && zone(&time.text).is_none();
        let zoned = lacks_zone.then(|| self.parse(format!("{} {}", time.text, unmapped.zone()?))).flatten();
        zoned.or(Some(time))
    }

    /// Reads a timestamp that is written as text. Fails if what it lacks, its zone or its date, may differ
    /// between lines.
    fn text(
        &mut self,
        value: &Datum<'_>,
        unmapped: &UnmappedFields<'_>,
        context: &mut Context,
    ) -> Result<(i64, Scale), String> {
        let parsed = self.parse_with_date_and_zone(value, unmapped);
        let ParsedTime { text, mut ns, scale } = parsed.ok_or_else(|| match self.format {
            Some(_) => format!("the time {value} does not have the layout of --time-format"),
            None => format!(
                "cannot read the time {value}: write ISO 8601, such as 2025-03-04T09:00:01.250Z, or a number without separators or an exponent; or give its layout, as in --time-format '%d/%m/%Y %T%.f'"
            ),
        })?;
        // The offset of a name such as `CET` is not looked up, so all times must have the same one.
        if let Some(zone) = zone(&text).filter(|_| scale != Scale::Absolute) {
            let first = context.zone.get_or_insert_with(|| zone.to_owned());
            if first != zone && !self.has_zones {
                return Err(format!(
                    "the time {value} is in {zone}, but another is in {first}; convert them to one zone, or pass --zone for each host"
                ));
            }
        } else if self.may_repeat_an_hour(ns, scale, context) {
            context.step_back = Some(value.to_string());
        }
        if scale != Scale::Absolute && self.format.is_none() {
            context.date_and_zone_candidates.require_constant(unmapped, scale, self.has_zones)?;
        }
        let previous_ns = self.previous_ns.or(context.first_ns);
        if scale == Scale::Yearless {
            // Around New Year, the nearest reading lies in another year. These times are placed in a leap
            // year.
            let years = [0, -366, 366].map(|days| ns + days * DAY_NS);
            ns = previous_ns
                .and_then(|previous_ns| years.into_iter().min_by_key(|year| year.abs_diff(previous_ns)))
                .unwrap_or(ns);
        } else if scale == Scale::Dateless
            && self.previous_ns.is_some_and(|previous_ns| ns < previous_ns - DAY_NS / 2)
        {
            // A step back of over half a day, as from `23:59:58` to `00:00:03`, is more likely a step past
            // midnight.
            return Err(format!(
                "the time {value} may be on the next day; log the date, or cut the log at midnight"
            ));
        }
        self.has_advanced |= self.previous_ns.is_some_and(|previous_ns| previous_ns < ns);
        (self.previous_ns, context.first_ns) = (Some(ns), context.first_ns.or(Some(ns)));
        let reading = match scale {
            Scale::Local if self.format.is_some() => "without a time zone, all read as UTC",
            Scale::Absolute if self.format.is_some() => "in the layout of --time-format",
            Scale::Local => "ISO 8601 without a time zone, all read as UTC",
            Scale::Yearless => "without a year or a time zone, all in the same zone",
            Scale::Dateless => "without a date or a time zone, all on the same day in the same zone",
            _ => "ISO 8601",
        };
        context.assumptions.add("time", reading);
        Ok((ns, scale))
    }

    /// Returns `true` if a time without a zone has gone back as it does when daylight saving time ends.
    fn may_repeat_an_hour(&self, ns: i64, scale: Scale, context: &Context) -> bool {
        let Some(previous_ns) = self.previous_ns.filter(|_| scale != Scale::Absolute && !self.is_trusted)
        else {
            return false;
        };
        // A file with several hosts goes back for other reasons, so only the usual dates count there.
        let is_one_host = !context.labels.files.is_empty() && !context.has_spans && self.has_advanced;
        repeats_an_hour(previous_ns, ns) && (is_one_host || may_end_daylight_saving_time(ns, scale))
    }

    /// Reads a TTL, in nanoseconds. A bare number has the unit in its field's name, or else that of the
    /// timestamps.
    pub(super) fn ttl(
        &mut self,
        value: &Datum<'_>,
        named: Option<Unit>,
        context: &mut Context,
    ) -> Result<i64, String> {
        let Some(number) = Decimal::of(value) else {
            return with_unit(value).map_err(|cause| format!("cannot read the ttl {value}: {cause}"));
        };
        context.has_bare_ttls |= named.is_none();
        let unit = named.or(self.ttl_unit).unwrap_or_else(|| self.guess_ttl_unit(number, context));
        number
            .ns(unit)
            .ok_or_else(|| format!("the ttl {value} is too large to be in {unit}; check --ttl-unit"))
    }

    /// Takes the unit of the timestamps for that of all TTLs. If that makes this TTL an unusual one, the
    /// units that would not become other readings: `ttl=30` beside times in milliseconds may mean 30 s.
    fn guess_ttl_unit(&mut self, ttl: Decimal, context: &mut Context) -> Unit {
        let is_usual = |unit: &Unit| ttl.ns(*unit).is_some_and(|ns| USUAL_TTL_NS.contains(&ns));
        if !self.is_logical && !is_usual(&self.unit) {
            context.ttl_units =
                [self.unit].into_iter().chain(Unit::ALL.iter().copied().filter(is_usual)).collect();
        }
        context.assumptions.add("ttl", format!("in {} (--ttl-unit)", self.unit));
        *self.ttl_unit.insert(self.unit)
    }
}

/// Returns `true` unless what a local time shows of its date rules out the usual ends of daylight saving time: the
/// last Sunday of October in Europe, and the first of November in North America and of April in the south.
fn may_end_daylight_saving_time(ns: i64, scale: Scale) -> bool {
    // Where clocks go back at midnight, the repeated hour is the last of the day before.
    let time = DateTime::from_timestamp_nanos(ns.saturating_add(DAY_NS / 24));
    match scale {
        Scale::Local => time.weekday() == Weekday::Sun && [4, 10, 11].contains(&time.month()),
        // Without a year, any day of those weeks may be the Sunday.
        Scale::Yearless => matches!((time.month(), time.day()), (10, 25..) | (4 | 11, ..=8)),
        _ => true,
    }
}

/// Returns `true` if two local times follow each other as they can when daylight saving time ends.
pub(super) fn repeats_an_hour(previous_ns: i64, ns: i64) -> bool {
    let [previous, time] = [previous_ns, ns].map(DateTime::from_timestamp_nanos);
    // Clocks go back at night, and both times then lie in the repeated hour. A step of less than a minute is
    // taken for lines that were written out of order.
    (60..3_600).contains(&(previous - time).num_seconds())
        && time.hour() == previous.hour()
        && matches!(time.hour(), 0..=3 | 23)
}

/// Returns a number that grows with a timestamp, without the checks of a [`Clock`].
pub(super) fn magnitude(value: &Datum<'_>) -> Option<f64> {
    let number = Decimal::of(value).map(|number| number.whole as f64 + number.billionths as f64 / 1e9);
    number.or_else(|| stamp(value.text()?).map(|(ns, _)| ns as f64))
}

/// Reads the length of a hold, in nanoseconds.
pub(super) fn held(value: &Datum<'_>, unit: Option<Unit>) -> Result<i64, String> {
    match (Decimal::of(value), unit) {
        (Some(number), Some(unit)) => {
            number.ns(unit).ok_or_else(|| format!("the duration {value} is too large"))
        }
        (Some(_), None) => {
            Err(format!("the duration {value} has no unit; add one to its name, as in held_ms"))
        }
        (None, _) => with_unit(value).map_err(|cause| format!("cannot read the duration {value}: {cause}")),
    }
}

/// Reads a duration such as `1.5s`, in nanoseconds.
fn with_unit(value: &Datum<'_>) -> Result<i64, String> {
    let text = value.text().unwrap_or_default();
    duration::parse(text).map_err(|cause| {
        if text.contains(',') {
            "write a decimal point, and no thousands separator; for a table, pass --decimal-mark comma"
                .to_owned()
        } else {
            cause.to_string()
        }
    })
}
