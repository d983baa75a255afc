//! Replaces the parts of a value that differ between two correct runs: times and random identifiers.
//!
//! The comparison masks every value before it compares two runs. For an audit that starts at 2026-03-01
//! 12:00:00:
//!
//! ```text
//! 2026-03-01 12:00:07             <time>
//! 2026-03-31 12:00:03             <time +720 h>
//! INV-7318002 9f86d081884c7d65    INV-7318002 <random>
//! ```
//!
//! Each part is replaced where it stands, so that a missing entry in a list of them still shows. A time far
//! from the present keeps its rough distance, so that a due date which was moved twice differs from one moved
//! once.
//!
//! The same recognition of times serves to find leases, and to move stored times back when time is skipped.

use std::sync::LazyLock;
use std::time::Duration;

use chrono::{DateTime, Datelike, NaiveDateTime, TimeDelta};
use regex::{Captures, Regex};

use super::now;

/// The value of a new row in a column that a sequence fills. A rollback leaves a gap in those.
pub(crate) const SERIAL_ID: &str = "<id>";

// Times in this module are in seconds.
const HOUR: f64 = 3_600.0;
/// The precision with which the times of the next hour are compared. Others are compared in whole hours.
const FINE_STEP: f64 = 300.0;
/// The time by which each hourly step begins before the full hour. A time near a boundary would fall on
/// either side by chance, and few leases and delays end near this one.
const STEP_OFFSET: f64 = 450.0;
/// The time by which each five-minute step begins early. With it, a deadline of a whole number of minutes
/// keeps its step if it was stored in the last 50 s of the run.
const FINE_OFFSET: f64 = 110.0;
/// The hours ahead, a little over a day, within which a bare number is taken for a Unix time.
const REACH_HOURS: f64 = 25.0;
/// The reach of a wide mask: ten years.
const WIDE_REACH_HOURS: f64 = 87_600.0;
/// The usual lengths of a fixed window, up to that in which an audit is likely to end.
const PERIODS: [f64; 10] = [5.0, 10.0, 15.0, 20.0, 30.0, 60.0, 120.0, 300.0, 600.0, 900.0];
/// The number of digits in which a Unix time has its whole seconds.
const SECONDS_DIGITS: usize = 10;
/// The length from which a word can be a generated identifier: 64 bits in hexadecimal.
const IDENTIFIER_LENGTH_MIN: usize = 16;

static UUID: LazyLock<Regex> =
    LazyLock::new(|| regex("[0-9a-fA-F]{8}(?:-[0-9a-fA-F]{4}){3}-[0-9a-fA-F]{12}"));
static WORD: LazyLock<Regex> = LazyLock::new(|| regex("[0-9A-Za-z]+"));
/// An ISO 8601 time or a possible Unix time. Group 1 is the date and time, 2 and 3 are the hours and minutes
/// of its zone, and 4 is the digits of a Unix time.
static TIME: LazyLock<Regex> = LazyLock::new(|| {
    let day_and_time = "([0-9]{4}-[0-9]{2}-[0-9]{2}[ T][0-9]{2}:[0-9]{2}:[0-9]{2})";
    regex(&format!(
        r"{day_and_time}(?:\.[0-9]+)?(?:Z|([+-][0-9]{{2}}):?([0-9]{{2}})?)?|([0-9]{{10,}})(?:\.[0-9]+)?"
    ))
});

fn regex(pattern: &str) -> Regex {
    Regex::new(pattern).expect("the pattern is valid")
}

/// The settings with which times are recognised and rounded.
#[derive(Clone, Copy, Default)]
pub(crate) struct Mask {
    /// The start of the audit, in seconds since the Unix epoch.
    pub(crate) origin: f64,
    /// The time by which stored times have been moved back.
    pub(crate) age: Duration,
    /// Whether it also takes numbers in the far future for times. That could hide an amount,
    /// so it is used only if serial runs differ without it.
    pub(crate) is_wide: bool,
    /// The end of the run, if the times of the next hour are compared in steps of five minutes from it.
    pub(crate) run_end: Option<f64>,
}

impl Mask {
    pub(crate) fn new() -> Mask {
        Mask { origin: now().as_secs_f64(), ..Mask::default() }
    }

    /// Returns a text with its UUIDs, random identifiers and times replaced.
    pub(crate) fn text(&self, text: &str) -> String {
        let text = UUID.replace_all(text, "<uuid>");
        let text = WORD.replace_all(&text, |found: &Captures<'_>| match &found[0] {
            word if is_random(word) => "<random>".to_owned(),
            word => word.to_owned(),
        });
        let text = TIME.replace_all(&text, |time: &Captures<'_>| match self.offset(time) {
            // The audit has moved such a time back if it was written before the pause, and otherwise has
            // not. The two must compare as equal.
            Some(offset)
                if self.run_end.is_none()
                    && (0.0..self.age.as_secs_f64() + STEP_OFFSET).contains(&offset) =>
            {
                "<time>".to_owned()
            }
            // A distant time is compared in whole hours.
            Some(offset) if offset + STEP_OFFSET >= HOUR || offset < -self.past() => {
                format!("<time {:+} h>", ((offset + STEP_OFFSET) / HOUR).floor())
            }
            Some(offset) => {
                let steps_after = |end: f64| ((self.origin + offset - end + FINE_OFFSET) / FINE_STEP).floor();
                match self.run_end.map(steps_after) {
                    Some(steps @ 1.0..) => format!("<time +{} min>", 5.0 * steps),
                    _ => "<time>".to_owned(),
                }
            }
            None => time[0].to_owned(),
        });
        text.into_owned()
    }

    /// Returns the seconds before the origin within which a time still counts as current. That must exceed
    /// the time by which the audit has moved stored times back.
    fn past(&self) -> f64 {
        HOUR + 2.0 * self.age.as_secs_f64()
    }

    /// Returns the seconds from the origin to a match of [`TIME`], or `None` if that is just a number.
    fn offset(&self, time: &Captures<'_>) -> Option<f64> {
        let Some(digits) = time.get(4) else {
            let number =
                |group| time.get(group).and_then(|part| part.as_str().parse::<i64>().ok()).unwrap_or(0);
            let zone = number(2) * 3_600 + number(2).signum() * number(3) * 60;
            return Some((calendar(&time[1])?.and_utc().timestamp() - zone) as f64 - self.origin);
        };
        let offset = digits.as_str()[..SECONDS_DIGITS].parse::<f64>().ok()? - self.origin;
        let reach = if self.is_wide { WIDE_REACH_HOURS } else { REACH_HOURS } * HOUR;
        // These are the lengths of a time in seconds, milliseconds, microseconds and nanoseconds.
        (matches!(digits.len(), 10 | 13 | 16 | 19) && (-self.past()..reach).contains(&offset))
            .then_some(offset)
    }

    /// Returns the seconds from `moment` to each time in a text that the job may have written during the
    /// audit.
    pub(crate) fn times_after(&self, moment: f64, text: &str) -> Vec<f64> {
        let offsets = TIME
            .captures_iter(text)
            .filter_map(|time| self.offset(&time))
            .filter(|offset| is_recent(*offset));
        offsets.map(|offset| self.origin + offset - moment).collect()
    }

    /// Returns `true` if a text has the present year outside any time or identifier that is recognised, as in
    /// `Sun, 01 Mar 2026`. Such a date could be a lease that the audit cannot move.
    pub(crate) fn has_unread_date(&self, text: &str) -> bool {
        let year = DateTime::from_timestamp(self.origin as i64, 0).unwrap_or_default().year().to_string();
        // The year stands alone, or begins a date without separators. Five to seven digits could be a process
        // ID.
        let is_date = |digits: &str| digits.starts_with(&year) && !(5..8).contains(&digits.len());
        self.text(text).split(|letter: char| !letter.is_ascii_digit()).any(is_date)
    }

    /// Returns `true` if a name has the number of a current period, such as that of the minutes since 1970.
    pub(crate) fn has_current_period(&self, name: &str) -> bool {
        let is_current = |number: f64| {
            // The audit can run for a long time after its origin, and the period can have begun before it.
            PERIODS.iter().any(|period| (-period..HOUR).contains(&(number * period - self.origin)))
        };
        WORD.find_iter(name)
            .filter_map(|word| word.as_str().parse::<u32>().ok())
            .any(|number| is_current(number.into()))
    }

    /// Moves times in a text back, as if the time `by` had passed. A time is moved only if it lies between
    /// the recent past and the end of that skip. Others, such as a birthday or a distant due date, are data.
    pub(crate) fn aged(&self, text: &str, by: Duration) -> String {
        let (seconds, elapsed) = (by.as_secs(), now().as_secs_f64() - self.origin);
        let shift = |time: &Captures<'_>| {
            self.offset(time).filter(|&offset| is_recent(offset) && offset <= elapsed + seconds as f64)?;
            let whole = &time[0];
            Some(match time.get(1) {
                Some(date) => {
                    let earlier = calendar(date.as_str())? - TimeDelta::seconds(seconds as i64);
                    // A space or a `T` follows the ten characters of the date.
                    let separator = &whole[10..11];
                    let format = format!("%Y-%m-%d{separator}%H:%M:%S");
                    format!("{}{}", earlier.format(&format), &whole[date.len()..])
                }
                None => {
                    let (unix_seconds, fraction) = whole.split_at(SECONDS_DIGITS);
                    format!("{}{fraction}", unix_seconds.parse::<u64>().ok()?.checked_sub(seconds)?)
                }
            })
        };
        TIME.replace_all(text, |time: &Captures<'_>| shift(time).unwrap_or_else(|| time[0].to_owned()))
            .into_owned()
    }
}

/// Removes each time that is a word of its own. The digits in an identifier stay.
pub(crate) fn without_times(text: &str) -> String {
    static WHOLE: LazyLock<Regex> = LazyLock::new(|| regex(&format!(r"(?:^|[^\w-])(?:{})\b", TIME.as_str())));
    WHOLE.replace_all(text, " ").into_owned()
}

/// Returns `true` if a time with this offset from the origin may have been written during the audit. A local
/// time without its zone can seem to be up to 12 hours old, and one more hour is a margin. Future times count too.
fn is_recent(offset: f64) -> bool {
    offset > -13.0 * HOUR
}

fn calendar(text: &str) -> Option<NaiveDateTime> {
    NaiveDateTime::parse_from_str(&text.replace('T', " "), "%Y-%m-%d %H:%M:%S").ok()
}

/// Returns `true` for a long hexadecimal number or a ULID.
fn is_random(word: &str) -> bool {
    let has_letter = || word.contains(|letter: char| letter.is_ascii_alphabetic());
    match word.len() {
        ..IDENTIFIER_LENGTH_MIN => false,
        // A ULID has 26 characters, and begins with a timestamp whose first digit is 0.
        26 if word.starts_with('0') && has_letter() => true,
        // A shorter word of digits alone may be data, such as a card number.
        length => word.chars().all(|letter| letter.is_ascii_hexdigit()) && (length >= 32 || has_letter()),
    }
}

/// Returns the pattern of a key or a path, such as `account:#` for `account:17`. Each word that is long or
/// has a digit is taken for an identifier.
pub(crate) fn pattern(name: &str) -> String {
    let name = UUID.replace_all(name, "#");
    let general = |found: &Captures<'_>| match &found[0] {
        word if word.len() >= IDENTIFIER_LENGTH_MIN
            || word.contains(|letter: char| letter.is_ascii_digit()) =>
        {
            "#".to_owned()
        }
        word => word.to_owned(),
    };
    WORD.replace_all(&name, general).into_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// 2026-03-01 12:00:00 UTC.
    const MASK: Mask = Mask { origin: 1_772_366_400.0, age: Duration::ZERO, is_wide: false, run_end: None };

    #[test]
    fn volatile_parts_are_replaced_where_they_stand() {
        let id = "0a1b2c3d-0000-4000-8000-123456789012";
        for (text, expected) in [
            (format!("[\"{id}\", \"{id}\"]").as_str(), "[\"<uuid>\", \"<uuid>\"]"),
            ("2026-03-01 12:00:07.25+00", "<time>"),
            ("2026-03-01T17:30:07+05:30", "<time>"),
            ("at 1772366405.5, 1772366405123 and run_1772366405", "at <time>, <time> and run_<time>"),
            ("2026-03-31 12:00:03", "<time +720 h>"),
            ("INV-7318002 9f86d081884c7d65", "INV-7318002 <random>"),
            (
                "1800000000 990 2026-03-01 NULL 4111111111111111",
                "1800000000 990 2026-03-01 NULL 4111111111111111",
            ),
        ] {
            assert_eq!(MASK.text(text), expected);
        }
        assert_eq!(Mask { is_wide: true, ..MASK }.text("1800000000"), "<time +7676 h>");
    }

    #[test]
    fn an_extension_by_minutes_shows_unless_the_audit_may_have_moved_the_time() {
        let mask = Mask { run_end: Some(MASK.origin + 20.0), ..MASK };
        assert_eq!(mask.text("1772366410 1772367300 1772368200"), "<time> <time +15 min> <time +30 min>");
        let aged = Mask { age: Duration::from_secs(7_200), ..MASK };
        assert_eq!(aged.text("1772359200 1772373600 1772380800"), "<time> <time> <time +4 h>");
    }

    #[test]
    fn the_number_of_the_current_minute_is_noticed() {
        assert!(
            MASK.has_current_period("requests:29539440:ana") && MASK.has_current_period("requests:29539445")
        );
        assert!(!MASK.has_current_period("order:29539400") && !MASK.has_current_period("order:17"));
    }

    #[test]
    fn a_date_in_another_format_is_noticed() {
        for text in ["Sun, 01 Mar 2026 12:00:00 GMT", "20260301120000", "01/03/2026 12:00"] {
            assert!(MASK.has_unread_date(text), "{text}");
        }
        for text in ["host:20261", "12026", "0a1b2c3d-2026-4000-8000-123456789012"] {
            assert!(!MASK.has_unread_date(text), "{text}");
        }
    }

    #[test]
    fn ageing_moves_only_the_times_that_the_job_has_just_written() {
        let mask = Mask::new();
        let (now, by) = (mask.origin as u64, Duration::from_secs(600));
        assert_eq!(mask.aged(&format!("{}123", now + 500), by), format!("{}123", now - 100));
        for kept in ["2000-01-01 00:00:00+00".to_owned(), (now + 7_200).to_string()] {
            assert_eq!(mask.aged(&kept, by), kept);
        }
        assert_eq!(MASK.aged("2026-03-01T12:05:00.5Z", by), "2026-03-01T11:55:00.5Z");
    }
}
