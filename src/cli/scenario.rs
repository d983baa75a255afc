//! `fencepost scenario`: runs a scenario over its seeds, and judges it by its expectations and by `--require`.
//!
//! The default screen is a *brief*, which needs only some of the rows and seeds. All of them are run if a flag asks
//! for the table, a requirement, JSON or saved runs.

use std::path::PathBuf;
use std::sync::atomic::Ordering;
use std::time::Instant;

use anyhow::bail;
use clap::Args;
use fencepost_checker::digest;
use fencepost_models::client::lock::LockInfo;
use fencepost_models::harness::run;
use fencepost_reports::exit::Exit;
use fencepost_reports::numbers::grouped;
use fencepost_reports::pace::Work;
use fencepost_scenarios::definition::selection::{RowFilter, Selection};
use fencepost_scenarios::execution::runner::{Options, run_scenario};
use fencepost_scenarios::execution::second::{self, EngineComparison};
use fencepost_scenarios::experiment::expectations::missed_expectations;
use fencepost_scenarios::experiment::recurrence::nearby_runs;
use fencepost_scenarios::experiment::undersized;
use fencepost_scenarios::output::saved::SavedRun;
use fencepost_scenarios::output::{command_line, json};
use fencepost_scenarios::page::page;
use fencepost_scenarios::screen::brief::Brief;
use fencepost_scenarios::screen::published::published;
use fencepost_scenarios::screen::settings;
use fencepost_scenarios::screen::summary::{self, Detail, Judgement, View};
use fencepost_scenarios::verdict::comparison::Comparison;
use fencepost_scenarios::verdict::judge::{self, Failure};
use fencepost_scenarios::verdict::requirement::Requirement;
use fencepost_scenarios::{Results, Scenario};
use fencepost_sim::EngineKind;

use super::loading::{file, load};
use super::output::{Flag, Outputs};
use super::progress::Progress;
use super::screen::Screen;
use super::{interrupt, program, values, vary};

#[derive(Debug, Args)]
pub(super) struct Arguments {
    /// A built-in scenario (see `fencepost list scenarios`), or the path of a scenario file; `-` reads it from stdin
    #[arg(value_name = "NAME|FILE.toml")]
    scenario: String,
    /// Run seeds 0 to N-1 [default: the scenario's seed count]
    #[arg(long, value_name = "N", conflicts_with = "seed", value_parser = values::seeds, allow_negative_numbers = true)]
    seeds: Option<u64>,
    /// Run a single seed
    #[arg(long, value_name = "S", value_parser = values::seed, allow_negative_numbers = true)]
    seed: Option<u64>,
    #[command(flatten)]
    rows: RowArguments,
    /// Require counts or rates of every row, such as 'lost_debits=0,double_holders<5%'. Exits with 1 or 3 if
    /// violated, 5 if inconclusive
    #[arg(long, value_name = "COUNT=N", value_delimiter = ',')]
    require: Vec<String>,
    /// Run every lock and fence of the scenario, and print their table in place of the story
    #[arg(long, conflicts_with_all = ["vary", "print", "print_config"])]
    all: bool,
    /// Also print the scenario's description, every row with its confidence intervals, and its variants
    #[arg(long, short, conflicts_with_all = ["quiet", "vary", "print", "print_config"])]
    verbose: bool,
    /// Sweep a parameter: lease=5s..40s/5s, or lease=5s,10s,30s. A second --vary gives a phase diagram
    #[arg(long, value_name = "KEY=FROM..TO/STEP", conflicts_with_all = ["json", "save", "print"])]
    vary: Vec<String>,
    /// With --vary: write all counts as CSV; `-` writes them to stdout instead of the tables
    #[arg(long, value_name = "FILE", requires = "vary")]
    csv: Option<PathBuf>,
    /// Write the results as JSON; `-` writes them to stdout instead of the table
    #[arg(long, value_name = "FILE")]
    json: Option<PathBuf>,
    /// Write a self-contained HTML report with a timeline of a failing run; add --all for every lock and fence
    #[arg(long, value_name = "FILE.html")]
    report: Option<PathBuf>,
    /// Save the first failing run of each row (with --seed: each run) in subdirectories of DIR
    #[arg(long, value_name = "DIR")]
    save: Option<PathBuf>,
    /// Print the scenario file with the selected parameters, rows and seeds, without running it
    #[arg(long, conflicts_with_all = ["json", "save", "require"])]
    print: bool,
    /// Print every effective value and its source (a line of the file, a flag or the default), without running the
    /// scenario
    #[arg(long, conflicts_with_all = ["json", "save", "require", "vary"])]
    print_config: bool,
    /// Use an engine with a deliberate ordering bug, to test the madsim cross-check
    #[cfg(all(feature = "madsim", madsim))]
    #[arg(long, hide = true)]
    wrong_order: bool,
}

/// Row selection and parameter overrides.
#[derive(Clone, Debug, Args)]
struct RowArguments {
    /// Select a lock, or a whole family (`redis*`); repeatable
    #[arg(long = "lock", value_name = "LOCK")]
    locks: Vec<String>,
    /// Select a library as it behaves out of the box (see `fencepost list libraries`); repeatable
    #[arg(long = "library", value_name = "LIBRARY", value_parser = values::library)]
    libraries: Vec<String>,
    /// Select a fence mode; repeatable
    #[arg(long = "fence", value_name = "FENCE")]
    fences: Vec<String>,
    /// Select a workload; repeatable
    #[arg(long = "workload", value_name = "WORKLOAD")]
    workloads: Vec<String>,
    /// Override a parameter, such as pause=6.3s or work=1s..2s; repeatable
    #[arg(long = "set", value_name = "KEY=VALUE")]
    set: Vec<String>,
}

pub(super) fn run(arguments: &Arguments, threads: usize, screen: &mut Screen) -> anyhow::Result<u8> {
    let scenario = load(&arguments.scenario, &arguments.rows.set, &arguments.rows.libraries, screen)?;
    if arguments.print || arguments.print_config {
        if arguments.report.is_some() {
            screen.note("--report was not written, because nothing is run");
        }
        screen.print(&dry_run(&scenario, arguments, screen)?)?;
        return Ok(0);
    }
    let required = arguments.require.iter().map(|text| Requirement::parse(text));
    let required = required.collect::<Result<Vec<_>, _>>()?;
    let open = || {
        let Arguments { save, json, csv, report, .. } = arguments;
        let flags = [(Flag::Save, save), (Flag::Json, json), (Flag::Csv, csv), (Flag::Report, report)];
        Outputs::open(&flags, file(&arguments.scenario))
    };
    let wanted = row_filter(arguments);
    let selection = Selection::of(&scenario, &wanted)?;
    selection.check_faults(&scenario)?;
    screen.notes(&Selection::omissions(&scenario, &wanted));
    if !arguments.vary.is_empty() {
        let request = vary::Request { flags: &arguments.vary, rows: wanted, required: &required };
        return vary::run(&scenario, &request, &open()?, threads, screen);
    }
    scenario.check_client_settings(&locks_of(&selection)).map_err(anyhow::Error::msg)?;
    let outputs = open()?;
    let is_brief = outputs.has_text()
        && !screen.is_quiet()
        && !arguments.all
        && !arguments.verbose
        && required.is_empty();
    let brief_selection = Brief::selection(&scenario, &wanted, &selection);
    let needs_all =
        !is_brief || arguments.json.is_some() || arguments.save.is_some() || EngineKind::second().is_some();
    let selection = if needs_all { selection } else { brief_selection.clone() };

    interrupt::listen()?;
    let started = Instant::now();
    let options = interrupt::run_options(threads);
    #[cfg(all(feature = "madsim", madsim))]
    let options = Options {
        engine: if arguments.wrong_order { EngineKind::WrongOrder } else { options.engine },
        ..options
    };
    let mut results = run_with_progress(&scenario, &selection, &options, screen)?;
    if !required.is_empty() {
        judge::defer_to(&required, &mut results);
        undersized::check_fault_sizes(&scenario, None, &mut results, &options)?;
    }
    let took = started.elapsed();

    let unexpected = check_expectations(&scenario, &selection, &mut results, &options, screen)?;
    // The runs that those need can be interrupted too.
    let judged = selection.is_judged(&scenario) && !results.interrupted;
    let failures = match results.interrupted {
        true => Vec::new(),
        false => [judge::requirements(&required, &results), unexpected].concat(),
    };
    let exit = judge::exit(&results, &failures);
    let program = screen.program.clone();
    let is_text = outputs.has_text();
    let shows_published = is_text && !screen.is_quiet() && !results.interrupted;
    let (variants, has_all_variants) = if shows_published && arguments.verbose {
        run_variants(&scenario, &wanted, &options, screen)?
    } else {
        (Vec::new(), true)
    };
    let needs_brief = (is_brief || arguments.report.is_some()) && !results.interrupted;
    let known = (brief_selection == selection).then_some(&results);
    let brief_runs = if needs_brief {
        run_brief(&scenario, &wanted, &brief_selection, known, &options, screen)?
    } else {
        None
    };
    let brief =
        brief_runs.as_ref().map(|(results, change)| Brief::new(&scenario, &wanted, results, change.as_ref()));
    // An interruption of the variants or of the brief's runs does not show in `results`.
    let is_complete = has_all_variants && brief.is_some() == needs_brief;
    let exit = if is_complete { exit } else { exit.and(Exit::Interrupted) };
    outputs.write(Flag::Json, screen, || {
        json::document(&scenario, &results, judged, &failures, exit, &program).text()
    });
    if results.runs() > 0 {
        outputs.write(Flag::Report, screen, || match &brief {
            Some(brief) => brief.page(&results, &program::shared()),
            None => page(&scenario, &results, &program::shared()),
        });
    }
    if outputs.save_dir().is_some() {
        save(&scenario, &selection, &results, &outputs);
    }
    let exit = outputs.finish(exit, screen, |screen| {
        let took = Some((took, options.threads_for(selection.runs())));
        let view = View { width: screen.width, colour: screen.colour, took, program: &program };
        let judgement = Judgement { judged, required: &required, failures: &failures };
        let text = match brief.as_ref().filter(|_| is_brief) {
            Some(brief) => brief.text(&results, judgement, view),
            None => summary::summary(&scenario, &results, judgement, view, detail(arguments.verbose, screen)),
        };
        let comparison = if shows_published {
            published(&scenario, &results, &variants, screen.width)
        } else {
            String::new()
        };
        text + &comparison
    });
    let exit = match EngineKind::second() {
        Some(engine) if !results.interrupted => {
            let options = Options { engine, ..options };
            exit.and(cross_check(&scenario, &selection, &results, options, is_text, screen)?)
        }
        _ => exit,
    };
    if results.interrupted {
        let (runs, all) = (grouped(results.runs()), grouped(selection.runs()));
        screen.note(&format!("interrupted: showing {runs} of {all} runs"));
    }
    Ok(exit.code())
}

/// Returns the expectations that do not hold. A failure that the file marks as fixed is also sought in nearby runs.
fn check_expectations(
    scenario: &Scenario,
    selection: &Selection,
    results: &mut Results,
    options: &Options,
    screen: &Screen,
) -> anyhow::Result<Vec<Failure>> {
    let searched = selection.rows.iter().filter(|_| selection.is_judged(scenario) && !results.interrupted);
    let runs = searched.map(|(row, _)| nearby_runs(scenario, *row)).sum();
    let progress =
        (runs > 0).then(|| screen.progress(Work { name: scenario.name.clone(), runs, smaller: Vec::new() }));
    Ok(missed_expectations(scenario, results, options, &|| progress.iter().for_each(Progress::tick))?)
}

/// Runs the rows of the brief unless their results are `known`, and again without `--set`. Returns `None` if
/// that is interrupted.
fn run_brief(
    scenario: &Scenario,
    wanted: &RowFilter,
    brief_selection: &Selection,
    known: Option<&Results>,
    options: &Options,
    screen: &Screen,
) -> anyhow::Result<Option<(Results, Option<Comparison>)>> {
    let results = match known {
        Some(results) => results.clone(),
        None => run_with_progress(scenario, brief_selection, options, screen)?,
    };
    if results.interrupted {
        return Ok(None);
    }
    let work = Work {
        name: format!("{} without --set", scenario.name),
        // The other faults are not known yet, and take about as long again.
        runs: 2 * brief_selection.runs(),
        smaller: vec!["--quiet".to_owned()],
    };
    let progress = scenario.is_modified().then(|| screen.progress(work));
    let change =
        Comparison::of(scenario, wanted, &results, options, &|| progress.iter().for_each(Progress::tick))?;
    Ok((!interrupt::INTERRUPTED.load(Ordering::Relaxed)).then_some((results, change)))
}

/// Selects the length of the summary.
pub(super) fn detail(verbose: bool, screen: &Screen) -> Detail {
    match (verbose, screen.is_quiet()) {
        (true, _) => Detail::Verbose,
        (false, true) => Detail::Quiet,
        (false, false) => Detail::All,
    }
}

/// Reruns the scenario on another engine and compares the verdicts.
fn cross_check(
    scenario: &Scenario,
    selection: &Selection,
    results: &Results,
    options: Options,
    is_text: bool,
    screen: &mut Screen,
) -> anyhow::Result<Exit> {
    let other = run_with_progress(scenario, &selection.at_most(second::SEEDS), &options, screen)?;
    if other.interrupted {
        return Ok(Exit::Interrupted);
    }
    let comparison = EngineComparison::of(results, &other);
    let differ: String = comparison.different.iter().map(|line| format!("  {line}\n")).collect();
    let (agreeing, compared, name) = (comparison.agreeing(), comparison.compared, options.engine.name());
    let rare = match comparison.rare {
        0 => String::new(),
        rare => format!(" ({rare} not compared: too rare for so few seeds)"),
    };
    let same = if comparison.same_histories { ", and all histories are byte-identical" } else { "" };
    let text = if compared == 0 {
        format!("cross-check on {name}: it takes {} seeds to compare verdicts{same}\n", second::SEEDS)
    } else {
        format!("cross-check on {name}: {agreeing} of {compared} verdicts agree{rare}{same}\n{differ}")
    };
    if is_text {
        screen.print(&format!("\n{text}"))?;
    } else {
        screen.note(text.trim_end());
    }
    Ok(if comparison.different.is_empty() { Exit::AsExpected } else { Exit::InternalError })
}

/// Runs the scenario's variants. Returns the completed results, and `false` if interrupted.
fn run_variants(
    scenario: &Scenario,
    wanted: &RowFilter,
    options: &Options,
    screen: &Screen,
) -> anyhow::Result<(Vec<(String, Results)>, bool)> {
    let mut all = Vec::new();
    for (settings, variant) in scenario.variants()? {
        // A setting such as `deployment` changes the rows, and may leave none.
        let selection = match runnable(&variant, wanted) {
            Ok(selection) => selection,
            Err(error) => {
                screen.notes(&[format!("warning: the variant with {settings} is left out: {error}")]);
                continue;
            }
        };
        let locks = locks_of(&selection);
        let already_unused = scenario.unused_settings(&locks);
        let warnings: Vec<String> = (variant.unused_settings(&locks).into_iter())
            .filter(|note| !already_unused.contains(note))
            .map(|note| format!("warning: in the variant with {settings}, {note}"))
            .collect();
        screen.notes(&warnings);
        let results = run_with_progress(&variant, &selection, options, screen)?;
        if results.interrupted {
            return Ok((all, false));
        }
        all.push((settings, results));
    }
    Ok((all, true))
}

/// Selects a variant's rows, unless `--set` would refuse its settings for them.
fn runnable(variant: &Scenario, wanted: &RowFilter) -> anyhow::Result<Selection> {
    let selection = Selection::of(variant, wanted)?;
    variant.check_client_settings(&locks_of(&selection)).map_err(anyhow::Error::msg)?;
    Ok(selection)
}

fn locks_of(selection: &Selection) -> Vec<&'static LockInfo> {
    selection.rows.iter().map(|(row, _)| row.lock).collect()
}

fn run_with_progress(
    scenario: &Scenario,
    selection: &Selection,
    options: &Options,
    screen: &Screen,
) -> anyhow::Result<Results> {
    let smaller = command_line::smaller(scenario, selection);
    let progress = screen.progress(Work { name: scenario.name.clone(), runs: selection.runs(), smaller });
    Ok(run_scenario(scenario, selection, options, &|| progress.tick())?)
}

/// Renders the output of `--print` or `--print-config`.
fn dry_run(scenario: &Scenario, arguments: &Arguments, screen: &Screen) -> anyhow::Result<String> {
    match (arguments.print, arguments.print_config) {
        (true, true) => bail!(
            "--print and --print-config are mutually exclusive\n\
             --print shows the scenario file, --print-config each value and its source"
        ),
        (false, _) => {
            let settings = scenario.settings(&row_filter(arguments))?;
            Ok(settings::text(&scenario.name, &settings, screen.width, screen.colour))
        }
        (true, false) => Ok(scenario.narrowed(&row_filter(arguments))?),
    }
}

fn row_filter(arguments: &Arguments) -> RowFilter {
    RowFilter {
        locks: arguments.rows.locks.iter().chain(&arguments.rows.libraries).cloned().collect(),
        fences: arguments.rows.fences.clone(),
        workloads: arguments.rows.workloads.clone(),
        seeds: arguments.seeds,
        seed: arguments.seed,
    }
}

/// Saves the first failing run of each row, or its only run.
fn save(scenario: &Scenario, selection: &Selection, results: &Results, outputs: &Outputs) {
    let mut is_empty = true;
    for (row, (_, planned_seeds)) in results.rows.iter().zip(&selection.rows) {
        let only = (*planned_seeds == 1 && row.seeds == 1).then_some(selection.first_seed);
        let Some(seed) = only.or_else(|| row.first_example_seed()) else { continue };
        let config = scenario.run_config(row.row, seed);
        let output = run::run_compact(&config);
        let digest = digest(&output.header, &output.entries);
        let run = SavedRun::new(scenario, row.row, &config, digest);
        if let Some(written) = outputs.save_run(&run, |dir| run.write(dir, &output)) {
            outputs.note(format!("saved {}", written.display()));
        }
        is_empty = false;
    }
    if is_empty {
        outputs.note(
            "nothing was saved because no run has a finding: use --seed S to save a specific run".to_owned(),
        );
    }
}
