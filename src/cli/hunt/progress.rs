//! The progress of a hunt, which may be limited by time instead of runs: a bar on a terminal, lines otherwise.

use std::time::Duration;

use fencepost_reports::numbers::grouped;
use fencepost_reports::pace;
use fencepost_review::hunt::report::text;
use fencepost_review::hunt::{Budget, Report};
use indicatif::{ProgressBar, ProgressFinish, ProgressStyle};

use crate::cli::screen::Screen;

pub(super) struct Progress {
    bar: ProgressBar,
    /// The elapsed time at which the next progress line is due, if there is no bar.
    next_line: Duration,
    /// The findings that were already printed.
    announced: Vec<String>,
}

impl Progress {
    pub(super) fn new(screen: &Screen) -> Progress {
        let bar = if screen.is_quiet() { ProgressBar::hidden() } else { ProgressBar::new(100) };
        let style = ProgressStyle::with_template("hunt {wide_bar} {msg}").expect("the template is valid");
        bar.enable_steady_tick(Duration::from_millis(100));
        Progress {
            bar: bar.with_style(style).with_finish(ProgressFinish::AndClear),
            next_line: pace::FIRST_LINE,
            announced: Vec::new(),
        }
    }

    /// Prints each new finding, and updates the bar or prints a progress line if one is due.
    pub(super) fn show(&mut self, report: &Report, screen: &Screen) {
        for line in report.findings.iter().map(|finding| text::found(finding, screen.width)) {
            if !self.announced.contains(&line) {
                self.bar.suspend(|| screen.note(&line));
                self.announced.push(line);
            }
        }
        let percent = match report.budget {
            Budget::Trials(runs) => report.next_trial.unwrap_or(runs) * 100 / runs,
            Budget::Milliseconds(ms) => (self.bar.elapsed().as_millis() as u64 * 100 / ms).min(100),
        };
        let done = pace::percent_done(percent, self.bar.elapsed());
        let message =
            format!("{done}, {} runs, {} found", grouped(report.coverage.runs), report.findings.len());
        if self.bar.is_hidden() && self.bar.elapsed() >= self.next_line {
            screen.note(&format!("hunt: {message}"));
            self.next_line = self.bar.elapsed() + pace::HEARTBEAT;
        }
        self.bar.set_position(percent);
        self.bar.set_message(message);
    }
}
