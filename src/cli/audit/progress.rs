//! The progress of an audit, whose plan grows as it runs: a bar on a terminal, lines otherwise.

use std::fmt::Write;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

use indicatif::{ProgressBar, ProgressFinish, ProgressState, ProgressStyle};

use crate::cli::interrupt::INTERRUPTED;
use crate::cli::screen::Screen;

/// The interval between progress lines when there is no bar.
const HEARTBEAT: Duration = Duration::from_secs(10);

/// The number of finished experiments from which their pace is worth an estimate.
const ESTIMATE_AFTER: u64 = 3;

/// A part of an audit that counts its own experiments.
struct Stage {
    name: String,
    /// The time of its first experiment. The preparation before that says nothing about their pace.
    started: Option<Instant>,
}

impl Stage {
    /// Returns the count, and an estimate of the time left once there is a pace to go by.
    fn describe(&self, finished: u64, planned: u64, elapsed: Duration) -> String {
        let count = format!("{}: {finished} of {planned}", self.name);
        if finished < ESTIMATE_AFTER {
            return count;
        }
        let seconds = (elapsed.as_secs() * planned.saturating_sub(finished)).div_ceil(finished).max(1);
        match seconds {
            ..100 => format!("{count}, about {seconds} s left"),
            _ => format!("{count}, about {} min left", (seconds + 30) / 60),
        }
    }
}

pub(super) struct Progress<'a> {
    bar: ProgressBar,
    /// The number of [`HEARTBEAT`] intervals that had passed when the last progress line was printed.
    beats: AtomicU64,
    /// The current stage, or `None` if the audit names none.
    stage: Mutex<Option<Stage>>,
    screen: &'a Screen,
}

impl Progress<'_> {
    /// `start` says what happens before the first experiment.
    pub(super) fn new<'s>(screen: &'s Screen, start: &'static str) -> Progress<'s> {
        let bar = if screen.is_quiet() { ProgressBar::hidden() } else { ProgressBar::no_length() };
        let stopping = |_: &ProgressState, text: &mut dyn Write| {
            if INTERRUPTED.load(Ordering::Relaxed) {
                let _ = text.write_str("  stopping the servers");
            }
        };
        let style = ProgressStyle::with_template("audit {wide_bar} {msg}  {elapsed}{stopping}");
        let style = style.expect("the template is valid").with_key("stopping", stopping);
        let bar = bar.with_style(style).with_finish(ProgressFinish::AndClear).with_message(start);
        if bar.is_hidden() {
            screen.note(&format!("audit: {start}"));
        } else {
            bar.enable_steady_tick(Duration::from_millis(200));
        }
        Progress { bar, beats: AtomicU64::new(0), stage: Mutex::default(), screen }
    }

    /// Hides the bar while `task` uses the terminal.
    pub(super) fn suspend<T>(&self, task: impl FnOnce() -> T) -> T {
        self.bar.suspend(task)
    }

    /// Names the stage to which the following counts belong.
    pub(super) fn begin(&self, name: &str) {
        *self.stage.lock().unwrap_or_else(PoisonError::into_inner) =
            Some(Stage { name: name.to_owned(), started: None });
        self.bar.set_position(0);
        self.bar.set_message(name.to_owned());
    }

    /// Updates the bar, or prints a line if there is no bar and one is due.
    pub(super) fn show(&self, finished: u64, planned: u64) {
        let message = match &mut *self.stage.lock().unwrap_or_else(PoisonError::into_inner) {
            Some(stage) => {
                let elapsed = stage.started.get_or_insert_with(Instant::now).elapsed();
                stage.describe(finished, planned, elapsed)
            }
            None => format!("{finished} of {planned} experiments"),
        };
        let beats = self.bar.elapsed().as_secs() / HEARTBEAT.as_secs();
        if self.bar.is_hidden() && self.beats.fetch_max(beats, Ordering::Relaxed) < beats {
            self.screen.note(&format!("audit: {message}"));
        }
        self.bar.set_length(planned);
        self.bar.set_position(finished);
        self.bar.set_message(message);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_time_left_follows_the_pace_of_the_stage() {
        let stage = Stage { name: "racing".to_owned(), started: None };
        let describe = |finished, planned| stage.describe(finished, planned, Duration::from_secs(10));
        assert_eq!(describe(1, 20), "racing: 1 of 20");
        assert_eq!(describe(5, 20), "racing: 5 of 20, about 30 s left");
        assert_eq!(describe(5, 95), "racing: 5 of 95, about 3 min left");
    }
}
