//! Parses and formats quantities: `10s`, `8s..20s`, `3`, `1..3`.
//!
//! All values are integers, with durations in nanoseconds, so that runs do not depend on floating-point rounding. A
//! single value is a range of one element.

use std::borrow::Cow;
use std::fmt;
use std::ops::Range;

use fencepost_linear::duration::{self, DurationError};

use crate::nearest::did_you_mean;

/// An inclusive range. Durations are in nanoseconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Span {
    /// The smallest value.
    pub low: i64,
    /// The largest value, never below `low`.
    pub high: i64,
}

impl Span {
    /// Creates a span of one value.
    pub const fn exactly(value: i64) -> Span {
        Span { low: value, high: value }
    }

    /// Returns `true` if the span has exactly one value.
    pub const fn is_single(self) -> bool {
        self.low == self.high
    }

    /// Returns `true` if the span contains `value`.
    pub const fn contains(self, value: i64) -> bool {
        self.low <= value && value <= self.high
    }

    /// Formats the span for prose: `8 to 20 s`, `500 ms to 4 s`, `3`.
    pub fn in_prose(self, kind: Kind) -> String {
        let spaced = |value| {
            let text = kind.written(value);
            let unit =
                if kind == Kind::Duration { text.find(|c: char| c.is_ascii_alphabetic()) } else { None };
            let (number, unit) = text.split_at(unit.unwrap_or(text.len()));
            (number.to_owned(), unit.to_owned())
        };
        let joined = |number: &str, unit: &str| match unit {
            "" => number.to_owned(),
            unit => format!("{number} {unit}"),
        };
        let ((low, low_unit), (high, high_unit)) = (spaced(self.low), spaced(self.high));
        let high_text = joined(&high, &high_unit);
        if self.is_single() {
            high_text
        } else if low_unit == high_unit {
            format!("{low} to {high_text}")
        } else {
            format!("{} to {high_text}", joined(&low, &low_unit))
        }
    }

    /// Formats the span in scenario file syntax.
    pub fn written(self, kind: Kind) -> String {
        if self.is_single() {
            kind.written(self.low)
        } else {
            format!("{}..{}", kind.written(self.low), kind.written(self.high))
        }
    }
}

/// The type of a quantity.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Kind {
    /// A non-negative integer.
    Count,
    /// A signed integer.
    Integer,
    /// A length of time in nanoseconds.
    Duration,
    /// One of these words, stored as its index.
    Choice(&'static [&'static str]),
}

impl Kind {
    /// Formats a value in scenario file syntax.
    pub fn written(self, value: i64) -> String {
        match self {
            Kind::Count | Kind::Integer => value.to_string(),
            Kind::Duration => written_duration(value),
            Kind::Choice(words) => {
                usize::try_from(value).ok().and_then(|word| words.get(word)).unwrap_or(&"?").to_string()
            }
        }
    }

    /// Describes the type and a range: `duration from 1ms to 10 years`.
    pub fn within(self, allowed: Span) -> String {
        match self {
            Kind::Choice(words) => one_of(words),
            Kind::Count | Kind::Integer if allowed.high == INTEGER_MAX => {
                format!("{self} from {}", self.written(allowed.low))
            }
            Kind::Duration if allowed.low == -DURATION_MAX => format!("{self} up to 10 years, either sign"),
            Kind::Duration if allowed.high == DURATION_MAX => {
                format!("{self} from {} to 10 years", self.written(allowed.low))
            }
            _ => format!("{self} from {} to {}", self.written(allowed.low), self.written(allowed.high)),
        }
    }

    /// Describes the accepted syntax, with an example.
    pub fn expected(self) -> Cow<'static, str> {
        match self {
            Kind::Count => "a count such as 3, or a range such as \"1..3\"".into(),
            Kind::Integer => "an integer such as -20, or a range such as \"-20..20\"".into(),
            Kind::Duration => "a duration such as \"10s\", or a range such as \"8s..20s\"".into(),
            Kind::Choice(words) => one_of(words).into(),
        }
    }
}

impl fmt::Display for Kind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Kind::Count => "count",
            Kind::Integer => "integer",
            Kind::Duration => "duration",
            Kind::Choice(_) => "choice",
        })
    }
}

/// The time units used in output and their lengths in nanoseconds, in ascending order.
pub(crate) const UNITS: [(&str, i64); 6] = [
    ("ns", 1),
    ("us", 1_000),
    ("ms", 1_000_000),
    ("s", 1_000_000_000),
    ("min", 60_000_000_000),
    ("h", 3_600_000_000_000),
];

/// The maximum duration, ten years. The sum of several still fits in 64 bits.
pub const DURATION_MAX: i64 = 10 * 365 * 24 * 3_600_000_000_000;

/// The maximum integer, up to which JSON parsers are exact.
pub const INTEGER_MAX: i64 = 1 << 53;

/// A millisecond and a second, in nanoseconds.
pub const MS: i64 = 1_000_000;
pub const SECOND: i64 = 1_000 * MS;

/// Converts a duration to nanoseconds, saturating.
pub fn nanos(duration: std::time::Duration) -> i64 {
    i64::try_from(duration.as_nanos()).unwrap_or(i64::MAX)
}

/// Common unsupported unit names, each with the unit to suggest.
const UNIT_SUGGESTIONS: [(&str, &str); 20] = [
    ("sec", "s"),
    ("secs", "s"),
    ("second", "s"),
    ("seconds", "s"),
    ("S", "s"),
    ("mins", "min"),
    ("minute", "min"),
    ("minutes", "min"),
    ("hr", "h"),
    ("hrs", "h"),
    ("hour", "h"),
    ("hours", "h"),
    ("msec", "ms"),
    ("millis", "ms"),
    ("milliseconds", "ms"),
    ("μs", "us"),
    ("usec", "us"),
    ("micros", "us"),
    ("nsec", "ns"),
    ("nanos", "ns"),
];

/// An error from parsing a quantity.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct QuantityError {
    /// The offending byte range.
    pub at: Range<usize>,
    /// The error message.
    pub message: String,
    /// A suggested correction.
    pub help: Option<String>,
}

impl QuantityError {
    fn new(at: Range<usize>, message: impl Into<String>) -> QuantityError {
        QuantityError { at, message: message.into(), help: None }
    }

    /// Returns `true` if the message says only what was expected, and does not quote the value.
    pub fn is_expectation(&self) -> bool {
        self.message.starts_with("expected ")
    }

    fn help(mut self, help: impl Into<String>) -> QuantityError {
        self.help = Some(help.into());
        self
    }

    /// Moves the range, from a position in a part of the text to one in all of it.
    fn shifted(mut self, by: usize) -> QuantityError {
        self.at = self.at.start + by..self.at.end + by;
        self
    }
}

/// Parses a value or a range `a..b`. Spaces around either end are allowed.
pub fn parse(kind: Kind, text: &str) -> Result<Span, QuantityError> {
    let dots = text.find("..").filter(|_| !matches!(kind, Kind::Choice(_)));
    let Some(dots) = dots else {
        return value(kind, text, 0..text.len()).map(Span::exactly);
    };
    let high_start = dots + 2;
    if text[high_start..].starts_with(['=', '.']) {
        let plain = format!("{}..{}", text[..dots].trim(), text[high_start + 1..].trim());
        return Err(QuantityError::new(dots..high_start + 1, "a range is written with two dots")
            .help(format!("both ends are included: write `{plain}`")));
    }
    let low = value(kind, text, 0..dots).map_err(|error| suggest_missing_unit(error, kind, text, dots))?;
    let high = value(kind, text, high_start..text.len())?;
    if low > high {
        let swapped = Span { low: high, high: low }.written(kind);
        return Err(QuantityError::new(0..text.len(), "the range ends before it begins")
            .help(format!("the smaller end comes first: `{swapped}`")));
    }
    Ok(Span { low, high })
}

/// For input such as `8..20s`, suggests repeating the second unit if that gives a valid range.
fn suggest_missing_unit(error: QuantityError, kind: Kind, text: &str, dots: usize) -> QuantityError {
    let (low, high) = (text[..dots].trim(), text[dots + 2..].trim());
    let unit = high.trim_start_matches(|c: char| c.is_ascii_digit() || c == '.' || c == '-');
    let plain = |number: &str| !number.is_empty() && number.bytes().all(|b| b.is_ascii_digit() || b == b'.');
    if kind != Kind::Duration || !plain(low) || unit.is_empty() {
        return error;
    }
    let meant = format!("{low}{unit}..{high}");
    match parse(kind, &meant) {
        Ok(_) => error.help(format!("each end needs a unit: `{meant}`")),
        Err(_) => error.help(format!("each end needs a unit; the units are {}", all_units())),
    }
}

/// Parses the single value in a `part` of `text`. An error's range refers to all of `text`.
fn value(kind: Kind, text: &str, part: Range<usize>) -> Result<i64, QuantityError> {
    let raw = &text[part.clone()];
    let start = part.start + (raw.len() - raw.trim_start_matches(' ').len());
    let word = raw.trim_matches(' ');
    if word.is_empty() {
        // For an empty part, point at the whole text.
        return Err(QuantityError::new(0..text.len(), format!("expected {}", kind.expected())));
    }
    let number = match kind {
        Kind::Count | Kind::Integer => integer(kind, word),
        Kind::Duration => duration(word),
        Kind::Choice(words) => choice(words, word),
    };
    number.map_err(|error| error.shifted(start))
}

fn integer(kind: Kind, word: &str) -> Result<i64, QuantityError> {
    let digits = word.strip_prefix('-').unwrap_or(word);
    if digits.is_empty() || !digits.bytes().all(|b| b.is_ascii_digit()) {
        let error = QuantityError::new(0..word.len(), format!("expected {}", kind.expected()));
        let is_duration = duration(word).is_ok();
        return Err(if is_duration { error.help("it takes no unit") } else { error });
    }
    let number = word.parse::<i64>().ok().filter(|number| (-INTEGER_MAX..=INTEGER_MAX).contains(number));
    number.ok_or_else(|| {
        QuantityError::new(0..word.len(), format!("`{word}` is too large: at most {INTEGER_MAX}"))
    })
}

fn one_of(words: &[&str]) -> String {
    format!("one of: {}", words.join(", "))
}

fn choice(words: &[&str], word: &str) -> Result<i64, QuantityError> {
    let found = words.iter().position(|known| *known == word);
    found.and_then(|index| i64::try_from(index).ok()).ok_or_else(|| QuantityError {
        at: 0..word.len(),
        message: format!("expected {}", one_of(words)),
        help: did_you_mean(word, words.iter().copied()),
    })
}

fn duration(word: &str) -> Result<i64, QuantityError> {
    match duration::parse(word) {
        Ok(ns) if ns.abs() <= DURATION_MAX => Ok(ns),
        Ok(_) | Err(DurationError::TooLong) => Err(QuantityError::new(
            0..word.len(),
            format!("`{word}` is too long: a duration is at most 10 years"),
        )),
        Err(DurationError::TooFine { number }) => {
            Err(QuantityError::new(number, format!("`{word}` is finer than a nanosecond"))
                .help("time is counted in whole nanoseconds"))
        }
        Err(DurationError::Unit { number, unit }) => Err(unit_error(word, number, unit)),
        Err(_) => {
            let error = QuantityError::new(0..word.len(), format!("expected {}", Kind::Duration.expected()));
            Err(if word.starts_with('+') { error.help("leave out the `+`") } else { error })
        }
    }
}

fn all_units() -> String {
    UNITS.map(|(name, _)| name).join(", ")
}

/// Explains a missing or unknown unit. The ranges locate the number and the unit in `word`.
fn unit_error(word: &str, number_at: Range<usize>, unit_at: Range<usize>) -> QuantityError {
    let (number, unit, all) = (&word[number_at.clone()], &word[unit_at.clone()], all_units());
    if unit.is_empty() {
        return QuantityError::new(number_at, format!("`{number}` has no unit")).help(format!(
            "write `{number}s` for seconds or `{number}ms` for milliseconds; the units are {all}"
        ));
    }
    if unit == "," {
        return QuantityError::new(unit_at, "a number cannot contain a comma")
            .help("write `1.5s` or `1500ms`");
    }
    let meant = UNIT_SUGGESTIONS.iter().find(|(foreign, _)| *foreign == unit).map(|(_, own)| *own);
    let help = match meant {
        Some(own) => format!("write `{number}{own}`; the units are {all}"),
        None => match did_you_mean(unit, UNITS.map(|(name, _)| name)) {
            Some(suggestion) => format!("{suggestion} the units are {all}"),
            None => format!("the units are {all}"),
        },
    };
    QuantityError::new(unit_at, format!("`{unit}` is not a unit of time")).help(help)
}

/// Formats a duration losslessly in the largest unit with a nonzero integer part: `6.3s`, `500ms`, `30min`.
pub fn written_duration(ns: i64) -> String {
    let sign = if ns < 0 { "-" } else { "" };
    let magnitude = ns.unsigned_abs();
    if magnitude == 0 {
        return "0s".to_owned();
    }
    // Use minutes and hours only for exact multiples, to avoid output such as `0.1083h`.
    for (unit, unit_ns) in UNITS.iter().rev() {
        let unit_ns = unit_ns.unsigned_abs();
        let is_multiple = magnitude.is_multiple_of(unit_ns);
        let allows_fraction = !matches!(*unit, "min" | "h");
        if magnitude < unit_ns || !(is_multiple || allows_fraction) {
            continue;
        }
        let (whole, rest) = (magnitude / unit_ns, magnitude % unit_ns);
        if rest == 0 {
            return format!("{sign}{whole}{unit}");
        }
        let places = unit_ns.ilog10() as usize;
        let fraction = format!("{rest:0places$}");
        return format!("{sign}{whole}.{}{unit}", fraction.trim_end_matches('0'));
    }
    format!("{sign}{magnitude}ns")
}
