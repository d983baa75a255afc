//! The progress of a hunt, which may be limited by time instead of runs: a bar on a terminal, lines otherwise.

use std::time::{Duration, Instant};

use fencepost_reports::numbers::grouped;
use fencepost_review::hunt::report::text;
use fencepost_review::hunt::{Budget, Report};
use indicatif::{ProgressBar, ProgressFinish, ProgressStyle};

use crate::cli::screen::Screen;

/// The interval between progress lines when there is no bar.
const HEARTBEAT: Duration = Duration::from_secs(10);

pub(super) struct Progress {
    bar: ProgressBar,
    /// The time of the last progress line.
    reported: Instant,
    /// The findings that were already printed.
    announced: Vec<String>,
}

impl Progress {
    pub(super) fn new(screen: &Screen) -> Progress {
        let bar = if screen.is_quiet() { ProgressBar::hidden() } else { ProgressBar::new(100) };
        let style = ProgressStyle::with_template("hunt {wide_bar} {msg}").expect("the template is valid");
        Progress {
            bar: bar.with_style(style).with_finish(ProgressFinish::AndClear),
            reported: Instant::now(),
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
        let message =
            format!("{percent} %, {} runs, {} found", grouped(report.coverage.runs), report.findings.len());
        if self.bar.is_hidden() && self.reported.elapsed() >= HEARTBEAT {
            screen.note(&format!("hunt: {message}"));
            self.reported = Instant::now();
        }
        self.bar.set_position(percent);
        self.bar.set_message(message);
    }
}
