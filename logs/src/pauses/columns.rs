//! The columns of a list that was exported as a table, such as `timestamp,pause_ms`.

use std::collections::BTreeMap;

use fencepost_input::pattern::pattern;

use super::decimal_ns;
use super::summary::{ADVICE, is_statistic, snake_case};
use crate::options::Unit;
use crate::read::decimal_mark::may_be_grouped;
use crate::read::stamp::date;
use crate::read::time::EPOCH_SECONDS;

pub(super) const DELIMITERS: [char; 4] = ['\t', ';', ',', '|'];
const PAUSE_WORDS: [&str; 3] = ["pause", "duration", "value"];
const TIME_NAMES: [&str; 6] = ["timestamp", "@timestamp", "time", "ts", "date", "datetime"];

const PROCESS_NAMES: [&str; 7] = ["pod", "host", "hostname", "instance", "node", "process", "pid"];
/// The columns in which a monitoring system says what the value of a row is.
const METRIC_NAMES: [&str; 9] =
    ["metric", "__name__", "series", "labels", "stat", "statistic", "aggregation", "field", "_field"];

/// The layout of a table, and what its rows have shown so far.
pub(super) struct Columns {
    delimiter: char,
    /// The headings in snake case. `pause`, `time` and `process` are indices into them.
    names: Vec<String>,
    pause: usize,
    /// Becomes `None` once a row has no readable timestamp.
    time: Option<usize>,
    process: Option<usize>,
    /// The earliest and the latest timestamp of each process, in nanoseconds.
    spans_ns: BTreeMap<String, (i64, i64)>,
    /// For each column, the evidence that it names quantiles.
    quantiles: Vec<QuantileEvidence>,
}

#[derive(Clone, Copy)]
struct QuantileEvidence {
    /// Whether every row so far has a usual quantile, such as 0.5 or 0.99.
    is_usual: bool,
    /// Whether one of them is a fraction. A column of only 0 and 1 can be a flag.
    has_fraction: bool,
}

pub(super) struct Row {
    pub pause: String,
    pub time_ns: Option<i64>,
    /// The cells that say which series the row belongs to.
    pub(crate) labels: String,
}

pub(super) fn names_pauses(heading: &str) -> bool {
    PAUSE_WORDS.iter().any(|word| heading.contains(word))
}

/// Returns the unit in which a heading ends.
pub(super) fn unit_of(heading: &str) -> Option<Unit> {
    let heading = heading.replace("pause(s)", "");
    let last = heading.rsplit(|character: char| !character.is_alphabetic()).find(|word| !word.is_empty())?;
    Unit::of_word(last)
}

impl Columns {
    /// Reads a header, and returns the heading of the pauses too. Returns `None` if the line is not a header.
    pub fn of(header: &str) -> Option<Result<(Columns, String), String>> {
        let delimiter = DELIMITERS.into_iter().find(|delimiter| header.contains(*delimiter))?;
        let names = Vec::from_iter(fields(header, delimiter).into_iter().map(snake_case));
        let is_data = names.iter().any(|name| pattern!(r"^[0-9][0-9tz:./+ -]*(?:[mnu]?s)?$").is_match(name));
        let pause = names.iter().position(|name| names_pauses(name)).filter(|_| !is_data)?;
        let durations = Vec::from_iter(
            names.iter().map(String::as_str).filter(|name| names_pauses(name) || unit_of(name).is_some()),
        );
        if durations.len() > 1 {
            return Some(Err(format!(
                "expected one column such as `pause_ms`, with each pause or the maximum, but found `{:.200}`; export only that and the time",
                durations.join("`, `")
            )));
        }
        let column_named =
            |known: &[&str]| names.iter().position(|name| known.contains(&name.replace('_', "").as_str()));
        let (time, process) = (column_named(&TIME_NAMES), column_named(&PROCESS_NAMES));
        let heading = names[pause].clone();
        let quantiles = vec![QuantileEvidence { is_usual: true, has_fraction: false }; names.len()];
        Some(Ok((
            Columns { delimiter, names, pause, time, process, spans_ns: BTreeMap::new(), quantiles },
            heading,
        )))
    }

    /// Reads a row, and records its time.
    pub fn read(&mut self, row: &str) -> Result<Row, String> {
        let (fields, count) = (fields(row, self.delimiter), self.names.len());
        if fields.len() < count || fields[count..].iter().any(|extra| !extra.is_empty()) {
            return Err(format!("expected {count} columns as in the header, found {}", fields.len()));
        }
        let time_ns = self.time.and_then(|index| time_ns(fields[index]));
        let mut labels = String::new();
        for (index, (name, cell)) in self.names.iter().zip(&fields).enumerate() {
            if index == self.pause || (Some(index) == self.time && time_ns.is_some()) {
                continue;
            }
            // Of all quantiles, only the maximum is a pause.
            let is_summary = match name.as_str() {
                "quantile" | "percentile" | "le" => !matches!((name.as_str(), *cell), ("quantile", "1" | "1.0") | ("percentile", "100")),
                name if METRIC_NAMES.contains(&name) => is_statistic(&snake_case(cell)) || cell.contains("_total"),
                _ => pattern!(r#"(?i-u)^(?:(?:grand )?total|sum|avg|average|mean|median|p(?:50|75|9[059]+)):?$|quantile="*0"#).is_match(cell),
            };
            if is_summary {
                return Err(format!(
                    "`{cell:.60}` in the column `{name:.40}` marks a statistic, not a pause; {ADVICE}"
                ));
            }
            let QuantileEvidence { is_usual, has_fraction } = &mut self.quantiles[index];
            *is_usual &= pattern!(r"^(?:[01](?:\.0)?|0[.,](?:25|50?|75|9[0589]*))$").is_match(cell);
            *has_fraction |= cell.len() > 2 && !cell.ends_with(".0");
            if Some(index) == self.process || !cell.starts_with(|first: char| first.is_ascii_digit()) {
                labels.extend([cell, "\n"]);
            }
        }
        match time_ns {
            Some(ns) => {
                let process = self.process.map_or("", |index| fields[index]);
                let (from, to) = self.spans_ns.entry(process.to_owned()).or_insert((ns, ns));
                (*from, *to) = (ns.min(*from), ns.max(*to));
            }
            None => self.time = None,
        }
        let pause = fields[self.pause];
        // Spreadsheets separate with semicolons where the comma is the decimal mark.
        match self.delimiter {
            ';' if may_be_grouped(pause) => Err(format!(
                "the point in `{pause:.40}` may separate thousands; remove such points, or export the table with decimal points and with commas between columns"
            )),
            ';' => Ok(Row { pause: pause.replace(',', "."), time_ns, labels }),
            _ => Ok(Row { pause: pause.to_owned(), time_ns, labels }),
        }
    }

    /// Returns the name of a column that has only numbers such as 0.5 and 0.99.
    pub fn quantiles(&self) -> Option<&str> {
        let index = self.quantiles.iter().position(|column| column.is_usual && column.has_fraction)?;
        Some(&self.names[index])
    }

    /// Returns the time covered, summed over processes, or `None` unless every row has a readable timestamp.
    pub fn period_ns(&self) -> Option<i64> {
        self.time.map(|_| {
            self.spans_ns.values().map(|(from, to)| to.saturating_sub(*from)).fold(0, i64::saturating_add)
        })
    }
}

/// Splits a line at the delimiters outside double quotes, and trims the spaces and quotes of each cell.
fn fields(line: &str, delimiter: char) -> Vec<&str> {
    let mut is_quoted = false;
    let is_boundary = |character: char| {
        is_quoted ^= character == '"';
        character == delimiter && !is_quoted
    };
    line.split(is_boundary).map(|cell| cell.trim().trim_matches('"')).collect()
}

/// Reads a date, or an epoch time in the one unit that makes it recent.
fn time_ns(text: &str) -> Option<i64> {
    let mut readings = Unit::ALL.iter().filter_map(|unit| decimal_ns(text, *unit));
    let epoch_ns = readings.find(|ns| EPOCH_SECONDS.contains(&(ns / Unit::Seconds.ns())));
    epoch_ns.or_else(|| date(text).map(|(ns, _)| ns))
}
