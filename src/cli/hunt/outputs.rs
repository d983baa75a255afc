//! Writes the results of a hunt, for `hunt` and for `merge`, which take the same output flags.

use std::path::{Path, PathBuf};

use clap::Args;
use fencepost_reports::exit::Exit;
use fencepost_review::hunt::Report;
use fencepost_review::hunt::report::{junit, page, text};

use crate::cli::output::{Flag, Outputs};
use crate::cli::program;
use crate::cli::screen::Screen;

#[derive(Debug, Args)]
pub(in crate::cli) struct OutputArguments {
    /// Save each finding as a scenario file in DIR
    #[arg(long, value_name = "DIR")]
    pub save: Option<PathBuf>,
    /// Write the results as JSON; `-` writes them to stdout instead of the text
    #[arg(long, value_name = "FILE")]
    pub json: Option<PathBuf>,
    /// Write the results as JUnit XML, for a CI server; `-` writes them to stdout instead of the text
    #[arg(long, value_name = "FILE")]
    pub junit: Option<PathBuf>,
    /// Write a self-contained HTML report with a timeline of each finding
    #[arg(long, value_name = "FILE.html")]
    pub report: Option<PathBuf>,
}

impl OutputArguments {
    pub fn open(&self, inputs: impl IntoIterator<Item = impl AsRef<Path>>) -> anyhow::Result<Outputs> {
        let OutputArguments { save, json, junit, report } = self;
        Outputs::open(
            &[(Flag::Save, save), (Flag::Json, json), (Flag::Junit, junit), (Flag::Report, report)],
            inputs,
        )
    }
}

/// Stores an unfinished report. The search continues after a failure, because a later write may succeed.
pub(super) fn checkpoint(report: &Report, outputs: &Outputs, screen: &mut Screen) {
    if outputs.regular_file(Flag::Json).is_some() {
        outputs.write(Flag::Json, screen, || report.text());
    }
    save_findings(report, outputs);
    outputs.report(Exit::AsExpected, screen);
}

fn save_findings(report: &Report, outputs: &Outputs) {
    for finding in &report.findings {
        outputs.save_file(report.file_name(finding), &finding.counterexample.scenario);
    }
}

/// Writes every output and returns the exit status.
pub(in crate::cli) fn publish(report: &Report, outputs: &Outputs, screen: &mut Screen) -> Exit {
    let (program, save) = (screen.program.clone(), outputs.save_dir());
    save_findings(report, outputs);
    outputs.write(Flag::Json, screen, || report.text());
    outputs.try_write(Flag::Junit, screen, || junit::junit(report));
    outputs.write(Flag::Report, screen, || page::page(report, save, &program::shared()));
    outputs.finish(report.exit(), screen, |screen| {
        text::text(report, save, &program, screen.width, screen.colour)
    })
}
