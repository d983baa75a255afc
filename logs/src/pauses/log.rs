//! Sums the records of a collector's log: each pause once, and the time for which the process ran.

use super::{LONGEST_NS, Pauses};
use crate::error::{Error, Result};

/// The JVM rounds a collector's pause to microseconds.
const ROUNDING_NS: i64 = 1_000;

/// The real time of a pause is the difference of two clock ticks of 10 ms.
const TICKS_NS: i64 = 20_000_000;
/// Threads that log at the same moment may swap their stamps.
const JITTER_NS: i64 = 5_000_000;
/// A larger time is a date, not an uptime: ten years.
const EPOCH_NS: i64 = 3_650 * LONGEST_NS;

/// The content of a record. Durations are in nanoseconds.
pub(super) enum Event {
    /// The start of a pause, whose duration follows.
    Begin,
    /// The stop-the-world phases of a collection.
    Pauses(Vec<i64>),
    /// A pause that includes the previous one.
    Enclosing(i64),
    /// The wall-clock time of the previous pause, which is longer if the JVM blocked on writing its log.
    RealTime(i64),
    /// A JVM safepoint, which includes the pauses logged during it.
    Safepoint(i64),
    /// A ZGC allocation stall, which stops one thread.
    Stall(i64),
    /// A pause whose duration is cut off or garbled.
    Unreadable,
    /// Anything else, such as a concurrent phase.
    Other,
}

/// The pauses of one file so far. The readers of all formats report to it.
#[derive(Default)]
pub(super) struct Log {
    /// The number of the line that is being read.
    pub line: u64,
    pub format: Option<&'static str>,
    /// The first pause that cannot be read.
    pub error: Option<Error>,
    /// The longest unread line that may be part of a pause.
    suspect: Option<(i64, Error)>,
    durations_ns: Vec<i64>,
    /// The number of pauses that no later safepoint can include.
    settled: usize,
    /// The time by which a rounded real time may exceed its safepoint.
    slack_ns: i64,
    /// The running time, if any pause has a timestamp.
    period_ns: Option<i64>,
    /// The timestamp up to which `period_ns` covers the current process.
    last_ns: Option<i64>,
    /// The time by which the last pause outlasts its stamp.
    overhang_ns: i64,
    /// The first line at which time goes back without a restart.
    disorder: Option<u64>,
    stalls_ns: Vec<i64>,
    /// The last line of a pause that has not ended yet.
    begun: Option<u64>,
    /// The lines at which the log of a process ends during a pause.
    unfinished: Vec<u64>,
}

impl Log {
    pub fn is_recognised(&self) -> bool {
        self.format.is_some()
    }

    /// Records the start of a process.
    pub fn start(&mut self, format: &'static str, time_ns: Option<i64>) {
        self.end_process();
        (self.format, self.last_ns, self.settled) = (Some(format), time_ns, self.durations_ns.len());
        self.unfinished.extend(self.begun.take());
    }

    fn end_process(&mut self) {
        let overhang_ns = std::mem::take(&mut self.overhang_ns);
        self.period_ns = self.period_ns.map(|ns| ns.saturating_add(overhang_ns));
    }

    /// Records that the pause on `line` cannot be read. Skipping it could hide the longest pause.
    pub fn reject(&mut self, line: u64, cause: &str) {
        self.error.get_or_insert_with(|| unreadable(line, cause));
    }

    /// Rejects the current line unless the log has a pause that is long enough to include it.
    pub fn reject_if_longest(&mut self, ns: i64, cause: &str) {
        if self.suspect.as_ref().is_none_or(|(longest_ns, _)| *longest_ns < ns) {
            self.suspect = Some((ns, unreadable(self.line, cause)));
        }
    }

    /// Adds a pause of `duration_ns` whose stamp is that of its start.
    pub fn push_from(&mut self, format: &'static str, time_ns: Option<i64>, duration_ns: i64, event: Event) {
        self.last_ns = self.last_ns.or(time_ns);
        self.push(format, time_ns, event);
        self.overhang_ns = time_ns.map_or(self.overhang_ns, |_| duration_ns);
    }

    /// Adds a record whose stamp, if it has one, is that of its end.
    pub fn push(&mut self, format: &'static str, time_ns: Option<i64>, event: Event) {
        self.format = Some(format);
        // The first pause of a rotated file began before its stamp.
        if self.last_ns.is_none() {
            self.last_ns = match &event {
                Event::Pauses(all) => {
                    time_ns.map(|now_ns| all.iter().fold(now_ns, |at, ns| at.saturating_sub(*ns)))
                }
                Event::Enclosing(ns) | Event::Safepoint(ns) => {
                    time_ns.map(|now_ns| now_ns.saturating_sub(*ns))
                }
                _ => None,
            };
        }
        // Concurrent threads write the other lines, not always in order.
        if let Event::Pauses(_) | Event::Enclosing(_) | Event::Safepoint(_) = event {
            self.begun = None;
            time_ns.into_iter().for_each(|now_ns| self.advance(now_ns));
        }
        match (event, self.durations_ns[self.settled..].last_mut()) {
            (Event::Pauses(all), _) if all.iter().all(|ns| *ns <= LONGEST_NS) => {
                self.durations_ns.extend(all)
            }
            (Event::Safepoint(ns), _) if ns <= LONGEST_NS => self.push_safepoint(ns),
            (Event::Enclosing(ns), Some(last)) if ns <= LONGEST_NS => *last = ns.max(*last),
            (Event::Enclosing(ns), None) if ns <= LONGEST_NS => self.durations_ns.push(ns),
            (Event::RealTime(ns), Some(last)) if (*last + TICKS_NS..=LONGEST_NS).contains(&ns) => {
                (*last, self.slack_ns) = (ns, TICKS_NS)
            }
            (Event::Pauses(_) | Event::Enclosing(_) | Event::Safepoint(_) | Event::Unreadable, _) => {
                self.reject(self.line, "cannot read the duration of this pause");
            }
            (Event::Stall(ns), _) => self.stalls_ns.push(ns),
            (Event::Begin, _) => self.begun = Some(self.line),
            (Event::RealTime(_) | Event::Other, _) => {}
        }
    }

    /// Extends the running time to the timestamp `now_ns`.
    fn advance(&mut self, now_ns: i64) {
        let last_ns = *self.last_ns.get_or_insert(now_ns);
        // A garbled line may have kept only one of its two stamps. The uptime takes over from a date.
        let elapsed_ns = match (last_ns > EPOCH_NS, now_ns > EPOCH_NS) {
            (false, true) => return,
            (true, false) => 0,
            _ => now_ns.saturating_sub(last_ns),
        };
        if elapsed_ns < -JITTER_NS {
            self.disorder.get_or_insert(self.line);
        }
        (self.last_ns, self.overhang_ns) = (Some(now_ns), 0);
        self.period_ns = Some(self.period_ns.unwrap_or(0).saturating_add(elapsed_ns));
    }

    /// Adds a safepoint in place of the latest pauses that fit into it, which would otherwise count twice.
    fn push_safepoint(&mut self, total_ns: i64) {
        // The collector reads another clock, so its pauses may exceed the total a little.
        let slack_ns = std::mem::take(&mut self.slack_ns) + total_ns / 100 + ROUNDING_NS;
        let (mut inside_ns, room_ns) = (0, total_ns + slack_ns);
        while self.durations_ns.len() > self.settled
            && let Some(ns) = self.durations_ns.pop_if(|ns| inside_ns + *ns <= room_ns)
        {
            inside_ns += ns;
        }
        self.durations_ns.push(total_ns.max(inside_ns));
        self.settled = self.durations_ns.len();
    }

    pub fn finish(mut self) -> Result<Pauses> {
        self.end_process();
        let exceeds_every_pause =
            |ns: i64| self.durations_ns.iter().all(|pause_ns| pause_ns + ROUNDING_NS < ns);
        let suspect = self.suspect.filter(|(ns, _)| exceeds_every_pause(*ns));
        if let Some(error) = self.error.or(suspect.map(|(_, error)| error)) {
            return Err(error);
        }
        if self.durations_ns.is_empty() {
            return Err(Error::new(
                "the log has no stop-the-world pause, which does not mean that there is no risk\n\
                 record for longer, and with '-Xlog:gc*,safepoint': plain -Xlog:gc omits the pauses of ZGC",
            ));
        }
        let period_ns = match self.disorder {
            Some(line) => {
                Err(format!("line {line}: time goes back without a restart, as if several logs were joined"))
            }
            None => self.period_ns.ok_or("the log has no timestamps".to_owned()),
        };
        let stalls = self.stalls_ns.iter().max().map(|ns| {
            let (count, ms) = (self.stalls_ns.len(), ns.unsigned_abs().div_ceil(1_000_000));
            format!("allocation stalls can also stop a holder, but are not counted ({count}, up to {ms} ms).")
        });
        self.unfinished.extend(self.begun);
        let unfinished = self.unfinished.first().map(|line| {
            format!(
                "the log stops during a pause (line {line}), which may be longer than any that is counted."
            )
        });
        let warnings = stalls.into_iter().chain(unfinished).collect();
        Ok(Pauses {
            durations_ns: self.durations_ns,
            period_ns,
            formats: Vec::from_iter(self.format),
            warnings,
        })
    }
}

fn unreadable(line: u64, cause: &str) -> Error {
    let advice = "pass the log as it was written, or remove the entry and list its pause in another file, as in `250ms`";
    Error::at(line, format!("{cause}\n{advice}"))
}
