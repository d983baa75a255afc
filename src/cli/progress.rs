//! Shows on stderr how many runs have finished: as a bar on a terminal, and otherwise as periodic lines.
//!
//! A thread of its own prints the lines, so that they appear even while no run finishes.

use std::io::{self, IsTerminal, Write};
use std::sync::atomic::Ordering;
use std::sync::mpsc::{self, RecvTimeoutError, Sender};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use fencepost_input::escape;
use fencepost_reports::pace::{self, Pace, Work};
use fencepost_review::review::Step;
use indicatif::{ProgressBar, ProgressState, ProgressStyle};

use super::interrupt::INTERRUPTED;

/// A counter of completed runs.
#[derive(Debug)]
pub(super) struct Progress {
    bar: ProgressBar,
    /// The reporting thread, which exits when the sender is dropped.
    reporter: Option<(Sender<()>, JoinHandle<()>)>,
}

/// The interval at which the reporting thread checks for a message to print.
const POLL_INTERVAL: Duration = Duration::from_millis(200);

impl Progress {
    /// Starts counting, and reports progress unless `quiet`.
    pub(super) fn of(work: Work, quiet: bool) -> Progress {
        Progress::paced(work, quiet, |pace| pace)
    }

    /// Starts counting, with an adjusted schedule of messages.
    pub(super) fn paced(work: Work, quiet: bool, adjust: fn(Pace) -> Pace) -> Progress {
        let has_bar = io::stderr().is_terminal();
        let bar = if has_bar && !quiet { bar(&work) } else { ProgressBar::hidden() };
        let reporter = if quiet { None } else { reporter(adjust(Pace::new(work, has_bar)), &bar) };
        Progress { bar, reporter }
    }

    /// Starts work whose runs are not known in advance. [`reach`](Self::reach) says how far it is.
    pub(super) fn in_percent(name: &str, quiet: bool) -> Progress {
        let progress = Progress::paced(hundredths(name), quiet, Pace::in_percent);
        let done = |state: &ProgressState, text: &mut dyn std::fmt::Write| {
            let _ = text.write_str(&pace::percent_done(state.pos(), state.elapsed()));
        };
        let style =
            ProgressStyle::with_template("{bar:20} {done}  {wide_msg}").expect("the template is valid");
        progress.bar.set_style(style.with_key("done", done));
        progress
    }

    /// Like [`Progress::in_percent`], for work that is usually too brief for a bar. It prints only the periodic lines.
    pub(super) fn without_bar(name: &str, quiet: bool) -> Progress {
        let (pace, bar) = (Pace::new(hundredths(name), false).in_percent(), ProgressBar::hidden());
        let reporter = if quiet { None } else { reporter(pace, &bar) };
        Progress { bar, reporter }
    }

    /// Starts the reading of a file, which is shown only if the file is large.
    pub(super) fn reading(bytes: u64, quiet: bool) -> Progress {
        // A log of text takes about a second at this size.
        const LARGE: u64 = 4 << 20;
        Progress::in_percent("reading", quiet || bytes < LARGE)
    }

    /// Records the share of the work that is done, from 0 to 1, and names the current step.
    pub(super) fn reach(&self, share: f64, step: &str) {
        self.bar.set_position((share * 100.0) as u64);
        self.bar.set_message(escape::terminal(step, false).to_string());
    }

    /// Records a step of the review at `position` among `count` of them.
    pub(super) fn reach_in_review(&self, position: usize, count: usize, Step { design, share }: Step<'_>) {
        self.reach((position as f64 + share) / count as f64, &format!("testing {}", design.flags()));
    }

    /// Records a completed run.
    pub(super) fn tick(&self) {
        self.bar.inc(1);
    }

    /// Hides the bar while `print` runs.
    pub(super) fn suspend<T>(&self, print: impl FnOnce() -> T) -> T {
        self.bar.suspend(print)
    }
}

impl Drop for Progress {
    fn drop(&mut self) {
        if let Some((sender, reporter)) = self.reporter.take() {
            drop(sender);
            // A failure of the reporter does not affect the results.
            let _ = reporter.join();
        }
        self.bar.finish_and_clear();
    }
}

fn hundredths(name: &str) -> Work {
    Work { name: name.to_owned(), runs: 100, smaller: Vec::new() }
}

fn bar(work: &Work) -> ProgressBar {
    let beside = |state: &ProgressState, text: &mut dyn std::fmt::Write| {
        let runs = state.len().unwrap_or_default();
        let _ = text.write_str(&pace::beside_bar(runs, state.pos(), state.elapsed()));
    };
    let style = ProgressStyle::with_template("{msg} {wide_bar} {human_pos}/{human_len} runs  {pace}");
    let style = style.unwrap_or_else(|_| ProgressStyle::default_bar()).with_key("pace", beside);
    let bar = ProgressBar::new(work.runs).with_message(work.name.clone()).with_style(style);
    bar.enable_steady_tick(Duration::from_millis(100));
    bar
}

/// Starts the thread that prints the messages of `pace`, and after Ctrl-C one notice instead.
fn reporter(mut pace: Pace, bar: &ProgressBar) -> Option<(Sender<()>, JoinHandle<()>)> {
    let (sender, end) = mpsc::channel();
    let bar = bar.clone();
    let report = move || {
        let started = Instant::now();
        let mut stopping = false;
        while let Err(RecvTimeoutError::Timeout) = end.recv_timeout(POLL_INTERVAL) {
            let message = if !INTERRUPTED.load(Ordering::Relaxed) {
                pace.say(started.elapsed(), bar.position())
            } else if stopping {
                None
            } else {
                stopping = true;
                Some("waiting for the current runs; press Ctrl-C again to exit now".to_owned())
            };
            if let Some(message) = message {
                // A closed stderr cannot be reported.
                let _ = bar.suspend(|| writeln!(io::stderr(), "{}", escape::terminal(&message, false)));
            }
        }
    };
    // Progress is optional, so a failure to spawn is ignored.
    let reporter = thread::Builder::new().name("progress".to_owned()).spawn(report).ok()?;
    Some((sender, reporter))
}
