//! Parses timestamps that are written as text, to nanoseconds and a [`Scale`] that says what the text left
//! out.
//!
//! ```text
//! 2025-03-04T09:00:00+01:00    Absolute
//! 2025-03-04 09:00:00,120      Local      read as if in UTC
//! Mar  4 09:00:00              Yearless   placed in 1904
//! 09:00:00.120                 Dateless   placed in 1900
//! ```
//!
//! `time` calls this for the `time` field of a record, and `find` locates a timestamp within a line.

pub(crate) mod find;

use std::borrow::Cow;

use chrono::format::{Item, Numeric, Parsed, StrftimeItems, parse_and_remainder};
use chrono::{DateTime, FixedOffset, NaiveDate, NaiveDateTime, NaiveTime};

use crate::labels::{DATELESS_YEAR, YEARLESS_YEAR};
use find::find;

/// The day of the year for a time without a date. A zone's offset cannot move the second into another year.
const DATELESS_DAY: u32 = 2;

/// A kind of timestamp. Timestamps of different kinds cannot be compared.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Scale {
    /// A number that counts from an unknown start, as on a monotonic clock.
    Relative,
    /// A time since 1970, or a date with an offset.
    Absolute,
    /// A date and a time without an offset.
    Local,
    /// A month, a day and a time, as in syslog and klog.
    Yearless,
    /// A time of day alone.
    Dateless,
}

impl Scale {
    pub(super) fn describe(self) -> &'static str {
        match self {
            Scale::Relative => "a plain number",
            Scale::Absolute => "an epoch time or a date with a time zone",
            Scale::Local => "a date without a time zone",
            Scale::Yearless => "a date without a year",
            Scale::Dateless => "a time of day without a date",
        }
    }
}

/// Returns the zone that ends a timestamp, such as `CET` or `Europe/Paris`. Its offset is not looked up, so
/// such a time counts as local. `UTC` and `GMT` are not returned, because they are read as offsets.
pub(super) fn zone(text: &str) -> Option<&str> {
    let (_, word) = text.rsplit_once(' ')?;
    let is_abbreviation = word.len() >= 3 && word.bytes().all(|byte| byte.is_ascii_uppercase());
    let is_region = word.contains('/') && word.starts_with(|c: char| c.is_ascii_uppercase());
    (is_region || (is_abbreviation && !["UTC", "GMT"].contains(&word))).then_some(word)
}

/// Rewrites a timestamp so that chrono can parse it: removes the name of a zone, turns `GMT+1` into `+01:00`,
/// and turns `09:00:00:450` into `09:00:00.450`.
fn regularized(text: &str) -> Cow<'_, str> {
    let mut text = Cow::Borrowed(zone(text).map_or(text, |zone| text[..text.len() - zone.len()].trim_end()));
    if let Some((time, offset)) = text.split_once("UTC").or_else(|| text.split_once("GMT")) {
        let (sign, digits) = offset.split_at_checked(1).unwrap_or(("+", "0"));
        let (hours, minutes) =
            digits.split_once(':').or_else(|| digits.split_at_checked(2)).unwrap_or((digits, ""));
        text = format!("{}{sign}{hours:0>2}:{minutes:0>2}", time.trim_end()).into();
    }
    let is_millis = |(at, _): &(usize, &str)| {
        text.as_bytes()[at + 1..].iter().take_while(|byte| byte.is_ascii_digit()).count() == 3
    };
    if let Some((at, _)) = text.match_indices(':').nth(2).filter(is_millis) {
        text.to_mut().replace_range(at..=at, ".");
    }
    text
}

/// Parses a timestamp as loggers write it, even without a year or a date.
pub(super) fn stamp(text: &str) -> Option<(i64, Scale)> {
    // `find` knows more layouts, and respells them for `standard`.
    standard(text).or_else(|| standard(&find(text).filter(|found| found.span == (0..text.len()))?.text()))
}

/// Parses the start of a text with a `strftime` format. Also returns the number of bytes that this takes.
pub(super) fn formatted(text: &str, format: &str) -> Option<(i64, Scale, usize)> {
    let mut parsed = Parsed::new();
    let mut rest = text;
    for item in StrftimeItems::new(format) {
        rest = if matches!(item, Item::Numeric(Numeric::Nanosecond, _)) {
            // `%f` is a fraction, as in Python. Chrono would read `900` as 900 ns.
            let (digits, after) = rest.split_at(rest.bytes().take_while(u8::is_ascii_digit).count());
            parse_and_remainder(&mut parsed, &format!(".{digits}"), StrftimeItems::new("%.f")).ok()?;
            after
        } else {
            parse_and_remainder(&mut parsed, rest, std::iter::once(item)).ok()?
        };
    }
    let length = text.len() - rest.len();
    if parsed.offset().is_some() || parsed.timestamp().is_some() {
        return Some((parsed.to_datetime().ok()?.timestamp_nanos_opt()?, Scale::Absolute, length));
    }
    let (day, scale) = match (parsed.to_naive_date(), parsed.month(), parsed.day()) {
        (Ok(day), ..) => (day, Scale::Local),
        (_, Some(month), Some(day)) => (NaiveDate::from_ymd_opt(YEARLESS_YEAR, month, day)?, Scale::Yearless),
        (_, None, None) if parsed.ordinal().is_none() => {
            (NaiveDate::from_yo_opt(DATELESS_YEAR, DATELESS_DAY)?, Scale::Dateless)
        }
        _ => return None,
    };
    Some((day.and_time(parsed.to_naive_time().ok()?).and_utc().timestamp_nanos_opt()?, scale, length))
}

/// Parses a timestamp in one of the common layouts.
fn standard(text: &str) -> Option<(i64, Scale)> {
    if let Ok(time) = DateTime::parse_from_rfc3339(text) {
        return Some((time.timestamp_nanos_opt()?, Scale::Absolute));
    }
    let text = &*regularized(text);
    date(text).or_else(|| {
        let ns = |time: NaiveDateTime| time.and_utc().timestamp_nanos_opt();
        let text = text.replace(',', ".");
        // Apache and nginx: `04/Mar/2025:09:00:00 +0100`
        if let Ok(time) = DateTime::parse_from_str(&text, "%d/%b/%Y:%T%.f %z") {
            return Some((time.timestamp_nanos_opt()?, Scale::Absolute));
        }
        if let Ok(time) = NaiveTime::parse_from_str(&text, "%T%.f") {
            return Some((
                ns(NaiveDate::from_yo_opt(DATELESS_YEAR, DATELESS_DAY)?.and_time(time))?,
                Scale::Dateless,
            ));
        }
        let with_year = format!("{YEARLESS_YEAR} {text}");
        let layouts = [
            // syslog: `Mar  4 09:00:00`
            (&with_year, "%Y %b %e %T%.f", Scale::Yearless),
            // klog: `0304 09:00:00.000000`
            (&with_year, "%Y %m%d %T%.f", Scale::Yearless),
            // Tomcat: `04-Mar-2025 09:00:00.120`
            (&text, "%d-%b-%Y %T%.f", Scale::Local),
            // Redis: `04 Mar 2025 09:00:00.120`
            (&text, "%d %b %Y %T%.f", Scale::Local),
            // The 12-hour clock: `2025-03-04 09:00:00 PM`
            (&text, "%F %I:%M:%S%.f %p", Scale::Local),
        ];
        layouts.into_iter().find_map(|(text, layout, scale)| {
            Some((ns(NaiveDateTime::parse_from_str(text, layout).ok()?)?, scale))
        })
    })
}

/// Parses a date that starts with the year, and its time of day, as in `2025/03/04 09:00:00,120`.
pub(crate) fn date(text: &str) -> Option<(i64, Scale)> {
    if let Ok(time) = DateTime::parse_from_rfc3339(text) {
        return Some((time.timestamp_nanos_opt()?, Scale::Absolute));
    }
    let text = text.replace(',', ".").replace('/', "-");
    let (day, time) = text.split_once(['T', 't', ' '])?;
    // The year must have four digits. Otherwise `04-03-25` would be in the year 4.
    let text = day.get(4..5).filter(|separator| *separator == "-").map(|_| format!("{day}T{time}"))?;
    // PostgreSQL writes an offset without minutes, as in `09:00:00+01`.
    let zoned =
        text.parse::<DateTime<FixedOffset>>().or_else(|_| DateTime::parse_from_str(&text, "%FT%T%.f%#z"));
    match zoned {
        Ok(time) => Some((time.timestamp_nanos_opt()?, Scale::Absolute)),
        Err(_) => Some((text.parse::<NaiveDateTime>().ok()?.and_utc().timestamp_nanos_opt()?, Scale::Local)),
    }
}
