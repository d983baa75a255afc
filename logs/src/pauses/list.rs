//! A list with one duration per line or row, an optional heading and `#` comments.

use fencepost_linear::duration;

use super::columns::{Columns, DELIMITERS, unit_of};
use super::{LONGEST_NS, Pauses, decimal_ns};
use crate::error::{Error, Result};
use crate::options::Unit;

#[derive(Default)]
pub(super) struct List {
    unit: Option<Unit>,
    pub has_bare_numbers: bool,
    has_lines: bool,
    columns: Option<Columns>,
    /// Whether a line looks like a number. Otherwise the file is not a list at all.
    has_numbers: bool,
    durations_ns: Vec<i64>,
    /// The first invalid line, which matters only if the file turns out not to be a log.
    error: Option<Error>,
}

impl List {
    pub fn new(unit: Option<Unit>) -> List {
        List { unit, ..List::default() }
    }

    pub fn push(&mut self, number: u64, line: &str) {
        let text = if line.starts_with('#') { "" } else { line.split(" #").next().unwrap_or(line) };
        let text = text.trim_matches(|it: char| it.is_whitespace() || matches!(it, '"' | ',' | ';'));
        if text.is_empty() {
            return;
        }
        let has_digit = text.contains(|it: char| it.is_ascii_digit());
        self.has_numbers |=
            has_digit && text.chars().filter(|it| it.is_alphabetic()).count() <= "seconds".len();
        if self.error.is_none() {
            let read = if let Some(columns) = &mut self.columns {
                columns.read(line).and_then(|pause| self.push_duration(&pause))
            } else if self.has_lines {
                self.push_duration(text)
            } else if let Some(header) = Columns::of(line) {
                header.and_then(|(columns, heading)| {
                    self.columns = Some(columns);
                    self.read_heading(&heading)
                })
            } else if has_digit {
                self.push_duration(text)
            } else {
                self.read_heading(text)
            };
            self.error = read.err().map(|cause| Error::at(number, cause));
        }
        self.has_lines = true;
    }

    fn read_heading(&mut self, text: &str) -> Result<(), String> {
        let Some(named) = unit_of(text) else { return Ok(()) };
        match self.unit.replace(named) {
            Some(given) if given != named => {
                Err(format!("the heading says {named}, but --pause-unit says {given}"))
            }
            _ => Ok(()),
        }
    }

    fn push_duration(&mut self, text: &str) -> Result<(), String> {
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
        self.durations_ns.extend((ns > 0).then_some(ns));
        Ok(())
    }

    pub fn finish(self) -> Result<Pauses> {
        match self.error {
            Some(error) if self.has_numbers || self.columns.is_some() || !self.durations_ns.is_empty() => {
                Err(error)
            }
            _ if self.durations_ns.is_empty() => Err(Error::new(
                "no pause was recognised, which does not mean that there is no risk\n\
                 expected a JVM unified log ('-Xlog:gc*,safepoint', not the format of Java 8), the output of \
                 GODEBUG=gctrace=1, or one duration per line, such as 250ms",
            )),
            _ => Ok(Pauses {
                durations_ns: self.durations_ns,
                period_ns: self.columns.and_then(|it| it.period_ns()).ok_or(
                    "the period is unknown without a `timestamp` column of ISO 8601 or epoch times"
                        .to_owned(),
                ),
                formats: vec!["list"],
                warnings: Vec::new(),
            }),
        }
    }
}
