//! Progress messages: throughput, time estimates and hints for shortening a batch.
//!
//! This module reads no clock. The caller supplies the elapsed time.

use std::time::Duration;

use crate::numbers::grouped;

/// A batch of runs.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Work {
    /// The name of the scenario.
    pub name: String,
    /// Total number of runs.
    pub runs: u64,
    /// Flags that would shorten the batch.
    pub smaller: Vec<String>,
}

/// Sampling time before the first estimate.
const PROBE: Duration = Duration::from_secs(3);
/// Time after which to warn that no run has finished.
const FIRST_RUN: Duration = Duration::from_secs(10);
/// Batches up to this duration get no estimate.
const SHORT: Duration = Duration::from_secs(60);
/// Batches over this duration also get hints for shortening them.
const LONG: Duration = Duration::from_secs(600);
/// Time of the first progress line when there is no progress bar.
const FIRST_LINE: Duration = Duration::from_secs(2);
/// Interval between the later ones.
const HEARTBEAT: Duration = Duration::from_secs(30);

/// The schedule of progress messages for a batch.
#[derive(Clone, Debug)]
pub struct Pace {
    work: Work,
    has_bar: bool,
    /// Whether the work is counted in percent instead of runs.
    is_in_percent: bool,
    /// Whether the estimate has been dealt with, so that it is printed at most once.
    is_estimated: bool,
    /// Whether the warning that no run has finished has been dealt with.
    is_slow: bool,
    /// The number of progress lines that were due at the last one.
    beats: u64,
    /// Whether the last line came before any progress, and so had no estimate.
    owes_estimate: bool,
}

impl Pace {
    /// Creates a schedule. `has_bar` suppresses the periodic progress lines.
    pub fn new(work: Work, has_bar: bool) -> Pace {
        Pace {
            work,
            has_bar,
            is_in_percent: false,
            is_estimated: false,
            is_slow: false,
            beats: 0,
            owes_estimate: false,
        }
    }

    /// Omits the early estimate, which is far too high if many slow runs start together.
    #[must_use]
    pub fn without_estimate(self) -> Pace {
        Pace { is_estimated: true, is_slow: true, ..self }
    }

    /// Counts the work in percent, because its runs are not known in advance.
    #[must_use]
    pub fn in_percent(self) -> Pace {
        Pace { is_in_percent: true, ..self.without_estimate() }
    }

    /// Returns the message that is due, if any, and marks it as delivered.
    pub fn say(&mut self, elapsed: Duration, done: u64) -> Option<String> {
        if !self.is_estimated && done > 0 && elapsed >= PROBE {
            self.is_estimated = true;
            if let Some(estimate) = estimate(&self.work, done, elapsed) {
                return Some(estimate);
            }
        }
        if !self.is_slow && done == 0 && elapsed >= FIRST_RUN {
            self.is_slow = true;
            return Some(no_run_yet(&self.work, elapsed));
        }
        let beats = u64::from(elapsed >= FIRST_LINE) + elapsed.as_secs() / HEARTBEAT.as_secs();
        if !self.has_bar && (beats > self.beats || self.owes_estimate && done > 0) {
            (self.beats, self.owes_estimate) = (beats, self.is_in_percent && done == 0);
            return Some(match self.is_in_percent {
                true => format!("{}: {}", self.work.name, percent_done(done, elapsed)),
                false => heartbeat(&self.work, done, elapsed),
            });
        }
        None
    }
}

/// Formats the estimated total time, or returns `None` for a short batch.
fn estimate(work: &Work, done: u64, elapsed: Duration) -> Option<String> {
    let all = elapsed.as_secs_f64() / done as f64 * work.runs as f64;
    if all <= SHORT.as_secs_f64() {
        return None;
    }
    let mut text = format!(
        "{} takes about {}: {} runs at {}; press Ctrl-C to stop with partial results",
        work.name,
        roughly(all),
        grouped(work.runs),
        speed(done, elapsed),
    );
    if all > LONG.as_secs_f64() {
        text += &shortening_hint(work);
    }
    Some(text)
}

fn no_run_yet(work: &Work, elapsed: Duration) -> String {
    format!(
        "{}: none of {} runs has finished after {}; press Ctrl-C to stop{}",
        work.name,
        grouped(work.runs),
        roughly(elapsed.as_secs_f64()),
        shortening_hint(work),
    )
}

fn shortening_hint(work: &Work) -> String {
    match work.smaller.is_empty() {
        true => String::new(),
        false => format!("\n  to shorten it: {}", work.smaller.join("  or  ")),
    }
}

fn heartbeat(work: &Work, done: u64, elapsed: Duration) -> String {
    let left = time_left(work.runs, done, elapsed).map(|left| format!(", {left} left")).unwrap_or_default();
    format!("{}: {} of {} runs{left}", work.name, grouped(done), grouped(work.runs))
}

/// Formats the status next to a progress bar: `170 per second, 3 min left`.
pub fn beside_bar(runs: u64, done: u64, elapsed: Duration) -> String {
    match time_left(runs, done, elapsed) {
        Some(left) => format!("{}, {left} left", speed(done, elapsed)),
        None => String::new(),
    }
}

/// Formats the status of work that is counted in percent: `40 %, about 12 s left`.
pub fn percent_done(percent: u64, elapsed: Duration) -> String {
    let left =
        time_left(100, percent, elapsed).filter(|_| percent < 100).map(|left| format!(", about {left} left"));
    format!("{percent} %{}", left.unwrap_or_default())
}

fn time_left(runs: u64, done: u64, elapsed: Duration) -> Option<String> {
    let remaining = runs.saturating_sub(done);
    (done > 0).then(|| roughly(elapsed.as_secs_f64() / done as f64 * remaining as f64))
}

/// Formats a rate: `170 per second`, `2.5 per second`, `one every 12 s`.
fn speed(done: u64, elapsed: Duration) -> String {
    let per_second = done as f64 / elapsed.as_secs_f64().max(1e-3);
    // The limits are the rates that round to 10.0 and to 1.0.
    match per_second {
        fast if fast >= 9.95 => format!("{} per second", grouped(fast.round() as u64)),
        slow if slow >= 0.95 => format!("{slow:.1} per second"),
        slower => format!("one every {}", roughly(1.0 / slower)),
    }
}

/// Formats an approximate duration: `40 s`, `3 min`, `5 h`, `12 days`, `190 years`.
fn roughly(seconds: f64) -> String {
    let (minute, hour, day, year) = (60.0, 3_600.0, 86_400.0, 365.25 * 86_400.0);
    // A unit is used from 1.5 of it, which rounds to 2, so "1 days" cannot occur.
    let (unit, name) = match seconds {
        s if s < 1.5 * minute => (1.0, "s"),
        s if s < 1.5 * hour => (minute, "min"),
        s if s < 1.5 * day => (hour, "h"),
        s if s < 1.5 * year => (day, "days"),
        _ => (year, "years"),
    };
    // The cast saturates.
    format!("{} {name}", grouped((seconds / unit).round().max(1.0) as u64))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn work(runs: u64) -> Work {
        Work { name: "gc-pause".to_owned(), runs, smaller: vec!["--seeds 300".to_owned()] }
    }

    const fn s(seconds: u64) -> Duration {
        Duration::from_secs(seconds)
    }

    #[test]
    fn only_batches_over_a_minute_get_an_estimate() {
        assert_eq!(estimate(&work(3_200), 510, s(3)), None);
        assert_eq!(
            estimate(&work(30_000), 510, s(3)).unwrap(),
            "gc-pause takes about 3 min: 30,000 runs at 170 per second; \
             press Ctrl-C to stop with partial results"
        );
    }

    #[test]
    fn very_long_batches_get_hints() {
        assert_eq!(
            estimate(&work(3_200_000_000_000), 510, s(3)).unwrap(),
            "gc-pause takes about 596 years: 3,200,000,000,000 runs at 170 per second; \
             press Ctrl-C to stop with partial results\n  \
             to shorten it: --seeds 300"
        );
        let slow =
            Work { smaller: vec!["--set clients=3".to_owned(), "--lock redis".to_owned()], ..work(320) };
        assert_eq!(
            estimate(&slow, 1, s(12)).unwrap(),
            "gc-pause takes about 64 min: 320 runs at one every 12 s; \
             press Ctrl-C to stop with partial results\n  \
             to shorten it: --set clients=3  or  --lock redis"
        );
        let nothing_to_advise = Work { smaller: Vec::new(), ..slow };
        assert!(estimate(&nothing_to_advise, 1, s(12)).unwrap().ends_with("partial results"));
    }

    #[test]
    fn estimate_is_printed_once_after_sampling() {
        let mut pace = Pace::new(work(30_000), true);
        assert_eq!(pace.say(s(1), 170), None, "too early to estimate");
        assert!(pace.say(s(3), 510).unwrap().contains("about 3 min"));
        assert_eq!(pace.say(s(4), 680), None);
        assert_eq!(pace.say(s(60), 10_200), None, "the bar shows the progress");
    }

    #[test]
    fn a_slow_first_run_warns_before_the_estimate() {
        let mut pace = Pace::new(work(320), true);
        assert_eq!(pace.say(s(9), 0), None);
        assert_eq!(
            pace.say(s(10), 0).unwrap(),
            "gc-pause: none of 320 runs has finished after 10 s; press Ctrl-C to stop\n  \
             to shorten it: --seeds 300"
        );
        assert_eq!(pace.say(s(11), 0), None);
        assert!(pace.say(s(12), 1).unwrap().contains("at one every 12 s"));
    }

    #[test]
    fn without_a_bar_progress_is_printed_after_2_s_and_then_every_30_s() {
        let mut pace = Pace::new(work(30_000), false);
        assert_eq!(pace.say(s(1), 40), None);
        assert_eq!(pace.say(s(2), 80).unwrap(), "gc-pause: 80 of 30,000 runs, 12 min left");
        assert!(pace.say(s(3), 120).is_some());
        assert_eq!(pace.say(s(29), 1_160), None);
        assert_eq!(pace.say(s(30), 1_200).unwrap(), "gc-pause: 1,200 of 30,000 runs, 12 min left");
        assert_eq!(pace.say(s(31), 1_240), None);
        assert_eq!(pace.say(s(95), 3_800).unwrap(), "gc-pause: 3,800 of 30,000 runs, 11 min left");
        assert_eq!(pace.say(s(96), 3_840), None, "missed lines are skipped");
        let mut nothing = Pace::new(work(300), false);
        nothing.say(s(10), 0);
        assert_eq!(nothing.say(s(30), 0).unwrap(), "gc-pause: 0 of 300 runs");
    }

    #[test]
    fn work_without_a_number_of_runs_is_counted_in_percent() {
        let mut pace = Pace::new(work(100), false).in_percent();
        assert_eq!(pace.say(s(2), 0).unwrap(), "gc-pause: 0 %");
        assert_eq!(pace.say(s(4), 0), None);
        assert_eq!(pace.say(s(5), 25).unwrap(), "gc-pause: 25 %, about 15 s left");
        assert_eq!(pace.say(s(29), 50), None);
        assert_eq!(pace.say(s(60), 75).unwrap(), "gc-pause: 75 %, about 20 s left");
    }

    #[test]
    fn bar_status_shows_rate_and_time_left() {
        assert_eq!(beside_bar(30_000, 1_700, s(10)), "170 per second, 3 min left");
        assert_eq!(beside_bar(10, 4, s(2)), "2.0 per second, 3 s left");
        assert_eq!(beside_bar(10, 10, s(2)), "5.0 per second, 1 s left");
        assert_eq!(beside_bar(10, 0, s(2)), "");
        assert_eq!(beside_bar(10, 1, s(0)), "1,000 per second, 1 s left");
    }

    #[test]
    fn durations_use_a_suitable_unit() {
        let words = [0.0, 89.0, 90.0, 5_400.0, 130_000.0, 50_000_000.0].map(roughly);
        assert_eq!(words, ["1 s", "89 s", "2 min", "2 h", "2 days", "2 years"]);
    }
}
