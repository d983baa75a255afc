//! Timestamps and TTLs: ISO 8601, epoch times, and numbers whose unit must be inferred.

use std::ops::RangeInclusive;

use chrono::{DateTime, FixedOffset, NaiveDateTime};
use fencepost_linear::duration;

use super::Context;
use super::datum::Datum;
use crate::error::{Error, Result};
use crate::options::{Options, Unit};

/// The years 2010 to 2040, in seconds since the Unix epoch.
pub(crate) const EPOCH_SECONDS: RangeInclusive<i64> = 1_262_304_000..=2_240_000_000;
/// The same years as a spreadsheet counts them, in days since 1900.
const SPREADSHEET_DAYS: RangeInclusive<i64> = 40_179..=51_500;
/// Numbers are not taken for epoch times if that puts them more than a day apart on average.
const LONGEST_GAP_NS: i64 = 86_400_000_000_000;
/// A history that seems to be shorter than this probably has another time unit.
const SHORTEST_HISTORY_NS: i64 = 1_000_000;
/// A TTL outside this range, 100 ms to 2 h, may have another unit.
const USUAL_TTL_NS: RangeInclusive<i64> = 100_000_000..=7_200_000_000_000;

/// A summary of the numbers in a column.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Numbers {
    count: i64,
    low: i64,
    high: i64,
    has_fraction: bool,
}

impl Numbers {
    pub(super) fn add(&mut self, value: &Datum<'_>) {
        if let Some(Decimal { whole, billionths }) = Decimal::of(value) {
            *self = self.and(Numbers { count: 1, low: whole, high: whole, has_fraction: billionths > 0 });
        }
    }

    pub(super) fn and(self, other: Numbers) -> Numbers {
        match (self.count, other.count) {
            (0, _) => other,
            (_, 0) => self,
            _ => Numbers {
                count: self.count + other.count,
                low: self.low.min(other.low),
                high: self.high.max(other.high),
                has_fraction: self.has_fraction || other.has_fraction,
            },
        }
    }

    fn span(self) -> i64 {
        self.high.saturating_sub(self.low)
    }

    fn are_epoch_times(self, unit: Unit) -> bool {
        let is_recent = |number: i64| EPOCH_SECONDS.contains(&(number / (Unit::Seconds.ns() / unit.ns())));
        is_recent(self.low) && is_recent(self.high) && self.span() / self.count <= LONGEST_GAP_NS / unit.ns()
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

#[derive(Clone, Copy)]
struct Decimal {
    whole: i64,
    billionths: i64,
}

impl Decimal {
    #[inline]
    fn of(value: &Datum<'_>) -> Option<Decimal> {
        if let Some(whole) = value.integer() {
            return Some(Decimal { whole, billionths: 0 });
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

    #[inline]
    fn ns(self, unit: Unit) -> Option<i64> {
        self.whole.checked_mul(unit.ns())?.checked_add(self.billionths * unit.ns() / 1_000_000_000)
    }
}

/// A kind of timestamp. Timestamps of different kinds cannot be compared.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Scale {
    Relative,
    Absolute,
    Local,
}

impl Scale {
    fn describe(self) -> &'static str {
        match self {
            Scale::Relative => "a plain number",
            Scale::Absolute => "an epoch time or a date with a time zone",
            Scale::Local => "a date without a time zone",
        }
    }
}

/// The reader of one file's timestamps and TTLs.
pub(super) struct Clock {
    unit: Unit,
    /// The scale of numeric timestamps.
    scale: Scale,
    accepts_fractions: bool,
    /// Whether the timestamps are too close together to be real, so that no TTL is unusual.
    is_logical: bool,
    ttl_unit: Option<Unit>,
}

impl Clock {
    pub(super) fn new(
        (numbers, named): (Numbers, Option<Unit>),
        options: &Options,
        context: &mut Context,
    ) -> Result<Clock> {
        let (known, guesses) = (options.time_unit.or(named), numbers.units());
        let unit = known.unwrap_or(guesses[0]);
        if known.is_none()
            && numbers.has_fraction
            && [numbers.low, numbers.high].iter().all(|it| SPREADSHEET_DAYS.contains(it))
        {
            return Err(Error::new(
                "the timestamps look like a spreadsheet's day numbers; format them as yyyy-mm-dd hh:mm:ss.000, or pass --time-unit",
            ));
        }
        let is_epoch = numbers.low.saturating_mul(unit.ns()) / Unit::Seconds.ns() >= *EPOCH_SECONDS.start();
        if numbers.count > 0 {
            context
                .assumptions
                .add("time", format!("in {unit}{} (--time-unit)", if is_epoch { " since 1970" } else { "" }));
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
        })
    }

    /// Reads a timestamp, in nanoseconds.
    pub(super) fn time(&self, value: &Datum<'_>, context: &mut Context) -> Result<i64, String> {
        let (ns, scale) = if let Some(number) = Decimal::of(value) {
            if number.billionths > 0 && !self.accepts_fractions {
                return Err(format!(
                    "the time {value} has a fraction, so it is not in nanoseconds; pass --time-unit"
                ));
            }
            context.has_numeric_times = true;
            (
                number.ns(self.unit).ok_or_else(|| {
                    format!("the time {value} is too large to be in {}; check --time-unit", self.unit)
                })?,
                self.scale,
            )
        } else {
            let expected = || {
                format!(
                    "cannot read the time {value}: write ISO 8601, such as 2025-03-04T09:00:01.250Z, or a number without separators or an exponent"
                )
            };
            let (ns, scale) = value.text().and_then(date).ok_or_else(expected)?;
            context.assumptions.add(
                "time",
                if scale == Scale::Local {
                    "ISO 8601 without a time zone, all read as UTC"
                } else {
                    "ISO 8601"
                },
            );
            (ns, scale)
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

    /// Reads a TTL, in nanoseconds. A bare number has the unit in its field's name, or else that of the timestamps.
    pub(super) fn ttl(
        &mut self,
        value: &Datum<'_>,
        named: Option<Unit>,
        context: &mut Context,
    ) -> Result<i64, String> {
        let Some(number) = Decimal::of(value) else {
            return duration::parse(value.text().unwrap_or_default())
                .map_err(|cause| format!("cannot read the ttl {value}: {cause}"));
        };
        context.has_bare_ttls |= named.is_none();
        let unit = named.or(self.ttl_unit).unwrap_or_else(|| self.guess_ttl_unit(number, context));
        number
            .ns(unit)
            .ok_or_else(|| format!("the ttl {value} is too large to be in {unit}; check --ttl-unit"))
    }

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

/// Parses a date that starts with the year, and its time of day.
pub(crate) fn date(text: &str) -> Option<(i64, Scale)> {
    if let Ok(time) = DateTime::parse_from_rfc3339(text) {
        return Some((time.timestamp_nanos_opt()?, Scale::Absolute));
    }
    let text = text.replace(',', ".").replace('/', "-");
    let (day, time) = text.split_once(['T', 't', ' '])?;
    let text = format!("{day}T{time}");
    // PostgreSQL writes an offset without minutes.
    let zoned =
        text.parse::<DateTime<FixedOffset>>().or_else(|_| DateTime::parse_from_str(&text, "%FT%T%.f%#z"));
    match zoned {
        Ok(time) => Some((time.timestamp_nanos_opt()?, Scale::Absolute)),
        Err(_) => Some((text.parse::<NaiveDateTime>().ok()?.and_utc().timestamp_nanos_opt()?, Scale::Local)),
    }
}
