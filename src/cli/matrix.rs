//! `fencepost matrix`: compares typical locks under each class of fault.

use std::path::PathBuf;

use clap::Args;
use fencepost_reports::exit::Exit;
use fencepost_reports::pace::Work;
use fencepost_review::matrix::report::page::page;
use fencepost_review::matrix::report::text::{View, text};
use fencepost_review::matrix::{self, Document, Matrix, Part, SEEDS};
use fencepost_scenarios::verdict::progress::DUPLICATES;

use super::output::{Flag, NO_INPUTS, Outputs};
use super::screen::Screen;
use super::{interrupt, program, values};

/// The seeds to suggest to a user who does not want to wait.
const QUICK_SEEDS: u64 = 8;

#[derive(Debug, Args)]
pub(super) struct Arguments {
    /// Run each scripted scenario with the seeds 0 to N-1, and search 4N runs per cell and fence [default: 100].
    /// Fewer seeds prove the same fences, but reproduce fewer failures
    #[arg(long, value_name = "N", value_parser = values::seeds, allow_negative_numbers = true)]
    seeds: Option<u64>,
    /// Select any lock, or the typical locks of a family (`redis*`); repeatable
    #[arg(long = "lock", value_name = "LOCK")]
    locks: Vec<String>,
    /// Select a client library (see `fencepost list libraries`); repeatable
    #[arg(long = "library", value_name = "LIBRARY", value_parser = values::library)]
    libraries: Vec<String>,
    /// Save the counterexamples of each cell as scenario files in DIR
    #[arg(long, value_name = "DIR")]
    save: Option<PathBuf>,
    /// Duplicate jobs per 10,000 that one fault may cause under an efficiency lock
    #[arg(long, value_name = "N", default_value_t = DUPLICATES)]
    duplicates: u64,
    /// Write the results as JSON; `-` writes them to stdout instead of the tables
    #[arg(long, value_name = "FILE")]
    json: Option<PathBuf>,
    /// Write a self-contained HTML page that links each cell with an anomaly to its counterexample
    #[arg(long, value_name = "FILE.html")]
    report: Option<PathBuf>,
}

pub(super) fn run(arguments: &Arguments, threads: usize, screen: &mut Screen) -> anyhow::Result<u8> {
    let names = [&arguments.locks[..], &arguments.libraries].concat();
    let seeds = arguments.seeds.unwrap_or(SEEDS);
    let parts = matrix::parts(&names, seeds)?;
    let flags =
        [(Flag::Save, &arguments.save), (Flag::Json, &arguments.json), (Flag::Report, &arguments.report)];
    let outputs = Outputs::open(&flags, NO_INPUTS)?;
    if let Some(part) = parts.last() {
        screen.notes(&part.scenario.client_notes(&part.scenario.locks));
    }
    interrupt::listen()?;
    let (program, duplicates_max) = (screen.program.clone(), arguments.duplicates);
    let view = View { width: screen.width, colour: screen.colour, duplicates_max, program: &program };
    let matrix = search(parts, seeds, threads, screen)?;
    // The matrix has no expectations, so an anomaly does not fail the command.
    let exit = if matrix.interrupted { Exit::Interrupted } else { Exit::AsExpected };
    outputs.write(Flag::Json, screen, || Document::of(&matrix, duplicates_max, &program).text());
    outputs.write(Flag::Report, screen, || page(&matrix, duplicates_max, &program::shared()));
    let all_evidence = || matrix.searches().flat_map(|search| &search.evidence);
    for evidence in all_evidence() {
        outputs.save_file(&evidence.file, &evidence.counterexample.scenario);
    }
    let mut exit = outputs.finish(exit, screen, |_| text(&matrix, view));
    for evidence in all_evidence() {
        let Some(error) = &evidence.counterexample.error else { continue };
        let (file, cause) = (&evidence.file, &evidence.cause);
        screen.error(&format!("internal error in {file}, which --save writes: {cause}: {error}"));
        exit = exit.and(Exit::InternalError);
    }
    Ok(exit.code())
}

fn search(parts: Vec<Part>, seeds: u64, threads: usize, screen: &Screen) -> anyhow::Result<Matrix> {
    let smaller = Vec::from_iter((seeds > QUICK_SEEDS).then(|| format!("--seeds {QUICK_SEEDS}")));
    let progress = screen.progress(Work {
        name: "matrix".to_owned(),
        runs: parts.iter().map(Part::runs).sum(),
        smaller,
    });
    let options = interrupt::run_options(threads);
    Ok(matrix::run(parts, seeds, &options, &|| progress.tick())?)
}
