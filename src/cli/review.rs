//! `fencepost review`: tests one team's design, or several side by side.

mod incident;
mod pauses;

use std::path::PathBuf;
use std::time::Instant;

use anyhow::{anyhow, bail, ensure};
use clap::{ArgGroup, Args};
use fencepost_models::catalogue;
use fencepost_models::client::lock::LockInfo;
use fencepost_reports::numbers::counted;
use fencepost_reports::review::{Sizing, Summary, advice};
use fencepost_reports::{page, terminal};
use fencepost_scenarios::builtin::LoadError;
use fencepost_scenarios::internal::labelled;
use fencepost_scenarios::internal::{default_workload, settings_for};
use fencepost_scenarios::review::{self, Design, Review, ReviewError};
use fencepost_scenarios::runner::Options;
use fencepost_scenarios::selection::RowFilter;
use fencepost_scenarios::storage::Storage;
use fencepost_scenarios::suite::{DesignOutcome, Report};
use fencepost_scenarios::{Exit, Scenario, SetError};
use indicatif::{ProgressBar, ProgressFinish};

use super::output::{Flag, Outputs};
use super::overrides;
use super::program;
use super::screen::Screen;
use super::{interrupt, scenario, suite};
use incident::IncidentArguments;
use pauses::PauseArguments;

#[derive(Debug, Args)]
#[command(group(ArgGroup::new("subject").required(true).multiple(true)))]
pub(super) struct Arguments {
    /// A design file, or `-` for stdin; give several to compare them. The flags below override its values
    #[arg(value_name = "DESIGN.toml", group = "subject", conflicts_with_all = ["locks", "libraries"])]
    files: Vec<String>,
    /// The lock to review (see `fencepost list locks`); repeat it to compare several
    #[arg(long = "lock", value_name = "LOCK", group = "subject")]
    locks: Vec<String>,
    /// The library to review, with its own defaults (see `fencepost list libraries`); repeatable
    #[arg(long = "library", value_name = "LIBRARY", group = "subject", value_parser = scenario::library)]
    libraries: Vec<String>,
    /// Where the protected data is: postgres, mysql, redis, dynamodb, s3 or http. The advice is limited to what it can do
    #[arg(long)]
    storage: Option<Storage>,
    /// The data is on other servers than the lock, although both are in Redis, PostgreSQL or MySQL
    #[arg(long)]
    separate_storage: bool,
    /// The check that your storage already makes (see `fencepost list fences`) [default: off]
    #[arg(long)]
    fence: Option<String>,
    /// The work done under the lock [default: ledger; tick for a scheduler's lock; invoice with --fence idempotency or --storage http]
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
    /// Write a self-contained HTML report, with the code for the fix and a failing run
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
    let designs = designs(arguments, screen)?;
    if arguments.print {
        ensure!(
            designs.len() == 1,
            "a design file holds one design\nselect one lock, and print a file for each"
        );
        screen.print(&designs[0].text())?;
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
    let options = Options { threads, stop: Some(&interrupt::INTERRUPTED), ..Options::default() };

    let spinner = if screen.is_quiet() { ProgressBar::hidden() } else { ProgressBar::new_spinner() };
    let spinner = spinner.with_finish(ProgressFinish::AndClear);
    let (mut reviews, mut outcomes, mut curves) = (Vec::new(), Vec::new(), Vec::new());
    let mut partial = None;
    let ended = designs.iter().try_for_each(|design| {
        let progress = |it: &Design| spinner.set_message(format!("testing {}", labelled(&it.flags())));
        let started = Instant::now();
        let review = Review::until_stopped(design, advice, &options, &progress)?;
        if review.is_interrupted() {
            partial = Some(review);
            return Err(ReviewError::Interrupted);
        }
        outcomes.push(DesignOutcome::of(review.clone(), started.elapsed()));
        reviews.push(review);
        if let Some((pauses, _)) = &observed {
            spinner.set_message("replaying the pauses");
            let leases_ns = arguments.pauses.leases_ns(design, pauses);
            curves.push((design.clone(), design.size_lease(&leases_ns, &pauses.durations_ns, &options)?));
        }
        Ok(())
    });
    drop(spinner);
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
        // This error determines its own exit status.
        Err(ReviewError::Run(error)) => return Err(error.into()),
        Err(error) => return Err(error.into()),
    };

    let sizing = observed.and_then(|(pauses, usage)| Sizing::new(pauses, usage, curves));
    let programs = [screen.program.clone(), program::shared()];
    let no_scenarios = Report { program: program::shared(), seeds: None, outcomes: Vec::new() };
    suite::publish(&no_scenarios, &outcomes, arguments.github, &outputs, screen);
    let [Some(summary), Some(shared)] =
        programs.each_ref().map(|it| Summary::new(&reviews, sizing.as_ref(), it))
    else {
        return Ok(exit.code());
    };
    outputs.write(Flag::Markdown, screen, || shared.markdown());
    outputs.write(Flag::Json, screen, || summary.json(exit));
    outputs.write(Flag::Report, screen, || page::review::page(&shared));
    if let Some(dir) = outputs.save_dir() {
        let files = summary.files();
        files.iter().for_each(|(name, text)| outputs.save_file(name, text));
        let saved = dir.join(&files[0].0);
        outputs.note(match (reviews.len(), files.len() as u64 - 1) {
            (1, 0) => format!("saved {}, the design file for CI", saved.display()),
            (1, others) => {
                format!(
                    "saved {}, the design file for CI, and {} to replay",
                    saved.display(),
                    counted(others, "failure")
                )
            }
            _ => format!("saved a design file for each design, and its failures, in {}", dir.display()),
        });
    } else if outputs.is_empty() && !arguments.verbose && !arguments.github {
        let storage = if designs.iter().all(|it| it.storage().is_some()) { "" } else { "--storage and " };
        outputs.note(format!("For code to paste, add {storage}--report FILE. For evidence, add --verbose."));
    }
    let text = if arguments.verbose { terminal::review::verbose } else { terminal::review::text };
    Ok(outputs.finish(exit, screen, |it| text(&summary, it.width, it.colour)).code())
}

fn designs(arguments: &Arguments, screen: &Screen) -> anyhow::Result<Vec<Design>> {
    let Arguments { fence, workload, storage, set, .. } = arguments;
    let designs = if arguments.files.is_empty() {
        let names = [&arguments.locks[..], &arguments.libraries].concat();
        let locks = Vec::from_iter(names.iter().filter_map(|it| catalogue::lock(it)));
        let (_, settings) = settings(set, &locks)?;
        let fence = fence.as_deref().unwrap_or("off");
        // Designs are compared under one workload, so a scheduler among other locks does not decide it.
        let usual =
            Vec::from_iter(locks.iter().map(|lock| default_workload(&settings, lock, fence, *storage)));
        let usual = usual
            .first()
            .copied()
            .filter(|first| usual.iter().all(|it| it == first) && locks.len() == names.len());
        let workload = workload.as_deref().or(usual.unwrap_or(storage.and_then(Storage::default_workload)));
        let filter = RowFilter {
            locks: names,
            fences: vec![fence.to_owned()],
            workloads: Vec::from_iter(workload.map(str::to_owned)),
            ..RowFilter::default()
        };
        let designs =
            Design::select(&settings, &filter).map_err(|error| overrides::as_typed(error, set, &locks))?;
        let locks = Vec::from_iter(designs.iter().map(|it| it.row().lock));
        scenario::print_notes(&settings.setting_notes(&locks), screen);
        designs
    } else {
        let amended = |path: &String| {
            let design = load(path, screen)?;
            let locks = [design.row().lock];
            let (parameters, _) = settings(set, &locks)?;
            let amended = design.amended(fence.as_deref(), workload.as_deref(), &parameters);
            amended.map_err(|error| overrides::as_typed(error, set, &locks))
        };
        arguments.files.iter().map(amended).collect::<anyhow::Result<_>>()?
    };
    designs.iter().for_each(|it| scenario::print_notes(&it.notes(), screen));
    let complete = |design: Design| {
        let design = arguments.max_outage.iter().fold(design, |it, ns| it.with_max_outage(ns.unsigned_abs()));
        let design = if arguments.accept_server_loss { design.accepting_server_loss()? } else { design };
        let design = if arguments.separate_storage { design.with_separate_storage()? } else { design };
        storage.iter().try_fold(design, |it, storage| it.with_storage(*storage))
    };
    Ok(designs.into_iter().map(complete).collect::<Result<_, _>>()?)
}

/// Returns the `--set` flags in Fencepost's own names, and the scenario that has them.
fn settings(set: &[String], locks: &[&'static LockInfo]) -> anyhow::Result<(Vec<String>, Scenario)> {
    let set = overrides::in_own_names(&Design::defaults(), set, locks)?;
    let scenario =
        overrides::with_overrides(Design::defaults(), &set).map_err(|error| match error.downcast_ref() {
            Some(SetError::UnknownKey { flag, key, .. }) if !locks.is_empty() => {
                anyhow!("--set {flag}: there is no setting `{key}`\n{}", settings_for(locks, key))
            }
            _ => error,
        })?;
    Ok((set, scenario))
}

/// Loads a design file. Parse errors keep their source excerpt.
fn load(path: &str, screen: &Screen) -> anyhow::Result<Design> {
    match Design::load(path) {
        Err(LoadError::Invalid(error)) => bail!("{}", error.render(screen.error_colour())),
        Err(error @ LoadError::NotFound { .. }) if !path.contains(['/', '.']) => {
            bail!("{error}\nto name a lock or library, use --lock {path} or --library {path}")
        }
        loaded => Ok(loaded?),
    }
}
