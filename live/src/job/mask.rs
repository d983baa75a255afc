//! Replaces the parts of a value that differ between two correct runs: times, random identifiers and serial IDs.
//!
//! Each is replaced where it stands, so that a missing entry in a list of them still shows.

use std::ops::Range;
use std::sync::LazyLock;
use std::time::{Duration, UNIX_EPOCH};

use chrono::{DateTime, Datelike, NaiveDateTime, TimeDelta};
use regex::{Captures, Regex};

/// The IDs that sequences are set to produce. A rollback leaves a gap in them, and in this range they can be told
/// from other numbers wherever a job copies them.
pub(super) const SERIAL_IDS: Range<u64> = 7_318_001..7_328_000;
pub(super) const SERIAL_ID: &str = "<id>";

const HOUR: f64 = 3_600.0;
/// The offset of the steps in which other times are compared. Few leases and delays end near it.
const STEP_OFFSET: f64 = 450.0;
/// The same for steps of five minutes. A whole number of minutes keeps its step if it was stored in the last 50 s.
const FINE_OFFSET: f64 = 110.0;

static UUID: LazyLock<Regex> =
    LazyLock::new(|| regex("[0-9a-fA-F]{8}(?:-[0-9a-fA-F]{4}){3}-[0-9a-fA-F]{12}"));
static WORD: LazyLock<Regex> = LazyLock::new(|| regex("[0-9A-Za-z]+"));
static TOKEN: LazyLock<Regex> = LazyLock::new(|| regex("[0-9A-Za-z_+-]{16,}"));
static TIME: LazyLock<Regex> = LazyLock::new(|| {
    let day_and_time = "([0-9]{4}-[0-9]{2}-[0-9]{2}[ T][0-9]{2}:[0-9]{2}:[0-9]{2})";
    regex(&format!(
        r"{day_and_time}(?:\.[0-9]+)?(?:Z|([+-][0-9]{{2}}):?([0-9]{{2}})?)?|([0-9]{{10,}})(?:\.[0-9]+)?"
    ))
});

fn regex(pattern: &str) -> Regex {
    Regex::new(pattern).expect("the pattern is valid")
}

/// Returns the seconds since the Unix epoch.
pub(super) fn now() -> f64 {
    UNIX_EPOCH.elapsed().unwrap_or_default().as_secs_f64()
}

#[derive(Clone, Copy)]
pub(super) struct Mask {
    /// The start of the audit, in seconds since the Unix epoch.
    pub(super) origin: f64,
    /// The longest time by which stored times are moved back.
    pub(super) age: Duration,
    /// Whether it also takes numbers in the far future for times, and other long words for random ones. That could
    /// hide an amount or a name, so it is used only if serial runs differ without it.
    pub(super) is_wide: bool,
    /// The number of [`SERIAL_IDS`] that a run can use. Any other number in that range is data.
    pub(super) ids: u64,
    /// The end of the run, if the times of the next hour are compared in steps of five minutes from it.
    pub(super) run_end: Option<f64>,
}

impl Mask {
    pub(super) fn new() -> Mask {
        Mask { origin: now(), age: Duration::ZERO, is_wide: false, ids: u64::MAX, run_end: None }
    }

    pub(super) fn text(&self, text: &str) -> String {
        let text = UUID.replace_all(text, "<uuid>");
        let text = WORD.replace_all(&text, |it: &Captures<'_>| match &it[0] {
            word if is_random(word) => "<random>".to_owned(),
            word => word.to_owned(),
        });
        let text = TIME.replace_all(&text, |it: &Captures<'_>| match self.offset(it) {
            // A due date that is moved twice must differ from one that is moved once.
            Some(offset) if offset + STEP_OFFSET >= HOUR || offset < -self.past() => {
                format!("<time {:+} h>", ((offset + STEP_OFFSET) / HOUR).floor())
            }
            Some(offset) => {
                match self.run_end.map(|end| ((self.origin + offset - end + FINE_OFFSET) / 300.0).floor()) {
                    Some(steps @ 1.0..) => format!("<time +{} min>", 5.0 * steps),
                    _ => "<time>".to_owned(),
                }
            }
            None => it[0].to_owned(),
        });
        let text = TOKEN.replace_all(&text, |it: &Captures<'_>| {
            let classes = [char::is_ascii_uppercase, char::is_ascii_lowercase, char::is_ascii_digit];
            let is_mixed = classes.iter().filter(|is| it[0].chars().any(|it| is(&it))).count() > 1;
            if self.is_wide && is_mixed { "<random>".to_owned() } else { it[0].to_owned() }
        });
        self.only_ids(&text)
    }

    pub(super) fn only_ids(&self, text: &str) -> String {
        static NUMBER: LazyLock<Regex> = LazyLock::new(|| regex("[0-9]{7,}"));
        let mask = |it: &Captures<'_>| match it[0].parse() {
            Ok(id) if SERIAL_IDS.contains(&id) && id - SERIAL_IDS.start < self.ids => SERIAL_ID.to_owned(),
            _ => it[0].to_owned(),
        };
        NUMBER.replace_all(text, mask).into_owned()
    }

    fn past(&self) -> f64 {
        HOUR + 2.0 * self.age.as_secs_f64()
    }

    /// Returns the seconds from the origin to a match of [`TIME`], or `None` if that is just a number.
    fn offset(&self, time: &Captures<'_>) -> Option<f64> {
        let Some(digits) = time.get(4) else {
            let number = |group| time.get(group).and_then(|it| it.as_str().parse::<i64>().ok()).unwrap_or(0);
            let zone = number(2) * 3_600 + number(2).signum() * number(3) * 60;
            return Some((calendar(&time[1])?.and_utc().timestamp() - zone) as f64 - self.origin);
        };
        let offset = digits.as_str()[..10].parse::<f64>().ok()? - self.origin;
        let reach = if self.is_wide { 87_600.0 } else { 25.0 } * HOUR;
        (matches!(digits.len(), 10 | 13 | 16 | 19) && (-self.past()..reach).contains(&offset))
            .then_some(offset)
    }

    /// Returns the seconds from now to the latest time in a text, unless all are older than the audit.
    pub(super) fn latest_time(&self, text: &str) -> Option<f64> {
        let offsets = TIME.captures_iter(text).filter_map(|it| self.offset(&it)).filter(|it| is_recent(*it));
        offsets.reduce(f64::max).map(|offset| self.origin + offset - now())
    }

    /// Returns `true` if a text has the present year outside any time or identifier that is recognised.
    pub(super) fn has_unread_date(&self, text: &str) -> bool {
        let year = DateTime::from_timestamp(self.origin as i64, 0).unwrap_or_default().year().to_string();
        // The year stands alone, or begins a date without separators. Five to seven digits could be a process ID.
        let is_date = |digits: &str| digits.starts_with(&year) && !(5..8).contains(&digits.len());
        self.text(text).split(|it: char| !it.is_ascii_digit()).any(is_date)
    }

    /// Moves back the recent times in a text, and those that `by` would reach, as if that much time had passed.
    pub(super) fn aged(&self, text: &str, by: Duration) -> String {
        let (seconds, elapsed) = (by.as_secs(), now() - self.origin);
        let shift = |time: &Captures<'_>| {
            self.offset(time).filter(|it| is_recent(*it) && *it <= elapsed + seconds as f64)?;
            let whole = &time[0];
            Some(match time.get(1) {
                Some(date) => {
                    let earlier = calendar(date.as_str())? - TimeDelta::seconds(seconds as i64);
                    let format = format!("%Y-%m-%d{}%H:%M:%S", &whole[10..11]);
                    format!("{}{}", earlier.format(&format), &whole[date.len()..])
                }
                None => format!("{}{}", whole[..10].parse::<u64>().ok()?.checked_sub(seconds)?, &whole[10..]),
            })
        };
        TIME.replace_all(text, |it: &Captures<'_>| shift(it).unwrap_or_else(|| it[0].to_owned())).into_owned()
    }
}

/// Allows for a local time in any zone.
fn is_recent(offset: f64) -> bool {
    offset > -13.0 * HOUR
}

fn calendar(text: &str) -> Option<NaiveDateTime> {
    NaiveDateTime::parse_from_str(&text.replace('T', " "), "%Y-%m-%d %H:%M:%S").ok()
}

/// Returns `true` for a long hexadecimal number or a ULID.
fn is_random(word: &str) -> bool {
    let has_letter = || word.contains(|it: char| it.is_ascii_alphabetic());
    match word.len() {
        ..16 => false,
        26 if word.starts_with('0') && has_letter() => true,
        length => word.chars().all(|it| it.is_ascii_hexdigit()) && (length >= 32 || has_letter()),
    }
}

/// Returns what the names of a family of keys or paths have in common, such as `account:#`.
pub(super) fn pattern(name: &str) -> String {
    let name = UUID.replace_all(name, "#");
    let general = |it: &Captures<'_>| match &it[0] {
        word if word.len() >= 16 || word.contains(|it: char| it.is_ascii_digit()) => "#".to_owned(),
        word => word.to_owned(),
    };
    WORD.replace_all(&name, general).into_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// 2026-03-01 12:00:00 UTC.
    const MASK: Mask =
        Mask { origin: 1_772_366_400.0, age: Duration::ZERO, is_wide: false, ids: u64::MAX, run_end: None };

    #[test]
    fn volatile_parts_are_replaced_where_they_stand() {
        let id = "0a1b2c3d-0000-4000-8000-123456789012";
        for (text, expected) in [
            (format!("[\"{id}\", \"{id}\"]").as_str(), "[\"<uuid>\", \"<uuid>\"]"),
            ("2026-03-01 12:00:07.25+00", "<time>"),
            ("2026-03-01T17:30:07+05:30", "<time>"),
            ("at 1772366405.5, 1772366405123 and run_1772366405", "at <time>, <time> and run_<time>"),
            ("2026-03-31 12:00:03", "<time +720 h>"),
            ("INV-7318002 9f86d081884c7d65", "INV-<id> <random>"),
            (
                "1800000000 990 2026-03-01 NULL 4111111111111111",
                "1800000000 990 2026-03-01 NULL 4111111111111111",
            ),
        ] {
            assert_eq!(MASK.text(text), expected);
        }
        assert_eq!(
            Mask { is_wide: true, ..MASK }.text("1800000000 V1StGXR8_Z5jdHi6B"),
            "<time +7676 h> <random>"
        );
    }

    #[test]
    fn an_extension_by_minutes_and_an_amount_beside_the_ids_still_show() {
        let mask = Mask { ids: 100, run_end: Some(MASK.origin + 20.0), ..MASK };
        assert_eq!(mask.text("1772366410 1772367300 1772368200"), "<time> <time +15 min> <time +30 min>");
        assert_eq!(mask.text("7318002 7318500"), "<id> 7318500");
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
