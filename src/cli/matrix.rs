//! `fencepost matrix`: a review whose options are the typical designs.

use std::path::PathBuf;

use clap::Args;
use fencepost_reports::exit::Exit;
use fencepost_reports::pace::Work;
use fencepost_review::matrix;
use fencepost_review::review::report::{Summary, advice, page, text};
use fencepost_review::review::{self, Review, ReviewError, Stage};
use fencepost_scenarios::design::Design;
use fencepost_scenarios::design::contract::Contract;
use fencepost_scenarios::experiment::SEEDS;

use super::output::{Flag, NO_INPUTS, Outputs};
use super::review::left_out;
use super::screen::Screen;
use super::{interrupt, program, values};

/// The seeds to suggest to a user who does not want to wait.
const QUICK_SEEDS: u64 = 5;

#[derive(Debug, Args)]
pub(super) struct Arguments {
    /// Run each test N times, and search in proportion [default: 20]. Fewer runs prove the same, but reproduce fewer failures
    #[arg(long, value_name = "N", value_parser = values::seeds, allow_negative_numbers = true)]
    seeds: Option<u64>,
    /// Select any lock, or the typical locks of a family (`redis*`); repeatable
    #[arg(long = "lock", value_name = "LOCK")]
    locks: Vec<String>,
    /// Select a client library (see `fencepost list libraries`); repeatable
    #[arg(long = "library", value_name = "LIBRARY", value_parser = values::library)]
    libraries: Vec<String>,
    /// What the lock must guarantee: correctness, or efficiency, under which a fault may repeat a job [default: correctness]
    #[arg(long)]
    contract: Option<Contract>,
    /// Save each design as a file for CI, and its counterexamples as scenario files, in DIR
    #[arg(long, value_name = "DIR")]
    save: Option<PathBuf>,
    /// Write the results as JSON; `-` writes them to stdout instead of the tables
    #[arg(long, value_name = "FILE")]
    json: Option<PathBuf>,
    /// Write a self-contained HTML page in which each failing cell opens its run, or Markdown to FILE.md
    #[arg(long, value_name = "FILE.html")]
    report: Option<PathBuf>,
}

pub(super) fn run(arguments: &Arguments, threads: usize, screen: &mut Screen) -> anyhow::Result<u8> {
    let Arguments { save, json, report, .. } = arguments;
    let names = [&arguments.locks[..], &arguments.libraries].concat();
    let seeds = arguments.seeds.unwrap_or(SEEDS);
    let designs = matrix::designs(&names, arguments.contract.unwrap_or_default(), seeds)?;
    let flags = [(Flag::Save, save), (Flag::Json, json), (Flag::Report, report), (Flag::Markdown, &None)];
    let outputs = Outputs::open(&flags, NO_INPUTS)?;
    screen.notes(
        &Design::defaults().client_notes(&Vec::from_iter(designs.iter().map(|design| design.row().lock))),
    );
    interrupt::listen()?;

    let reviews = review_all(&designs, seeds, threads, screen)?;
    // The matrix has designs that are meant to fail, so an anomaly does not fail the command.
    let exit = match review::exit(&reviews) {
        _ if reviews.len() < designs.len() => {
            screen.note(&format!("interrupted: showing {} of {} designs", reviews.len(), designs.len()));
            Exit::Interrupted
        }
        Exit::InternalError => Exit::InternalError,
        _ => Exit::AsExpected,
    };
    let programs = [screen.program.clone(), program::shared()];
    let [Some(summary), Some(shared)] =
        programs.each_ref().map(|program| Summary::new(&reviews, None, program))
    else {
        return Ok(exit.code());
    };
    outputs.write(Flag::Json, screen, || summary.json(exit));
    outputs.write(Flag::Markdown, screen, || shared.markdown());
    outputs.write(Flag::Report, screen, || page::page(&shared));
    if outputs.save_dir().is_some() {
        summary.files().iter().for_each(|(name, text)| _ = outputs.save_file(name, text));
    }
    let flags = review::ranked(&reviews)[0].original.design.flags();
    let next = ("Review a design, and add your own settings", format!("{} review {flags}", programs[0]));
    Ok(outputs
        .finish(exit, screen, |screen| {
            left_out(reviews.len(), designs.len())
                + &text::overview(&summary, next, screen.width, screen.colour)
        })
        .code())
}

/// Reviews the designs as they are given, until that is interrupted.
fn review_all(
    designs: &[Design],
    seeds: u64,
    threads: usize,
    screen: &Screen,
) -> anyhow::Result<Vec<Review>> {
    let smaller = Vec::from_iter((seeds > QUICK_SEEDS).then(|| format!("--seeds {QUICK_SEEDS}")));
    let progress = screen.progress(Work { name: "matrix".to_owned(), runs: designs.len() as u64, smaller });
    let (options, mut reviews) = (interrupt::run_options(threads), Vec::new());
    for design in designs {
        match Review::until_stopped(Stage::Original, design, &reviews, advice, &options, &|_| {}) {
            Ok(review) if !review.is_interrupted() => reviews.push(review),
            Ok(_) | Err(ReviewError::Interrupted) => break,
            // `cli::run` takes the exit status from a `RunError`, so that must not stay wrapped.
            Err(ReviewError::Run(error)) => return Err(error.into()),
            Err(error) => return Err(error.into()),
        }
        progress.tick();
    }
    Ok(reviews)
}
