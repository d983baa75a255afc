//! `fencepost review`: tests one team's design, or several side by side.
//!
//! A *design* is a lock or library with the team's settings, storage and fence. `designs` builds them from the
//! flags. With `--symptom`, `incident` diagnoses an incident instead. With `--pauses`, the review also sizes the
//! lease.

mod designs;
mod incident;
mod pauses;

use std::path::{Path, PathBuf};
use std::time::Instant;

use anyhow::Context;
use clap::{ArgGroup, Args};
use fencepost_reports::exit::Exit;
use fencepost_reports::numbers::counted;
use fencepost_review::review::report::{Sizing, Summary, advice, page, text};
use fencepost_review::review::{self, Review, ReviewError, Stage, Step};
use fencepost_review::suite::{DesignOutcome, Report};
use fencepost_scenarios::design::Design;
use fencepost_scenarios::design::contract::Contract;
use fencepost_scenarios::design::storage::NamedStorage;

use super::output::{Flag, Outputs};
use super::progress::Progress;
use super::screen::Screen;
use super::{interrupt, program, suite, values};
use incident::IncidentArguments;
use pauses::PauseArguments;

#[derive(Debug, Args)]
#[command(group(ArgGroup::new("subject").required(true).multiple(true)))]
pub(super) struct Arguments {
    /// A design file, which can list several options, or `-` for stdin; give several to compare them. The flags below override its values
    #[arg(value_name = "DESIGN.toml", group = "subject", conflicts_with_all = ["locks", "libraries"])]
    files: Vec<String>,
    /// The lock to review (see `fencepost list locks`); repeat it to compare several
    #[arg(long = "lock", value_name = "LOCK", group = "subject")]
    locks: Vec<String>,
    /// The library to review, with its own defaults (see `fencepost list libraries`); repeatable
    #[arg(long = "library", value_name = "LIBRARY", group = "subject", value_parser = values::library)]
    libraries: Vec<String>,
    /// Where the protected data is: postgres, mysql, redis, dynamodb, s3 or http. To test its failover too, name a deployment, as in postgres@patroni
    #[arg(long)]
    storage: Option<NamedStorage>,
    /// What the lock must guarantee: correctness, or efficiency, under which a fault may repeat a job [default: correctness]
    #[arg(long, conflicts_with = "symptom")]
    contract: Option<Contract>,
    /// The data is on other servers than the lock, although both are in Redis, PostgreSQL or MySQL
    #[arg(long)]
    separate_storage: bool,
    /// The check that your storage already makes, or several as in version+idempotency (see `fencepost list fences`) [default: off]
    #[arg(long)]
    fence: Option<String>,
    /// The work done under the lock [default: ledger; tick with a schedule or a scheduler's lock; invoice with --fence idempotency, --storage http or --contract efficiency]
    #[arg(long)]
    workload: Option<String>,
    /// A value of your design, such as lease=30s, work=1s..2s or your library's own lockAtMostFor=PT10M; repeatable
    #[arg(long, value_name = "KEY=VALUE")]
    set: Vec<String>,
    /// The longest acceptable outage after a holder dies or pauses, or one lock server dies or restarts, such as 45s.
    /// Exits with 3 if exceeded
    #[arg(long, value_name = "DURATION", value_parser = pauses::duration)]
    max_outage: Option<i64>,
    /// Exempt one case from --max-outage: a lock with a single server loses that server for good
    #[arg(long)]
    accept_server_loss: bool,
    /// Print the design as a file, without testing it
    #[arg(long, conflicts_with_all = ["verbose", "report", "markdown", "json", "junit", "github", "save", "pauses"])]
    print: bool,
    /// Also print the faults, the causes, every change that was tested and the extent of the search
    #[arg(long, short, conflicts_with = "quiet")]
    verbose: bool,
    /// Write a self-contained HTML report, with the code for the fix and a failing run, or Markdown to FILE.md
    #[arg(long, value_name = "FILE.html")]
    report: Option<PathBuf>,
    /// Write the review and the code for the fix, for a design document; `-` writes it to stdout instead of the text
    #[arg(long, value_name = "FILE.md")]
    markdown: Option<PathBuf>,
    /// Write the results as JSON; `-` writes them to stdout instead of the text
    #[arg(long, value_name = "FILE")]
    json: Option<PathBuf>,
    /// Write the results as JUnit XML, for a CI server; `-` writes them to stdout instead of the text
    #[arg(long, value_name = "FILE")]
    junit: Option<PathBuf>,
    /// On GitHub Actions: add a summary to the step (GITHUB_STEP_SUMMARY), and annotate a design that fails
    #[arg(long)]
    github: bool,
    /// Save the design with its fix as a file for CI, and each counterexample as a scenario file, in DIR
    #[arg(long, value_name = "DIR")]
    save: Option<PathBuf>,
    #[command(flatten)]
    incident: IncidentArguments,
    #[command(flatten)]
    pauses: PauseArguments,
}

pub(super) fn run(arguments: &Arguments, threads: usize, screen: &mut Screen) -> anyhow::Result<u8> {
    let designs = designs::select(arguments, screen)?;
    if arguments.print {
        let text = match &designs[..] {
            [design] => design.text(),
            _ => Design::options_text(&designs).context(
                "the options of one file share their contract, storage, workload and requirements\nprint a file for each",
            )?,
        };
        screen.print(&text)?;
        return Ok(0);
    }
    if let Some(incident) = arguments.incident.incident()? {
        return incident::run(arguments, &designs, incident, threads, screen);
    }
    let observed = arguments.pauses.read(&designs, screen)?;
    let Arguments { report, markdown, json, junit, save, pauses, files, .. } = arguments;
    let outputs = Outputs::open(
        &[
            (Flag::Report, report),
            (Flag::Markdown, markdown),
            (Flag::Json, json),
            (Flag::Junit, junit),
            (Flag::Save, save),
        ],
        files.iter().map(PathBuf::from).chain(pauses.pauses.iter().cloned()),
    )?;
    interrupt::listen()?;
    let options = interrupt::run_options(threads);

    let progress = Progress::in_percent("review", screen.is_quiet());
    let (mut reviews, mut outcomes, mut curves) = (Vec::new(), Vec::new(), Vec::new());
    // The review that an interruption has cut short.
    let mut partial = None;
    let ended = designs.iter().enumerate().try_for_each(|(position, design)| {
        let show = |step: Step<'_>| progress.reach_in_review(position, designs.len(), step);
        let started = Instant::now();
        let review = Review::until_stopped(Stage::Whole, design, &reviews, advice, &options, &show)?;
        if review.is_interrupted() {
            partial = Some(review);
            return Err(ReviewError::Interrupted);
        }
        outcomes.push(DesignOutcome::of(review.clone(), started.elapsed()));
        reviews.push(review);
        if let Some((pauses, _)) = &observed {
            progress.reach((position as f64 + 0.9) / designs.len() as f64, "replaying the pauses");
            let leases_ns = arguments.pauses.leases_ns(design, pauses);
            curves.push((
                design.clone(),
                review::size_lease(design, &leases_ns, &pauses.durations_ns, &options)?,
            ));
        }
        Ok(())
    });
    drop(progress);
    let exit = match ended {
        Ok(()) => review::exit(&reviews),
        Err(ReviewError::Interrupted) => {
            let part = if partial.is_some() { ", and the failures found so far in the next" } else { "" };
            screen.note(&format!(
                "interrupted: showing {} of {} reviews{part}",
                reviews.len(),
                designs.len()
            ));
            outcomes.extend(designs[reviews.len()..].iter().map(DesignOutcome::interrupted));
            reviews.extend(partial);
            Exit::Interrupted
        }
        // `cli::run` takes the exit status from a `RunError`, so that must not stay wrapped.
        Err(ReviewError::Run(error)) => return Err(error.into()),
        Err(error) => return Err(error.into()),
    };

    let sizing = observed.and_then(|(pauses, usage)| Sizing::new(pauses, usage, curves));
    let programs = [screen.program.clone(), program::shared()];
    // JUnit and GitHub get the review as a suite that has only designs.
    let no_scenarios = Report { program: program::shared(), seeds: None, outcomes: Vec::new() };
    suite::publish(&no_scenarios, &outcomes, arguments.github, &outputs, screen);
    let [Some(summary), Some(shared)] =
        programs.each_ref().map(|program| Summary::new(&reviews, sizing.as_ref(), program))
    else {
        return Ok(exit.code());
    };
    outputs.write(Flag::Markdown, screen, || shared.markdown());
    outputs.write(Flag::Json, screen, || summary.json(exit));
    outputs.write(Flag::Report, screen, || page::page(&shared));
    if let Some(dir) = outputs.save_dir() {
        save_designs(&summary, reviews.len(), dir, &outputs);
    } else if outputs.is_empty() && !arguments.verbose && !arguments.github {
        let storage =
            if designs.iter().all(|design| design.storage().is_some()) { "" } else { "--storage and " };
        outputs.note(format!("For code to paste, add {storage}--report FILE. For evidence, add --verbose."));
    }
    let text = if arguments.verbose { text::verbose } else { text::text };
    Ok(outputs
        .finish(exit, screen, |screen| {
            left_out(reviews.len(), designs.len()) + &text(&summary, screen.width, screen.colour)
        })
        .code())
}

/// Opens a comparison that lacks some of its designs, whose conclusion may therefore be wrong.
pub(super) fn left_out(reviewed: usize, all: usize) -> String {
    if reviewed < all {
        format!("INTERRUPTED: what follows covers only {reviewed} of {all} designs.\n\n")
    } else {
        String::new()
    }
}

/// Writes the files of `--save` for this number of designs. The first is a design file, which its failures follow.
fn save_designs(summary: &Summary<'_>, designs: usize, dir: &Path, outputs: &Outputs) {
    let files = summary.files();
    let saved = files.iter().filter(|(name, text)| outputs.save_file(name, text)).count();
    if saved < files.len() {
        return outputs.note(format!("saved {} in {}", counted(saved as u64, "other file"), dir.display()));
    }
    let (design_file, _) = &files[0];
    let saved = dir.join(design_file);
    outputs.note(match (designs, files.len() as u64 - 1) {
        (1, 0) => format!("saved {}, the design file for CI", saved.display()),
        (1, failures) => {
            let failures = counted(failures, "failure");
            format!("saved {}, the design file for CI, and {failures} to replay", saved.display())
        }
        _ => format!("saved a design file for each design, and its failures, in {}", dir.display()),
    });
}
