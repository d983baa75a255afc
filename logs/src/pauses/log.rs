//! Sums the records of a collector's log: each pause once, and the time for which the process ran.

use super::{LONGEST_NS, Pauses};
use crate::error::{Error, Result};

/// The JVM rounds a collector's pause to microseconds.
const ROUNDING_NS: i64 = 1_000;

/// A line that a runtime wrote.
pub(super) struct Record {
    pub format: &'static str,
    pub time_ns: Option<i64>,
    /// Whether this is the first record of a process.
    pub is_start: bool,
    pub event: Event,
}

/// The content of a record. Durations are in nanoseconds.
pub(super) enum Event {
    /// The stop-the-world phases of a collection.
    Pauses(Vec<i64>),
    /// A JVM safepoint, which includes the pauses logged during it.
    Safepoint(i64),
    /// A ZGC allocation stall, which stops one thread.
    Stall(i64),
    /// A pause whose duration is cut off or garbled.
    Unreadable,
    /// Anything else, such as a concurrent phase.
    Other,
}

#[derive(Default)]
pub(super) struct Log {
    format: Option<&'static str>,
    durations_ns: Vec<i64>,
    /// The number of pauses that no later safepoint can include.
    settled: usize,
    period_ns: i64,
    last_ns: Option<i64>,
    /// The first line at which time goes back without a restart.
    disorder: Option<u64>,
    stalls_ns: Vec<i64>,
    unreadable: Vec<u64>,
}

impl Log {
    pub fn is_recognised(&self) -> bool {
        self.format.is_some()
    }

    pub fn push(&mut self, line: u64, record: Record) {
        self.format = Some(record.format);
        if record.is_start {
            (self.last_ns, self.settled) = (record.time_ns, self.durations_ns.len());
        }
        // Concurrent threads write the other lines, not always in order.
        if let (Event::Pauses(_) | Event::Safepoint(_), Some(now_ns)) = (&record.event, record.time_ns) {
            self.advance(line, now_ns);
        }
        match record.event {
            Event::Pauses(all) if all.iter().all(|ns| *ns <= LONGEST_NS) => self.durations_ns.extend(all),
            Event::Safepoint(ns) if ns <= LONGEST_NS => self.push_safepoint(ns),
            Event::Pauses(_) | Event::Safepoint(_) | Event::Unreadable => self.unreadable.push(line),
            Event::Stall(ns) => self.stalls_ns.push(ns),
            Event::Other => {}
        }
    }

    fn advance(&mut self, line: u64, now_ns: i64) {
        let elapsed_ns = now_ns.saturating_sub(self.last_ns.replace(now_ns).unwrap_or(now_ns));
        if elapsed_ns < 0 {
            self.disorder.get_or_insert(line);
        }
        self.period_ns = self.period_ns.saturating_add(elapsed_ns);
    }

    fn push_safepoint(&mut self, total_ns: i64) {
        let mut left_ns = total_ns;
        while self.durations_ns.len() > self.settled
            && let Some(ns) = self.durations_ns.pop_if(|ns| *ns <= left_ns + ROUNDING_NS)
        {
            left_ns -= ns;
        }
        self.durations_ns.push(total_ns);
        self.settled = self.durations_ns.len();
    }

    pub fn finish(self) -> Result<Pauses> {
        if self.durations_ns.is_empty() {
            return Err(match self.unreadable.first() {
                Some(line) => {
                    Error::at(*line, "cannot read the duration of this pause; pass the log as it was written")
                }
                None => Error::new(
                    "the log has no stop-the-world pause, which does not mean that there is no risk\n\
                     record for longer, and with '-Xlog:gc*,safepoint': plain -Xlog:gc omits the pauses of ZGC",
                ),
            });
        }
        let period_ns = match self.disorder {
            Some(line) => {
                Err(format!("line {line}: time goes back without a restart, as if several logs were joined"))
            }
            None if self.last_ns.is_none() => Err("the log has no timestamps".to_owned()),
            None => Ok(self.period_ns),
        };
        let stalls = self.stalls_ns.iter().max().map(|ns| {
            let (count, ms) = (self.stalls_ns.len(), ns.unsigned_abs().div_ceil(1_000_000));
            format!("allocation stalls can also stop a holder, but are not counted ({count}, up to {ms} ms).")
        });
        let unreadable = self.unreadable.first().map(|line| {
            format!(
                "unreadable pauses are not counted ({}, the first on line {line}).",
                self.unreadable.len()
            )
        });
        let warnings = stalls.into_iter().chain(unreadable).collect();
        Ok(Pauses {
            durations_ns: self.durations_ns,
            period_ns,
            formats: Vec::from_iter(self.format),
            warnings,
        })
    }
}
