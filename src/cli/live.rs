//! `fencepost live`: runs a scenario on real servers and a real lock library.
//!
//! `fencepost-audit` scales the scenario's times down and makes the runs. A seed does not reproduce a real run, so
//! `--save` keeps every one. The scenario's expectations are not evaluated, but `--require` is.

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, ensure};
use clap::builder::PossibleValuesParser;
use clap::{Args, value_parser};
use fencepost_audit::adapter::names::adapters;
use fencepost_audit::live::junit::junit;
use fencepost_audit::{Batch, Error, Plan, UNOBSERVED};
use fencepost_checker::digest;
use fencepost_input::secrets::{Placeholders, Secrets};
use fencepost_input::shell::quoted;
use fencepost_reports::exit::Exit;
use fencepost_reports::numbers::counted;
use fencepost_reports::pace::{Pace, Work};
use fencepost_scenarios::definition::selection::RowFilter;
use fencepost_scenarios::experiment::undersized;
use fencepost_scenarios::output::json;
use fencepost_scenarios::output::saved::SavedRun;
use fencepost_scenarios::page::page;
use fencepost_scenarios::screen::summary::{Judgement, View, summary};
use fencepost_scenarios::verdict::judge;
use fencepost_scenarios::verdict::requirement::Requirement;
use fencepost_scenarios::{Results, Scenario};

use super::interrupt::{self, INTERRUPTED};
use super::loading::{file, load};
use super::output::{Flag, Outputs};
use super::progress::Progress;
use super::scenario::detail;
use super::screen::Screen;
use super::subject::SubjectArguments;
use super::{program, values};

#[derive(Debug, Args)]
pub(super) struct Arguments {
    /// A built-in scenario (see `fencepost list scenarios`), or the path of a scenario file; `-` reads it from stdin
    #[arg(value_name = "NAME|FILE.toml", required_unless_present = "print_adapter")]
    scenario: Option<String>,
    #[command(flatten)]
    subject: SubjectArguments,
    /// Scale all times so that the lease lasts this long [default: 1s to 2s, or up to 10s if a server fails]
    #[arg(long, value_name = "DURATION", value_parser = values::ttl)]
    lease: Option<i64>,
    /// Run the fault schedules of seeds 0 to N-1 in each row [default: as many as fit into a minute, at most 30]
    #[arg(long, value_name = "N", conflicts_with = "seed", value_parser = values::seeds, allow_negative_numbers = true)]
    seeds: Option<u64>,
    /// Run the fault schedule of a single seed. Real timing differs from run to run
    #[arg(long, value_name = "S", value_parser = values::seed, allow_negative_numbers = true)]
    seed: Option<u64>,
    /// Number of runs at once [default: 6 or 12 clients per thread, on at most 4 threads]
    #[arg(long, value_name = "N", value_parser = value_parser!(u8).range(1..=64))]
    parallel: Option<u8>,
    /// Select a fence mode; repeatable
    #[arg(long = "fence", value_name = "FENCE")]
    fences: Vec<String>,
    /// Select a workload, ledger or invoice; repeatable
    #[arg(long = "workload", value_name = "WORKLOAD")]
    workloads: Vec<String>,
    /// Override a parameter before times are scaled, such as pause=15s; repeatable
    #[arg(long, value_name = "KEY=VALUE")]
    set: Vec<String>,
    /// Require counts or rates of every row, such as lost_debits=0. Exits with 1 or 3 if violated, 5 if inconclusive
    #[arg(long, value_name = "COUNT=N", value_delimiter = ',')]
    require: Vec<String>,
    /// Also print the scenario's description, and every row with its confidence intervals
    #[arg(long, short, conflicts_with = "quiet")]
    verbose: bool,
    /// Write the results as JSON; `-` writes them to stdout instead of the table
    #[arg(long, value_name = "FILE")]
    json: Option<PathBuf>,
    /// Write JUnit XML, with one test case per row
    #[arg(long, value_name = "FILE")]
    junit: Option<PathBuf>,
    /// Write a self-contained HTML report with timelines of recorded runs
    #[arg(long, value_name = "FILE.html")]
    report: Option<PathBuf>,
    /// Save every run in a subdirectory of DIR, for `replay`, `check` and `report`
    #[arg(long, value_name = "DIR")]
    save: Option<PathBuf>,
    /// Print the source of a shipped adapter, as a starting point for your own
    #[arg(long, value_name = "LIBRARY", exclusive = true, hide_possible_values = true,
        value_parser = PossibleValuesParser::new(adapters().into_keys()))]
    print_adapter: Option<String>,
}

pub(super) fn run(arguments: &Arguments, threads: usize, screen: &mut Screen) -> anyhow::Result<u8> {
    if let Some(adapter) = arguments.print_adapter.as_deref().and_then(|name| adapters().remove(name)) {
        return screen.print_verbatim(adapter.source).map(|()| 0);
    }
    let secrets = screen.redact_errors().clone();
    let scenario =
        load(arguments.scenario.as_deref().context("name a scenario")?, &arguments.set, &[], screen)?;
    let required = arguments.require.iter().map(|text| requirement(text)).collect::<Result<Vec<_>, _>>()?;
    let plan = plan(&scenario, arguments)?;
    let Arguments { save, json, junit, report, .. } = arguments;
    let flags = [(Flag::Save, save), (Flag::Json, json), (Flag::Junit, junit), (Flag::Report, report)];
    let outputs = Outputs::open(&flags, arguments.scenario.as_deref().and_then(file))?;
    if let Some(dir) = outputs.save_dir() {
        ensure_no_runs(dir, &scenario)?;
    }
    interrupt::listen()?;
    let exit = match measure(&plan, &scenario, arguments, threads, &secrets, screen) {
        Ok((scenario, mut results)) => {
            judge::defer_to(&required, &mut results);
            publish(&scenario, &results, &required, &outputs, arguments, screen)
        }
        Err(error) => {
            screen.error(&error.to_string());
            error.exit()
        }
    };
    Ok(exit.code())
}

/// Parses a requirement, and rejects one on a count that a real run cannot observe.
fn requirement(text: &str) -> anyhow::Result<Requirement> {
    let requirement = Requirement::parse(text)?;
    ensure!(
        !UNOBSERVED.iter().any(|count| requirement.to_string().starts_with(count)),
        "--require {text}: a live run cannot see this count inside the service or library\n\
         limit double_holders, lost_debits or outage_max_ms instead"
    );
    Ok(requirement)
}

fn plan(scenario: &Scenario, arguments: &Arguments) -> anyhow::Result<Plan> {
    let subject = arguments.subject.subject()?;
    let filter = RowFilter {
        locks: Vec::new(),
        fences: arguments.fences.clone(),
        workloads: arguments.workloads.clone(),
        seeds: arguments.seeds,
        seed: arguments.seed,
    };
    Ok(Plan::new(
        scenario,
        subject,
        &filter,
        arguments.lease.map(|ns| Duration::from_nanos(ns.unsigned_abs())),
    )?)
}

/// Runs the plan. Returns the scaled scenario, which carries the measurement, and its results.
fn measure(
    plan: &Plan,
    unscaled: &Scenario,
    arguments: &Arguments,
    threads: usize,
    secrets: &Secrets,
    screen: &Screen,
) -> Result<(Scenario, Results), Error> {
    screen.note("running the control without faults");
    let batch = Batch::new(plan, plan.control(&INTERRUPTED)?, arguments.parallel.map(usize::from), threads)?;
    let work = Work { name: unscaled.name.clone(), runs: batch.runs(), smaller: Vec::new() };
    let progress = Progress::paced(work, screen.is_quiet(), Pace::without_estimate);
    let options = interrupt::run_options(threads);
    let (scenario, mut results, mut measurement) = batch.measure(&options, &|| progress.tick())?;
    if !arguments.require.is_empty() {
        undersized::check_fault_sizes(unscaled, Some(plan.model()), &mut results, &options)?;
    }
    // Reports quote the command and any error, so their secrets are masked here.
    measurement.arguments =
        std::env::args_os().skip(1).map(|argument| argument.to_string_lossy().into_owned()).collect();
    let mut placeholders = Placeholders::new(secrets, quoted);
    let words = measurement.arguments.iter().map(|argument| placeholders.quote(argument));
    measurement.redacted_arguments = Some(Vec::from_iter(words).join(" "));
    measurement.error = measurement.error.map(|error| secrets.redact(&error));
    measurement.saved_in.clone_from(&arguments.save);
    Ok((scenario.measured(measurement), results))
}

/// Judges the results and writes every output, even if another one fails.
fn publish(
    scenario: &Scenario,
    results: &Results,
    required: &[Requirement],
    outputs: &Outputs,
    arguments: &Arguments,
    screen: &mut Screen,
) -> Exit {
    let failures = &if results.interrupted { Vec::new() } else { judge::requirements(required, results) };
    let judgement = Judgement { judged: false, required, failures };
    let error = scenario.measurement().and_then(|measurement| measurement.error.as_ref());
    let exit = if error.is_some() { Exit::BadInput } else { judge::exit(results, failures) };
    let program = &screen.program.clone();
    outputs.write(Flag::Json, screen, || {
        json::document(scenario, results, false, failures, exit, program).text()
    });
    outputs.try_write(Flag::Junit, screen, || junit(scenario, results, judgement, &program::shared()));
    save(scenario, outputs);
    if results.runs() > 0 {
        outputs.write(Flag::Report, screen, || page(scenario, results, &program::shared()));
        let view = View { width: screen.width, colour: screen.colour, took: None, program };
        outputs.print(screen, |screen| {
            summary(scenario, results, judgement, view, detail(arguments.verbose, screen))
        });
    }
    let exit = outputs.report(exit, screen);
    if results.interrupted {
        screen.note(&format!("stopped after {}", counted(results.runs(), "finished run")));
    }
    if let Some(error) = error {
        screen.error(error);
    }
    exit
}

/// Fails if `--save` could overwrite an earlier run, which cannot be reproduced.
fn ensure_no_runs(dir: &Path, scenario: &Scenario) -> anyhow::Result<()> {
    let flag = format!("--save {}", dir.display());
    let mut entries = dir.read_dir().context(flag.clone())?.flatten();
    let is_used = entries.any(|entry| {
        let run = entry.path().join("run.json");
        run.is_file() && SavedRun::read(&run).is_ok_and(|run| run.scenario.name == scenario.name)
    });
    ensure!(
        !is_used,
        "{flag}: it already has runs of {}\nremove them, or name another directory",
        scenario.name
    );
    Ok(())
}

/// Saves every run, since none can be reproduced.
fn save(scenario: &Scenario, outputs: &Outputs) {
    let (Some(dir), Some(measurement)) = (outputs.save_dir(), scenario.measurement()) else { return };
    let mut saved = 0;
    for (row, seed, output) in &measurement.runs {
        let digest = digest(&output.header, &output.entries);
        let run = SavedRun::new(scenario, *row, &scenario.run_config(*row, *seed), digest);
        let written = outputs.save_run(&run, |dir| run.write_measured(dir, output, &measurement.notes));
        saved += u64::from(written.is_some());
    }
    outputs.note(format!("saved {} in {}", counted(saved, "run"), dir.display()));
}
