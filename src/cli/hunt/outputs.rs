//! The outputs that `hunt` and `merge` share.

use std::io::Write;
use std::path::{Path, PathBuf};

use anyhow::Context;
use clap::Args;
use fencepost_reports::{junit, page, terminal};
use fencepost_scenarios::hunt::{Counterexample, Report};
use fencepost_scenarios::{Exit, whole_file};

use crate::cli::output::{self, Output};
use crate::cli::scenario::create_save_dir;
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

/// The validated destinations.
pub(in crate::cli) struct Outputs<'a> {
    save: Option<&'a Path>,
    json: Option<Output>,
    junit: Option<Output>,
    page: Option<Output>,
}

impl<'a> Outputs<'a> {
    pub fn open(arguments: &'a OutputArguments) -> anyhow::Result<Outputs<'a>> {
        arguments.save.as_deref().map(create_save_dir).transpose()?;
        let outputs = Outputs {
            save: arguments.save.as_deref(),
            json: Output::optional("--json", arguments.json.as_deref())?,
            junit: Output::optional("--junit", arguments.junit.as_deref())?,
            page: Output::optional("--report", arguments.report.as_deref())?,
        };
        output::ensure_distinct(&outputs.files())?;
        Ok(outputs)
    }

    fn files(&self) -> Vec<&Output> {
        [&self.json, &self.junit, &self.page].into_iter().flatten().collect()
    }

    /// Returns the `--json` file, unless it is a stream that cannot be rewritten.
    pub fn checkpoint_file(&self) -> Option<&Path> {
        self.json.as_ref()?.regular_file()
    }

    /// Stores an unfinished report. The search continues after a failure, because a later write may succeed.
    pub fn checkpoint(&self, report: &Report, screen: &mut Screen) {
        let file = self.json.as_ref().filter(|it| it.regular_file().is_some());
        let written = file.map_or(Ok(()), |it| it.write(&report.text(), screen));
        output::reported([written, self.save_findings(report)], screen);
    }

    fn save_findings(&self, report: &Report) -> anyhow::Result<()> {
        let Some(dir) = self.save else { return Ok(()) };
        report.findings.iter().try_for_each(|it| save(&dir.join(report.file_name(it)), &it.counterexample))
    }

    /// Attempts every output, the files first because stdout may be closed, and returns the exit status.
    pub fn write(&self, report: &Report, screen: &mut Screen) -> Exit {
        let program = screen.program.clone();
        let mut results = vec![self.save_findings(report)];
        results.extend(self.json.iter().map(|it| it.write(&report.text(), screen)));
        results.extend(
            self.junit.iter().map(|it| it.write(&junit::hunt::junit(report).context("--junit")?, screen)),
        );
        results.extend(
            self.page.iter().map(|it| it.write_page(&page::hunt::page(report, self.save, &program), screen)),
        );
        if !self.files().iter().any(|it| it.is_instead_of_text()) {
            results.push(screen.print(&terminal::hunt::text(
                report,
                self.save,
                &program,
                screen.width,
                screen.colour,
            )));
        }
        report.exit().and(output::reported(results, screen))
    }
}

pub(in crate::cli) fn save(path: &Path, example: &Counterexample) -> anyhow::Result<()> {
    let written = whole_file::write(path, |file| file.write_all(example.scenario.as_bytes()));
    written.with_context(|| format!("--save {}", path.display()))
}
