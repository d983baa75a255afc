//! The progress of an audit, whose plan grows as it runs: a bar on a terminal, lines otherwise.

use std::fmt::Write;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use indicatif::{ProgressBar, ProgressFinish, ProgressState, ProgressStyle};

use crate::cli::interrupt::INTERRUPTED;
use crate::cli::screen::Screen;

/// The interval between progress lines when there is no bar.
const HEARTBEAT: Duration = Duration::from_secs(10);

pub(super) struct Progress<'a> {
    bar: ProgressBar,
    /// The number of the latest heartbeat.
    beats: AtomicU64,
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
        Progress { bar, beats: AtomicU64::new(0), screen }
    }

    /// Hides the bar while `task` uses the terminal.
    pub(super) fn suspend<T>(&self, task: impl FnOnce() -> T) -> T {
        self.bar.suspend(task)
    }

    pub(super) fn show(&self, finished: u64, planned: u64) {
        let message = format!("{finished} of {planned} experiments");
        let beats = self.bar.elapsed().as_secs() / HEARTBEAT.as_secs();
        if self.bar.is_hidden() && self.beats.fetch_max(beats, Ordering::Relaxed) < beats {
            self.screen.note(&format!("audit: {message}"));
        }
        self.bar.set_length(planned);
        self.bar.set_position(finished);
        self.bar.set_message(message);
    }
}
