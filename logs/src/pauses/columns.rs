//! The columns of a list that was exported as a table, such as `timestamp,pause_ms`.

use std::collections::BTreeMap;

use super::decimal_ns;
use crate::options::Unit;
use crate::read::time::{EPOCH_SECONDS, date};

pub(super) const DELIMITERS: [char; 3] = ['\t', ';', ','];
const PAUSE_WORDS: [&str; 3] = ["pause", "duration", "value"];
const TIME_NAMES: [&str; 6] = ["timestamp", "@timestamp", "time", "ts", "date", "datetime"];

const PROCESS_NAMES: [&str; 7] = ["pod", "host", "hostname", "instance", "node", "process", "pid"];
/// Statistics that hide the longest pause, as do percentiles.
const AVERAGES: [&str; 5] = ["avg", "average", "mean", "median", "min"];
/// The words by which a heading such as `pause_ms` names its unit.
const UNIT_WORDS: [(Unit, &[&str]); 4] = [
    (Unit::Nanoseconds, &["ns", "nanos", "nanoseconds"]),
    (Unit::Microseconds, &["us", "µs", "micros", "microseconds"]),
    (Unit::Milliseconds, &["ms", "millis", "milliseconds"]),
    (Unit::Seconds, &["s", "sec", "secs", "seconds"]),
];

pub(super) struct Columns {
    delimiter: char,
    count: usize,
    pause: usize,
    time: Option<usize>,
    process: Option<usize>,
    /// The earliest and the latest timestamp of each process, in nanoseconds.
    spans_ns: BTreeMap<String, (i64, i64)>,
}

/// Returns the unit in which a heading ends.
pub(super) fn unit_of(heading: &str) -> Option<Unit> {
    let heading = heading.to_lowercase().replace("pause(s)", "");
    let last = heading.rsplit(|it: char| !it.is_alphabetic()).find(|it| !it.is_empty())?;
    UNIT_WORDS.iter().find(|(_, words)| words.contains(&last)).map(|(unit, _)| *unit)
}

fn is_statistic(name: &str) -> bool {
    let is_percentile = |word: &str| word.strip_prefix('p').is_some_and(|it| it.parse::<u16>().is_ok());
    name.split(|it: char| !it.is_alphanumeric()).any(|word| AVERAGES.contains(&word) || is_percentile(word))
}

impl Columns {
    /// Reads a header, and returns the heading of the pauses too. Returns `None` if the line is not a header.
    pub fn of(header: &str) -> Option<Result<(Columns, String), String>> {
        let (delimiter, header) =
            (DELIMITERS.into_iter().find(|it| header.contains(*it))?, header.to_lowercase());
        let names = fields(&header, delimiter);
        let is_pause = |name: &str| PAUSE_WORDS.iter().any(|word| name.contains(word));
        let pause = names.iter().position(|it| is_pause(it))?;
        let durations =
            Vec::from_iter(names.iter().copied().filter(|it| is_pause(it) || unit_of(it).is_some()));
        if durations.len() > 1 || is_statistic(names[pause]) {
            return Some(Err(format!(
                "expected one column such as `pause_ms`, with each pause or the maximum, but found `{:.200}`; export only that and the time",
                durations.join("`, `")
            )));
        }
        let [time, process] =
            [&TIME_NAMES[..], &PROCESS_NAMES].map(|all| names.iter().position(|it| all.contains(it)));
        let columns =
            Columns { delimiter, count: names.len(), pause, time, process, spans_ns: BTreeMap::new() };
        Some(Ok((columns, names[pause].to_owned())))
    }

    /// Records the time of a row, and returns its pause.
    pub fn read(&mut self, row: &str) -> Result<String, String> {
        let fields = fields(row, self.delimiter);
        if fields.len() != self.count {
            return Err(format!("expected {} columns as in the header, found {}", self.count, fields.len()));
        }
        match self.time.and_then(|index| time_ns(fields[index])) {
            Some(ns) => {
                let process = self.process.map_or("", |index| fields[index]);
                let (from, to) = self.spans_ns.entry(process.to_owned()).or_insert((ns, ns));
                (*from, *to) = (ns.min(*from), ns.max(*to));
            }
            None => self.time = None,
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

    /// Returns the time covered, summed over processes, or `None` unless every row has a readable timestamp.
    pub fn period_ns(&self) -> Option<i64> {
        self.time.map(|_| {
            self.spans_ns.values().map(|(from, to)| to.saturating_sub(*from)).fold(0, i64::saturating_add)
        })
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
