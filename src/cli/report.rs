//! `fencepost report`: renders saved runs as an HTML page.

use std::fs::File;
use std::io::BufReader;
use std::path::PathBuf;

use anyhow::{Context, anyhow};
use clap::Args;
use fencepost_checker::{analyse, jsonl};
use fencepost_models::catalogue;
use fencepost_reports::page::histories::{Part, page};
use fencepost_scenarios::saved::{SavedRun, history_of};

use super::output::Output;
use super::screen::Screen;

#[derive(Debug, Args)]
pub(super) struct Arguments {
    /// Runs saved by `scenario --save`: their directories or their run.json
    #[arg(required = true, value_name = "RUN")]
    runs: Vec<PathBuf>,
    /// Output file
    #[arg(long, short, value_name = "FILE.html", default_value = "report.html")]
    output: PathBuf,
}

pub(super) fn run(arguments: &Arguments, screen: &mut Screen) -> anyhow::Result<u8> {
    let output = Output::of("--output", &arguments.output)?;
    let mut parts = Vec::new();
    for (number, run) in (1..).zip(&arguments.runs) {
        let labels = SavedRun::labels(run)?;
        let name = run.display().to_string();
        let workload = catalogue::workload(&labels.workload)
            .ok_or_else(|| anyhow!("{name}: unknown workload `{}`", labels.workload))?;
        let path = history_of(run);
        let context = || path.display().to_string();
        let file = File::open(&path).with_context(context)?;
        let (header, entries) = jsonl::read_compact(BufReader::new(file)).with_context(context)?;
        let analysis = analyse(&header, &entries).with_context(context)?;
        let part =
            Part::saved((number, &name), &labels, workload, (&header, &entries, analysis), &screen.program);
        parts.push(part.with_notes(&SavedRun::measurement_notes(run)?));
    }
    output.write_page(&page(parts), screen)?;
    Ok(0)
}
