//! A list with one duration per line or row, optional titles and a heading, and `#` comments.

use fencepost_input::pattern::pattern;
use fencepost_linear::duration;

use super::columns::{Columns, DELIMITERS, Row, names_pauses, unit_of};
use super::summary::{ADVICE, Series, is_statistic, snake_case};
use super::{LONGEST_NS, Pauses, decimal_ns};
use crate::error::{Error, Result};
use crate::options::Unit;
use crate::read::HEADER_ROWS;

#[derive(Default)]
pub(super) struct List {
    /// The value of `--pause-unit`.
    given_unit: Option<Unit>,
    /// The unit of bare numbers: that of the heading, or else the given one.
    unit: Option<Unit>,
    pub has_bare_numbers: bool,
    rows: usize,
    /// The last line that may be the header. Until a pause is read, a later one makes it a title.
    header: Option<String>,
    /// The name of the pauses in the header, in snake case.
    heading: String,
    columns: Option<Columns>,
    /// Whether a line looks like a number. Otherwise the file is not a list at all.
    has_numbers: bool,
    durations_ns: Vec<i64>,
    series: Series,
    /// The first invalid line below the header, which matters only if the file turns out not to be a log.
    error: Option<Error>,
}

impl List {
    pub fn new(unit: Option<Unit>) -> List {
        List { given_unit: unit, unit, ..List::default() }
    }

    pub fn is_empty(&self) -> bool {
        self.durations_ns.is_empty()
    }

    /// Reads the line with this one-based number.
    pub fn push(&mut self, number: u64, line: &str) {
        let line = line.trim_start_matches('\u{feff}');
        let text = if line.starts_with('#') { "" } else { line.split(" #").next().unwrap_or(line) };
        let text = text.trim_matches(|character: char| {
            character.is_whitespace() || character == '"' || DELIMITERS.contains(&character)
        });
        // Concatenated files repeat the header, and a file for Excel may name its delimiter, as in `sep=;`.
        if text.is_empty()
            || self.header.as_deref() == Some(text)
            || pattern!("^(?i-u:sep)=.?$").is_match(text)
        {
            return;
        }
        self.rows += 1;
        let has_digit = text.contains(|character: char| character.is_ascii_digit());
        // A number may have as many letters as a spelt-out unit.
        let letters = text.chars().filter(|character| character.is_alphabetic()).count();
        let is_number = has_digit && letters <= "seconds".len();
        self.has_numbers |= is_number;
        let may_be_header = self.rows <= HEADER_ROWS && self.is_empty() && !text.starts_with('[');
        let read = if may_be_header && let Some(read) = self.read_header(line, text) {
            (self.header, self.error) = (Some(text.to_owned()), None);
            read
        } else if self.error.is_some() || (may_be_header && self.header.is_none() && !has_digit) {
            return;
        } else if let Some(columns) = &mut self.columns {
            columns.read(line).and_then(|row| self.push_row(row))
        } else {
            self.push_row(Row { pause: text.to_owned(), time_ns: None, labels: String::new() })
        };
        self.error = read.err().map(|cause| Error::at(number, cause));
    }

    /// Reads the header of a table, or the heading of a single column. Returns `None` if the line is neither.
    fn read_header(&mut self, line: &str, text: &str) -> Option<Result<(), String>> {
        let header = if text.contains(DELIMITERS) { Columns::of(line) } else { None };
        let (columns, heading) = match header {
            Some(Ok((columns, heading))) => (Some(columns), heading),
            Some(Err(cause)) => {
                self.has_numbers = true;
                return Some(Err(cause));
            }
            None => {
                let heading = snake_case(text);
                let is_named =
                    names_pauses(&heading) || unit_of(&heading).is_some() || is_statistic(&heading);
                let has_number = pattern!(r"(?:^|[^a-z0-9_])[0-9]").is_match(&heading);
                (is_named && !has_number).then_some((None, heading))?
            }
        };
        // Only a title can say what a column named `value` or `ms` holds.
        let title = std::mem::replace(&mut self.heading, heading);
        let name =
            if !self.heading.contains("pause") && is_statistic(&title) { &title } else { &self.heading };
        (self.columns, self.unit) = (columns, unit_of(&self.heading).or(self.given_unit));
        Some(match (self.unit, self.given_unit) {
            _ if is_statistic(name) => {
                Err(format!("expected pauses, but found `{name:.200}`, which is a statistic; {ADVICE}"))
            }
            (Some(named), Some(given)) if given != named => {
                Err(format!("the heading says {named}, but --pause-unit says {given}"))
            }
            _ => Ok(()),
        })
    }

    fn push_row(&mut self, row: Row) -> Result<(), String> {
        let text = row.pause.as_str();
        let invalid = |cause: &str| format!("cannot read the pause `{text:.40}`: {cause}");
        if text.contains(DELIMITERS) {
            return Err(invalid(
                "write one duration per line, with a decimal point; a table needs a header with one column such as `pause_ms`",
            ));
        }
        let ns = match decimal_ns(text, self.unit.unwrap_or(Unit::Seconds)) {
            Some(_) if self.unit.is_none() => {
                return Err(invalid("it has no unit; pass --pause-unit s, ms, us or ns"));
            }
            Some(ns) => {
                self.has_bare_numbers = true;
                ns
            }
            None => duration::parse(text).map_err(|cause| invalid(&cause.to_string()))?,
        };
        if !(0..=LONGEST_NS).contains(&ns) {
            return Err(invalid("it is negative or longer than a day; check the column and its unit"));
        }
        self.series.push(row.labels, row.time_ns, ns);
        self.durations_ns.extend((ns > 0).then_some(ns));
        Ok(())
    }

    pub fn finish(mut self) -> Result<Pauses> {
        let is_recognised = self.has_numbers || self.columns.is_some() || !self.is_empty();
        let quantiles = self.columns.as_ref().and_then(Columns::quantiles).unwrap_or_default();
        let is_counter = self.series.is_counter(&self.heading);
        match self.error {
            Some(error) if is_recognised => Err(error),
            _ if self.durations_ns.is_empty() => Err(Error::new(
                "no pause was recognised, which does not mean that there is no risk\n\
                 expected a JVM's GC log ('-Xlog:gc*,safepoint', -XX:+PrintGC or OpenJ9's -verbose:gc), the output \
                 of GODEBUG=gctrace=1, or one duration per line, such as 250ms",
            )),
            _ if !quantiles.is_empty() => Err(Error::new(format!(
                "the column `{quantiles:.40}` seems to name quantiles, which hide the longest pause\n\
                 {ADVICE}; if these are single pauses, remove that column"
            ))),
            _ if is_counter => Err(Error::new(format!(
                "`{:.60}` grows like a cumulative counter, whose values are not pauses\n\
                 {ADVICE}; if these are single pauses, list only the durations, without a header, and pass --observed",
                self.heading
            ))),
            _ => Ok(Pauses {
                durations_ns: self.durations_ns,
                period_ns: self.columns.and_then(|columns| columns.period_ns()).ok_or(
                    "the period is unknown without a `timestamp` column of ISO 8601 or epoch times"
                        .to_owned(),
                ),
                formats: vec!["list"],
                warnings: Vec::new(),
            }),
        }
    }
}
