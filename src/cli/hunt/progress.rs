//! The progress of a hunt, which may be limited by time instead of runs, and its findings as they appear.

use std::time::Instant;

use fencepost_reports::numbers::grouped;
use fencepost_review::hunt::report::text;
use fencepost_review::hunt::{Budget, Report};

use crate::cli::progress;
use crate::cli::screen::Screen;

pub(super) struct Progress {
    shown: progress::Progress,
    started: Instant,
    /// The findings that were already printed.
    announced: Vec<String>,
}

impl Progress {
    pub(super) fn new(screen: &Screen) -> Progress {
        let shown = progress::Progress::in_percent("hunt", screen.is_quiet());
        Progress { shown, started: Instant::now(), announced: Vec::new() }
    }

    /// Prints each new finding, and updates the progress.
    pub(super) fn show(&mut self, report: &Report, screen: &Screen) {
        for line in report.findings.iter().map(|finding| text::found(finding, screen.width)) {
            if !self.announced.contains(&line) {
                self.shown.suspend(|| screen.note(&line));
                self.announced.push(line);
            }
        }
        let (done, all) = match report.budget {
            Budget::Trials(runs) => (report.next_trial.unwrap_or(runs), runs),
            Budget::Milliseconds(ms) => (self.started.elapsed().as_millis() as u64, ms),
        };
        let step = format!("{} runs, {} found", grouped(report.coverage.runs), report.findings.len());
        self.shown.reach((done as f64 / all as f64).min(1.0), &step);
    }
}
