//! Reads stop-the-world pauses from the logs of HotSpot and OpenJ9, Go `gctrace` output and lists of durations.
//!
//! ```
//! use fencepost_input::source::Source;
//! use fencepost_logs::pauses::Pauses;
//!
//! let log = "[0.005s][info][gc] Using G1\n\
//!            [2.005s][info][gc] GC(0) Pause Full (System.gc()) 25M->20M(64M) 8.388ms\n";
//! let pauses = Pauses::read(&[Source::bytes("gc.log", log)], None)?;
//! assert_eq!((pauses.durations_ns, pauses.period_ns), (vec![8_388_000], Ok(2_000_000_000)));
//! # Ok::<(), fencepost_logs::Error>(())
//! ```

mod columns;
mod go;
mod java8;
mod jvm;
mod list;
mod log;
mod openj9;
mod summary;
mod unread;

use std::io::{BufRead, Read};

use fencepost_input::source::Source;
use fencepost_linear::formats::{MAX_RECORD_BYTES, Problem};
use fencepost_reports::numbers::grouped;

use crate::error::{Error, Result};
use crate::options::Unit;
use java8::Java8;
use jvm::Jvm;
use list::List;
use log::Log;
use openj9::OpenJ9;

/// A pause longer than a day is a timestamp, or has the wrong unit.
const LONGEST_NS: i64 = 86_400_000_000_000;

/// The lines of all files together, which bounds the memory for their pauses.
const LINES_MAX: u64 = 10_000_000;

/// The pauses in one or more files.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Pauses {
    /// The duration of each pause in nanoseconds, ascending.
    pub durations_ns: Vec<i64>,
    /// The running time that the files cover, summed over processes, in nanoseconds; or why it is unknown.
    pub period_ns: Result<i64, String>,
    /// The distinct formats of the files.
    pub formats: Vec<&'static str>,
    /// Sentences about delays that the files show, but that are not counted.
    pub warnings: Vec<String>,
}

impl Pauses {
    /// Reads rotated files, or those of several processes. `unit` applies to the bare numbers in a list.
    ///
    /// # Errors
    /// Fails if a file has no pause, a line that looks like a pause cannot be read, a list has an invalid line or
    /// holds a statistic, or no number needs `unit`.
    pub fn read(sources: &[Source<'_>], unit: Option<Unit>) -> Result<Pauses> {
        let mut all =
            Pauses { durations_ns: Vec::new(), period_ns: Ok(0), formats: Vec::new(), warnings: Vec::new() };
        check_length(sources)?;
        let mut uses_unit = false;
        for source in sources {
            let named = |text: &str| format!("{}: {text}", source.name());
            let (one, has_bare_numbers) = read_file(source, unit).map_err(|error| error.map(named))?;
            uses_unit |= has_bare_numbers;
            all.durations_ns.extend(one.durations_ns);
            all.period_ns = match (all.period_ns, one.period_ns) {
                (Ok(total_ns), Ok(ns)) => Ok(total_ns.saturating_add(ns)),
                (Ok(_), Err(reason)) => Err(named(&reason)),
                (Err(reason), _) => Err(reason),
            };
            all.formats.extend(one.formats);
            all.warnings.extend(one.warnings.iter().map(|warning| named(warning)));
        }
        if unit.is_some() && !uses_unit {
            return Err(Error::new(
                "--pause-unit has no effect, because every pause has its own unit; omit it",
            ));
        }
        all.durations_ns.sort_unstable();
        all.formats.sort_unstable();
        all.formats.dedup();
        Ok(all)
    }

    /// Returns the longest pause, in nanoseconds.
    pub fn longest_ns(&self) -> i64 {
        self.durations_ns.iter().copied().max().unwrap_or(0)
    }
}

/// Fails if the files have too many lines. Counting them first makes the refusal immediate.
fn check_length(sources: &[Source<'_>]) -> Result<()> {
    // A line ends with a line feed, a carriage return, or both.
    let mut ends = [(b'\n', 0), (b'\r', 0)];
    for source in sources {
        let named = |error: Error| error.map(|cause| format!("{}: {cause}", source.name()));
        let mut input = source.text().map_err(|error| named(error.into()))?;
        while let bytes @ [_, ..] = input.fill_buf().map_err(|error| named(error.into()))? {
            ends.iter_mut()
                .for_each(|(end, count)| *count += memchr::memchr_iter(*end, bytes).count() as u64);
            let length = bytes.len();
            input.consume(length);
            if ends.iter().any(|(_, count)| *count > LINES_MAX) {
                let limit = grouped(LINES_MAX);
                return Err(named(Error::new(format!(
                    "the logs are limited to {limit} lines in all; pass a shorter period"
                ))));
            }
        }
    }
    Ok(())
}

/// Returns the pauses of one file, and whether it is a list with bare numbers.
///
/// The format is not known in advance, so each line is offered to the readers of all logs, and is also read as a row
/// of a list until one of them recognises the file.
fn read_file(source: &Source<'_>, unit: Option<Unit>) -> Result<(Pauses, bool)> {
    let (mut log, mut list) = (Log::default(), List::new(unit));
    let (mut java8, mut jvm, mut openj9) = (Java8::default(), Jvm::default(), OpenJ9::default());
    let (mut input, mut bytes) = (source.text()?, Vec::new());
    while input.by_ref().take(MAX_RECORD_BYTES as u64 + 1).read_until(b'\n', &mut bytes)? > 0 {
        if bytes.len() > MAX_RECORD_BYTES {
            return Err(Error::at(log.line + 1, Problem::too_long()));
        }
        // Application output in the same file may have any encoding, and pasted text may have no-break spaces.
        let text = String::from_utf8_lossy(&bytes).replace('\u{a0}', " ");
        bytes.clear();
        for line in text.trim_end_matches(['\n', '\r']).split('\r') {
            log.line += 1;
            // In Java 8, a safepoint may follow its collection on the same line, so `|` lets both readers see it.
            let is_read = java8.read(line, &mut log) | jvm.read(line, &mut log)
                || openj9.read(line, &mut log)
                || go::read(line, &mut log);
            if !is_read && log.error.is_none() {
                unread::guard(line, &mut log);
            }
            if !log.is_recognised() {
                list.push(log.line, line);
            }
        }
    }
    java8.finish(&mut log);
    if log.is_recognised() || (log.error.is_some() && list.is_empty()) {
        return Ok((log.finish()?, false));
    }
    let has_bare_numbers = list.has_bare_numbers;
    Ok((list.finish()?, has_bare_numbers))
}

/// Parses a non-negative number of `unit`s into nanoseconds. The JVM follows the locale's decimal separator.
fn decimal_ns(text: &str, unit: Unit) -> Option<i64> {
    let is_number = text.starts_with(|first: char| first.is_ascii_digit() || first == '.');
    let number: f64 = text.replace(',', ".").parse().ok().filter(|_| is_number)?;
    Some((number * unit.ns() as f64).round() as i64)
}
