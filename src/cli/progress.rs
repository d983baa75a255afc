//! How far it is, while it runs: a bar on a terminal, a line now and then elsewhere.

use std::io::{self, IsTerminal, Write};
use std::sync::atomic::Ordering;
use std::sync::mpsc::{self, RecvTimeoutError, Sender};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use fencepost_reports::terminal::pace::{self, Pace, Work};
use indicatif::{ProgressBar, ProgressState, ProgressStyle};

use super::interrupt::INTERRUPTED;

/// Runs that are counted while they go by.
#[derive(Debug)]
pub(super) struct Progress {
    bar: ProgressBar,
    /// Ends with the channel.
    teller: Option<(Sender<()>, JoinHandle<()>)>,
}

/// How often to look whether there is something to say.
const LOOK: Duration = Duration::from_millis(200);

impl Progress {
    /// Begins to count, and says how it goes unless it should be quiet.
    pub(super) fn of(work: Work, quiet: bool) -> Progress {
        let has_bar = io::stderr().is_terminal();
        let bar = if has_bar && !quiet { bar(&work) } else { ProgressBar::hidden() };
        let teller = if quiet { None } else { teller(Pace::new(work, has_bar), &bar) };
        Progress { bar, teller }
    }

    /// One run more is finished.
    pub(super) fn tick(&self) {
        self.bar.inc(1);
    }

    /// Prints something while the bar stands aside.
    pub(super) fn suspend<T>(&self, print: impl FnOnce() -> T) -> T {
        self.bar.suspend(print)
    }
}

impl Drop for Progress {
    fn drop(&mut self) {
        if let Some((sender, teller)) = self.teller.take() {
            drop(sender);
            // Whether it said everything changes nothing any more.
            let _ = teller.join();
        }
        self.bar.finish_and_clear();
    }
}

/// Counts the bytes of a large file while it is read.
pub(super) fn reading(bytes: u64, quiet: bool) -> ProgressBar {
    const LARGE: u64 = 64 << 20;
    if quiet || bytes < LARGE || !io::stderr().is_terminal() {
        return ProgressBar::hidden();
    }
    let style =
        ProgressStyle::with_template("reading {wide_bar} {decimal_bytes}/{decimal_total_bytes}  {eta}");
    ProgressBar::new(bytes).with_style(style.unwrap_or_else(|_| ProgressStyle::default_bar()))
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

fn teller(mut pace: Pace, bar: &ProgressBar) -> Option<(Sender<()>, JoinHandle<()>)> {
    let (sender, end) = mpsc::channel();
    let bar = bar.clone();
    let tell = move || {
        let started = Instant::now();
        let mut stopping = false;
        while let Err(RecvTimeoutError::Timeout) = end.recv_timeout(LOOK) {
            let said = if !INTERRUPTED.load(Ordering::Relaxed) {
                pace.say(started.elapsed(), bar.position())
            } else if stopping {
                None
            } else {
                stopping = true;
                Some("stopping when the runs under way are finished; Ctrl-C again ends at once".to_owned())
            };
            if let Some(said) = said {
                // There is nowhere left to say that stderr is closed.
                let _ = bar.suspend(|| writeln!(io::stderr(), "{said}"));
            }
        }
    };
    // Without a word it runs as well.
    let teller = thread::Builder::new().name("progress".to_owned()).spawn(tell).ok()?;
    Some((sender, teller))
}
