//! `fencepost report`: renders saved runs as an HTML page.

pub mod page;

use std::fs::File;
use std::io::BufReader;
use std::path::{Path, PathBuf};

use anyhow::{Context, anyhow};
use clap::Args;
use fencepost_checker::{analyse, jsonl};
use fencepost_models::catalogue;
use fencepost_reports::exit::Exit;
use fencepost_scenarios::output::saved::{SavedRun, history_of};

use super::output::{Flag, Outputs};
use super::program;
use super::progress::Progress;
use super::screen::Screen;
use page::{Part, page};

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
    let inputs = arguments.runs.iter().flat_map(|run| files_of(run));
    let outputs = Outputs::open(&[(Flag::Output, &Some(arguments.output.clone()))], inputs)?;
    let (mut parts, progress) = (Vec::new(), Progress::without_bar("report", screen.is_quiet()));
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
        let part = Part::saved(
            (number, &name),
            &labels,
            workload,
            (&header, &entries, analysis),
            &program::shared(),
        );
        parts.push(part.with_notes(&SavedRun::measurement_notes(run)?));
        progress.reach(parts.len() as f64 / arguments.runs.len() as f64, "");
    }
    drop(progress);
    outputs.write(Flag::Output, screen, || page(parts));
    Ok(outputs.report(Exit::AsExpected, screen).code())
}

/// Returns the files of a saved run, which is named by its directory or its run.json.
pub(super) fn files_of(run: &Path) -> [PathBuf; 2] {
    [if run.is_dir() { run.join("run.json") } else { run.to_owned() }, history_of(run)]
}
