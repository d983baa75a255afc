//! `fencepost suite`: checks scenarios against their expectations and reviews designs, for CI.

use std::path::PathBuf;
use std::time::{Duration, Instant};

use clap::Args;
use fencepost_input::load::LoadError;
use fencepost_reports::exit::Exit;
use fencepost_reports::pace::Work;
use fencepost_review::review::report::advice;
use fencepost_review::shard::Shard;
use fencepost_review::suite::report::github::{annotations, summary};
use fencepost_review::suite::report::junit::junit;
use fencepost_review::suite::report::{allowed_losses, design_line, line, totals};
use fencepost_review::suite::{self, DesignOutcome, Document, Entry, Outcome, Part, Report, Status, Trouble};
use fencepost_scenarios::execution::runner::{Options, RunError};
use fencepost_scenarios::file::folder;

use super::output::{Flag, Outputs};
use super::progress::Progress;
use super::screen::Screen;
use super::{input, interrupt, loading, program, values};

#[derive(Debug, Args)]
pub(super) struct Arguments {
    /// Directories to search recursively for *.toml, scenario or design files, built-in names, or `-` for stdin [default: all
    /// built-in scenarios]
    #[arg(value_name = "DIR")]
    paths: Vec<PathBuf>,
    /// Run seeds 0 to N-1. A scenario cannot pass with fewer seeds than it specifies
    #[arg(long, value_name = "N", value_parser = values::seeds, allow_negative_numbers = true)]
    seeds: Option<u64>,
    /// Run only the Kth of N parts of the files, counted from 1; `merge` joins their --json files
    #[arg(long, value_name = "K/N")]
    shard: Option<Shard>,
    /// Write the results as JSON; `-` writes them to stdout instead of the text
    #[arg(long, value_name = "FILE")]
    json: Option<PathBuf>,
    /// Write the results as JUnit XML, for a CI server; `-` writes them to stdout instead of the text
    #[arg(long, value_name = "FILE")]
    junit: Option<PathBuf>,
    /// On GitHub Actions: add a summary to the step (GITHUB_STEP_SUMMARY), and print at most ten annotations
    #[arg(long)]
    github: bool,
}

pub(super) fn run(arguments: &Arguments, threads: usize, screen: &mut Screen) -> anyhow::Result<u8> {
    input::warn_of_skipped(&arguments.paths, folder::is_scenario_or_design, screen);
    let mut entries = suite::load(&arguments.paths)?;
    let inputs = entries.iter().filter_map(|entry| loading::file(&entry.file));
    let outputs = Outputs::open(&[(Flag::Json, &arguments.json), (Flag::Junit, &arguments.junit)], inputs)?;
    let files = entries.len();
    let mut designs = suite::take_designs(&mut entries);
    let mut part = arguments.shard.map(|shard| Part::select(&mut entries, shard));
    if let Some(part) = &mut part {
        part.select_designs(&mut designs);
    }
    let scenarios = entries.iter().filter_map(|entry| entry.scenario.as_ref().ok());
    let runs = scenarios.map(|scenario| suite::runs(scenario, arguments.seeds)).sum();
    let progress = screen.progress(Work { name: "suite".to_owned(), runs, smaller: Vec::new() });
    interrupt::listen()?;
    let options = interrupt::run_options(threads);
    let mut report = Report { program: screen.program.clone(), seeds: arguments.seeds, outcomes: Vec::new() };
    for entry in entries {
        let outcome = outcome(entry, arguments.seeds, &options, &|| progress.tick())?;
        progress.suspend(|| {
            print_error(&outcome, screen);
            if outcome.status() != Status::Unfinished {
                outputs.print(screen, |screen| line(&outcome, &screen.program, screen.width, screen.colour));
            }
        });
        report.outcomes.push(outcome);
    }
    drop(progress);
    let mut reviewed = Vec::new();
    let (progress, count) = (Progress::in_percent("suite", screen.is_quiet()), designs.len());
    for (position, entry) in designs.into_iter().enumerate() {
        let outcome = entry.review(advice, &options, &|step| progress.reach_in_review(position, count, step));
        if outcome.status() != Status::Unfinished {
            progress.suspend(|| {
                if let Err(message) = &outcome.review {
                    screen.error(message);
                }
                outputs.print(screen, |screen| {
                    design_line(&outcome, &screen.program, screen.width, screen.colour)
                });
            });
        }
        reviewed.push(outcome);
    }
    drop(progress);
    outputs.write(Flag::Json, screen, || Document::of_whole(report.with(&reviewed), part.as_ref()).text());
    // Others will read the CI outputs, so those must not contain the path by which the user started the program.
    report.program = program::shared();
    let whole = report.with(&reviewed);
    let all = report.outcomes.len() + reviewed.len();
    publish(&report, &reviewed, arguments.github, &outputs, screen);
    let scope = arguments.shard.map(|shard| format!("Shard {shard} covers {all} of {files} files.\n"));
    let exit = outputs.finish(whole.exit(), screen, |_| {
        allowed_losses(&report) + &totals(whole) + &scope.unwrap_or_default()
    });
    if let unfinished @ 1.. = whole.count(Status::Unfinished) {
        screen.note(&format!("interrupted: {} of {all} scenarios were finished", all - unfinished));
    }
    Ok(exit.code())
}

/// Writes the outputs that CI servers read: `--junit`, and `--github` if it was given.
pub(super) fn publish(
    report: &Report,
    designs: &[DesignOutcome],
    github: bool,
    outputs: &Outputs,
    screen: &mut Screen,
) {
    let whole = report.with(designs);
    outputs.try_write(Flag::Junit, screen, || junit(whole));
    if github {
        outputs.github(&annotations(whole), &summary(whole), screen);
    }
}

/// Runs one scenario. Only a failure to start threads aborts the suite; other errors go into the outcome.
fn outcome(
    entry: Entry,
    seeds: Option<u64>,
    options: &Options,
    progress: &(dyn Fn() + Sync),
) -> anyhow::Result<Outcome> {
    let started = Instant::now();
    let Entry { file, scenario } = entry;
    let scenario = match scenario {
        Ok(scenario) => scenario,
        Err(error) => return Ok(Outcome { file, verdict: Err(error.into()), elapsed: Duration::ZERO }),
    };
    let verdict = match suite::run(scenario, seeds, options, progress) {
        Ok(verdict) if verdict.exit == Exit::Interrupted => Err(Trouble::Interrupted),
        Ok(verdict) => Ok(verdict),
        Err(error @ RunError::Threads(_)) => return Err(error.into()),
        Err(error) => Err(error.into()),
    };
    Ok(Outcome { file, verdict, elapsed: started.elapsed() })
}

/// Prints the error that prevented a verdict, if any.
fn print_error(outcome: &Outcome, screen: &Screen) {
    match &outcome.verdict {
        Ok(_) | Err(Trouble::Interrupted) => {}
        Err(Trouble::Load(LoadError::Invalid(error))) => screen.error(&error.render(screen.error_colour())),
        Err(error) => screen.error(&error.to_string()),
    }
}
