//! The columns of a list that was exported as a table, such as `timestamp,pause_ms`.

use super::decimal_ns;
use crate::options::Unit;
use crate::read::time::{EPOCH_SECONDS, date};

pub(super) const DELIMITERS: [char; 3] = ['\t', ';', ','];
const PAUSE_WORDS: [&str; 3] = ["pause", "duration", "value"];
const TIME_NAMES: [&str; 6] = ["timestamp", "@timestamp", "time", "ts", "date", "datetime"];

pub(super) struct Columns {
    delimiter: char,
    count: usize,
    pause: usize,
    time: Option<usize>,
    /// The earliest and the latest timestamp, in nanoseconds.
    span_ns: Option<(i64, i64)>,
}

impl Columns {
    /// Reads a header, and returns the heading of the pauses too. Returns `None` unless exactly one column holds them.
    pub fn of(header: &str) -> Option<(Columns, String)> {
        let (delimiter, header) =
            (DELIMITERS.into_iter().find(|it| header.contains(*it))?, header.to_lowercase());
        let names = fields(&header, delimiter);
        let pauses = (0..names.len()).filter(|it| PAUSE_WORDS.iter().any(|word| names[*it].contains(word)));
        let [pause] = Vec::from_iter(pauses)[..] else { return None };
        let time = names.iter().position(|it| TIME_NAMES.contains(it));
        Some((Columns { delimiter, count: names.len(), pause, time, span_ns: None }, names[pause].to_owned()))
    }

    /// Records the time of a row, and returns its pause.
    pub fn read(&mut self, row: &str) -> Result<String, String> {
        let fields = fields(row, self.delimiter);
        if fields.len() != self.count {
            return Err(format!("expected {} columns as in the header, found {}", self.count, fields.len()));
        }
        match self.time.and_then(|index| time_ns(fields[index])) {
            Some(ns) => {
                self.span_ns = Some(self.span_ns.map_or((ns, ns), |(from, to)| (from.min(ns), to.max(ns))))
            }
            None => (self.time, self.span_ns) = (None, None),
        }
        let pause = fields[self.pause];
        let may_be_grouped = !pause.starts_with('0')
            && pause.split_once('.').is_some_and(|(_, rest)| rest.len() == 3 && rest.parse::<u16>().is_ok());
        // Spreadsheets separate with semicolons where the comma is the decimal mark.
        match self.delimiter {
            ';' if may_be_grouped => Err(format!(
                "the point in `{pause:.40}` may separate thousands; export the table with commas between columns"
            )),
            ';' => Ok(pause.replace(',', ".")),
            _ => Ok(pause.to_owned()),
        }
    }

    /// Returns the time from the first row to the last, or `None` unless every row has a readable timestamp.
    pub fn period_ns(&self) -> Option<i64> {
        self.span_ns.map(|(from, to)| to.saturating_sub(from))
    }
}

fn fields(line: &str, delimiter: char) -> Vec<&str> {
    let mut is_quoted = false;
    let is_boundary = |it: char| {
        is_quoted ^= it == '"';
        it == delimiter && !is_quoted
    };
    line.split(is_boundary).map(|it| it.trim().trim_matches('"')).collect()
}

/// Reads a date, or an epoch time in the one unit that makes it recent.
fn time_ns(text: &str) -> Option<i64> {
    let mut readings = Unit::ALL.iter().filter_map(|unit| decimal_ns(text, *unit));
    readings.find(|ns| EPOCH_SECONDS.contains(&(ns / Unit::Seconds.ns()))).or_else(|| Some(date(text)?.0))
}
