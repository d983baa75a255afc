//! Finds a timestamp in a line: first its time of day, then the date before it and the zone after it.
//!
//! Loggers write dates in many ways, but nearly all write a time of day as `H:MM:SS`. In
//! `[Tue Mar 4 9:00:00 PM CET 2025] Obtained lock x`, this finds `9:00:00 PM`, extends it both ways, and
//! respells it as `2025-03-04 21:00:00 CET` for `stamp`. A date such as `04/03/2025`, whose day could be its
//! month, is left unread.

use std::cell::RefCell;
use std::ops::Range;

use chrono::{Month, NaiveDate};
use fencepost_input::pattern::pattern;
use rustc_hash::FxHashMap;

use crate::labels::YEARLESS_YEAR;

/// Number of bytes before a time of day in which its date is sought. It must exceed the longest date, such as
/// `September 30th, 2025, at `.
const DATE_BYTES_MAX: usize = 48;

const RECENT_DATES_MAX: usize = 256;

/// A timestamp in a text. Its parts are spelt as [`stamp`](super::stamp) expects them.
#[derive(Debug)]
pub(crate) struct Found {
    /// The bytes of the whole timestamp.
    pub(crate) span: Range<usize>,
    /// `2025-03-04`, or `Mar 4` if it has no year.
    pub(crate) date: Option<String>,
    /// The time of day, on the 24-hour clock.
    clock: String,
    pub(crate) zone: Option<String>,
}

impl Found {
    /// Returns the timestamp in its normalised spelling.
    pub(crate) fn text(&self) -> String {
        [self.date.as_deref(), Some(&self.clock), self.zone.as_deref()]
            .into_iter()
            .flatten()
            .collect::<Vec<_>>()
            .join(" ")
    }
}

/// A date that precedes a time of day.
#[derive(Clone, Copy)]
struct Date {
    /// The byte offset at which it starts.
    start: usize,
    year: Option<i32>,
    month: u32,
    day: u32,
}

/// Returns the first timestamp that has a time of day.
pub(crate) fn find(text: &str) -> Option<Found> {
    // Three or more numbers between colons. Taking the whole run keeps a part of a longer one from passing
    // for a time.
    let mut runs = pattern!(r"[0-9]+(?::[0-9]+){2,}").find_iter(text);
    let (span, clock) = runs.find_map(|run| clock(text, run.range()))?;
    let (zone, end) = zone_after(text, span.end);
    let mut found = Found { span: span.start..end, date: None, clock, zone };
    let Some(Date { start, year, month, day }) = date_before(&text[..span.start]) else { return Some(found) };
    // `Tue ` or `Tuesday, `
    let weekday = pattern!(r"(?-u:\b)(?:Mon|Tue|Wed|Thu|Fri|Sat|Sun)[a-z]{0,6},? $").find(&text[..start]);
    // `ctime` and `date` write the year last: `Tue Mar  4 09:00:00 2025`.
    let trailing_year =
        weekday.filter(|_| year.is_none()).and_then(|_| pattern!(r"^ 20[0-9]{2}(?-u:\b)").find(&text[end..]));
    found.span =
        weekday.map_or(start, |weekday| weekday.start())..end + trailing_year.map_or(0, |year| year.len());
    found.date = Some(match year.or_else(|| trailing_year?.as_str().trim_start().parse().ok()) {
        Some(year) => format!("{year}-{month:02}-{day:02}"),
        None => format!("{:.3} {day}", Month::try_from(month as u8).ok()?.name()),
    });
    Some(found)
}

/// Reads a time of day from a run of numbers and colons, with its fraction and its half of the day.
fn clock(text: &str, run: Range<usize>) -> Option<(Range<usize>, String)> {
    let mut start = run.start;
    let numbers: Vec<&str> = text[run].split(':').collect();
    // Apache's layout joins the year to the time with a colon: `04/Mar/2025:09:00:00`.
    let follows_date = numbers.len() == 4 && text[..start].ends_with(['/', '-']) && numbers[3].len() == 2;
    start += if follows_date { numbers[0].len() + 1 } else { 0 };
    // Groups 1 to 3 are the hour, the minute and the second. The fraction is 4 in `09:00:00,120` and 5 in
    // `09:00:00:120`. Group 6 is the first letter of `PM` or `p.m.`, before which Java writes a narrow space.
    let parts = pattern!(
        r"^([0-9]{1,2}):([0-5][0-9]):([0-6][0-9])(?:[.,]([0-9]+)|:([0-9]{3})(?-u:\b))?",
        r"(?:[ \u{202f}]?([AaPp])(?:[Mm](?-u:\b)|\.[Mm]\.))?"
    )
    .captures(&text[start..])
    // A longer run is something else, such as a MAC address.
    .filter(|_| numbers.len() <= 4)?;
    let hour: u32 = parts[1].parse().ok().filter(|hour| *hour < 24)?;
    let hour = match parts.get(6).map(|letter| letter.as_str().eq_ignore_ascii_case("p")) {
        Some(is_afternoon) if hour <= 12 => hour % 12 + 12 * u32::from(is_afternoon),
        _ => hour,
    };
    let fraction =
        parts.get(4).or(parts.get(5)).map_or(String::new(), |digits| format!(".{}", digits.as_str()));
    Some((start..start + parts[0].len(), format!("{hour:02}:{}:{}{fraction}", &parts[2], &parts[3])))
}

/// Returns the zone that follows a time of day, and the end of both.
fn zone_after(text: &str, at: usize) -> (Option<String>, usize) {
    let rest = &text[at..];
    // `Z`, `+01:00`, ` -0530` or `+01`. After a space, `+12` is as likely to be an elapsed time.
    let offset = || {
        let found =
            pattern!(r"^(?:Z| ?[+-](?:0[0-9]|1[0-4]):?(?:00|30|45)| ?[+-]0[0-9]|[+-]1[0-4])").find(rest)?;
        // `+01ms`, `+01.5` and `+01 s` are no offsets.
        let is_quantity =
            pattern!(r"^(?:[0-9A-Za-z%µ]|\.[0-9]| [mnuµ]?s(?-u:\b))").is_match(&rest[found.end()..]);
        (!is_quantity).then_some(found)
    };
    // `CET`, `GMT+1` or `America/Port-au-Prince`
    let named = || {
        pattern!(r"^ ?[A-Z][A-Za-z_/]*(?:[+-][0-9:]+|(?:-[A-Za-z]+)*)")
            .find(rest)
            .filter(|name| is_zone(name.as_str().trim_start()))
    };
    let Some(found) = offset().or_else(named) else { return (None, at) };
    // Java appends the region to an offset: `+01:00[Europe/Paris]`.
    let region = pattern!(r"^\[[A-Za-z_/+0-9-]+\]").find(&rest[found.end()..]);
    let region = region.filter(|region| is_zone(region.as_str().trim_matches(['[', ']'])));
    let zone = found.as_str().trim_start();
    (
        Some(if zone == "Z" { "UTC" } else { zone }.to_owned()),
        at + found.end() + region.map_or(0, |region| region.len()),
    )
}

/// Returns `true` for the name or the offset of a time zone: `+01:00`, `UTC+1`, `CEST` or `Europe/Paris`.
/// Only common abbreviations are listed, because any word in capitals may follow a time.
pub(crate) fn is_zone(text: &str) -> bool {
    pattern!(
        r"^(?:[+-][01][0-9]:[034][05]|(?:UTC|GMT)(?:[+-][0-9:]+)?",
        r"|(?:[A-Z]|[ACEMW]E|A[CKW]|NZ|SA)[SD]T|[CEMW]ET|MSK|HKT|SGT|BRT|ICT|PHT|PKT|WIB",
        r"|(?:Africa|America|Asia|Atlantic|Australia|Canada|Etc|Europe|Indian|Pacific|US)/[A-Za-z_/-]+)$"
    )
    .is_match(text)
}

/// Returns the date that ends a text, unless its day could be its month.
fn date_before(text: &str) -> Option<Date> {
    let from = (text.len().saturating_sub(DATE_BYTES_MAX)..=text.len())
        .find(|offset| text.is_char_boundary(*offset))?;
    let text = &text[from..];
    thread_local! {
        /// Most lines have the date of the one before, and trying its layouts is most of the cost of a timestamp.
        static RECENT: RefCell<FxHashMap<String, Option<Date>>> = RefCell::default();
    }
    let date = RECENT.with_borrow_mut(|recent| {
        recent.get(text).copied().unwrap_or_else(|| {
            if recent.len() == RECENT_DATES_MAX {
                recent.clear();
            }
            *recent.entry(text.to_owned()).or_insert(date_ending(text))
        })
    })?;
    Some(Date { start: from + date.start, ..date })
}

fn date_ending(text: &str) -> Option<Date> {
    // Remove what separates the date from the time: `T`, ` at `, or a few spaces and signs.
    let text = &text[..pattern!(r"(?:T|,? at |[^0-9A-Za-z]{1,4})$").find(text)?.start()];
    let layouts = [
        // `2025-03-04`, `2025/Mar/4`, `2025年3月4`
        pattern!(r"(?:^|[^0-9])(?<y>[0-9]{4})[-/.年](?<m>[0-9]{1,2}|[A-Za-z]{3})[-/.月](?<d>[0-9]{1,2})$"),
        // `20250304`
        pattern!(r"(?:^|[^0-9.])(?<y>20[0-9]{2})(?<m>[0-9]{2})(?<d>[0-9]{2})$"),
        // `04-Mar-2025`, `4 March 2025`
        pattern!(r"(?:^|[^0-9])(?<d>[0-9]{1,2})[-/. ]+(?<m>[A-Za-z]{3,9})[-/., ]+(?<y>[0-9]{4})$"),
        // `March 4th, 2025`
        pattern!(r"(?<m>[A-Za-z]{3,9})\.?[- ]+(?<d>[0-9]{1,2})(?:st|nd|rd|th)?[-, ]+(?<y>[0-9]{4})$"),
        // syslog: `Mar  4`
        pattern!(r"(?<m>[A-Z][a-z]{2,8}) +(?<d>[0-9]{1,2})$"),
        // klog, after the letter of its level: `I0304`
        pattern!(r"(?<klog>[IWEF])(?<m>[0-9]{2})(?<d>[0-9]{2})$"),
    ];
    layouts.into_iter().find_map(|layout| {
        let parts = layout.captures(text)?;
        // The date starts with the first group, because a layout may also match the character before it.
        let start = parts.iter().skip(1).flatten().next()?.start();
        let year = parts.name("y").and_then(|year| year.as_str().parse().ok());
        let month = parts["m"]
            .parse()
            .ok()
            .or_else(|| Some(parts["m"].parse::<Month>().ok()?.number_from_month()))?;
        let day = parts["d"].parse().ok()?;
        NaiveDate::from_ymd_opt(year.unwrap_or(YEARLESS_YEAR), month, day).map(|_| Date {
            start,
            year,
            month,
            day,
        })
    })
}

/// Returns `true` for a word that could be a date, or a part of one that changes from day to day:
/// `04/03/2025`, `03-04`, `Mar/04`, `20250304` or `Tuesday`.
pub(crate) fn may_be_date(word: &str) -> bool {
    pattern!(
        r"^(?:[0-9]{1,4}[-/._]\w{1,9}[-/._][0-9]{1,4}|[0-3]?[0-9][-/](?:[0-3]?[0-9]|[A-Za-z]{3})|[A-Za-z]{3}/[0-3][0-9]",
        r"|20[0-9]{2}[01][0-9][0-3][0-9]|(?:Mon|Tues?|Wed(?:nes)?|Thu(?:rs)?|Fri|Sat(?:ur)?|Sun)(?:day)?)$"
    )
    .is_match(word)
}
