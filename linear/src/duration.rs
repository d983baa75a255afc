//! The duration syntax of histories, flags and scenario files: `10 s`, `1.5s`, `1m30s`, `1h`, `PT30S`.

use std::ops::Range;

use thiserror::Error;

const SECOND: i64 = 1_000_000_000;

/// The accepted units and their lengths in nanoseconds.
pub const UNITS: &[(&str, i64)] = &[
    ("ns", 1),
    ("us", 1_000),
    ("µs", 1_000),
    ("ms", 1_000_000),
    ("s", SECOND),
    ("m", 60 * SECOND),
    ("min", 60 * SECOND),
    ("h", 3_600 * SECOND),
];
/// Months and years have no fixed length.
const ISO_DATE_UNITS: &[(&str, i64)] = &[("D", 86_400 * SECOND)];
const ISO_TIME_UNITS: &[(&str, i64)] = &[("S", SECOND), ("M", 60 * SECOND), ("H", 3_600 * SECOND)];

/// The reason a text is not a duration. Ranges are byte offsets into the text.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[allow(missing_docs, reason = "the error messages document the variants")]
pub enum DurationError {
    #[error("expected a duration such as 10s, 1.5s, 1m30s or PT30S")]
    Malformed,
    #[error("expected one of the units ns, us, ms, s, min and h")]
    Unit { number: Range<usize>, unit: Range<usize> },
    #[error("the duration is finer than a nanosecond")]
    TooFine { number: Range<usize> },
    #[error("the duration is too long")]
    TooLong,
}

/// Parses a duration, with an optional minus sign, into nanoseconds.
///
/// # Errors
/// Fails unless the text is an exact number of nanoseconds, with its units in descending order.
pub fn parse(text: &str) -> Result<i64, DurationError> {
    let start = usize::from(text.starts_with('-'));
    let ns = if text[start..].starts_with('P') { iso(text, start + 1)? } else { sum(text, start, UNITS)? };
    Ok(if start > 0 { -ns } else { ns })
}

fn iso(text: &str, start: usize) -> Result<i64, DurationError> {
    let part = |text, start, units| match sum(text, start, units) {
        Err(DurationError::Unit { .. }) => Err(DurationError::Malformed),
        other => other,
    };
    let Some(time) = text.find('T') else { return part(text, start, ISO_DATE_UNITS) };
    let days_ns = if time == start { 0 } else { part(&text[..time], start, ISO_DATE_UNITS)? };
    days_ns.checked_add(part(text, time + 1, ISO_TIME_UNITS)?).ok_or(DurationError::TooLong)
}

/// Adds up the one or more terms in `text[at..]`.
fn sum(text: &str, mut at: usize, units: &[(&str, i64)]) -> Result<i64, DurationError> {
    let run = |from: usize, accepts: fn(char) -> bool| {
        from..text[from..].find(|c| !accepts(c)).map_or(text.len(), |length| from + length)
    };
    let (mut total_ns, mut previous_unit_ns) = (0_i64, i64::MAX);
    loop {
        let number = run(at, |c| c.is_ascii_digit() || c == '.');
        let unit =
            run(run(number.end, char::is_whitespace).end, |c| !c.is_ascii_digit() && !c.is_whitespace());
        let digits = &text[number.clone()];
        let (whole, fraction) = digits.split_once('.').unwrap_or((digits, "0"));
        if whole.is_empty() || fraction.is_empty() || fraction.contains('.') {
            return Err(DurationError::Malformed);
        }
        let Some(&(_, unit_ns)) = units.iter().find(|(name, _)| *name == &text[unit.clone()]) else {
            return Err(DurationError::Unit { number, unit });
        };
        if unit_ns >= previous_unit_ns {
            return Err(DurationError::Malformed);
        }
        let fraction_ns = fraction_ns(fraction, unit_ns).ok_or(DurationError::TooFine { number })?;
        let add = |whole: i64| whole.checked_mul(unit_ns)?.checked_add(fraction_ns)?.checked_add(total_ns);
        total_ns = whole.parse().ok().and_then(add).ok_or(DurationError::TooLong)?;
        (at, previous_unit_ns) = (run(unit.end, char::is_whitespace).end, unit_ns);
        if at == text.len() {
            return Ok(total_ns);
        }
    }
}

/// Converts decimal places of a unit. Returns `None` unless they are a whole number of nanoseconds.
fn fraction_ns(digits: &str, unit_ns: i64) -> Option<i64> {
    let digits = digits.trim_end_matches('0');
    let scale = 10_i128.checked_pow(digits.len().try_into().ok()?)?;
    let scaled = digits.parse::<i128>().unwrap_or(0).checked_mul(unit_ns.into())?;
    (scaled % scale == 0).then_some((scaled / scale) as i64)
}
