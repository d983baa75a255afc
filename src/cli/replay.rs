//! `fencepost replay`: narrates one run, of a scenario or from a saved directory.
//!
//! The run is simulated twice, and the digests must match each other and the saved one. A saved run that cannot be
//! simulated, because it ran on real servers or the models have changed, is narrated from its stored history.

use std::path::{Path, PathBuf};

use anyhow::{Context, bail};
use clap::Args;
use fencepost_checker::history::{Entry, Header};
use fencepost_checker::{Analysis, Digest};
use fencepost_input::shell::STDIN;
use fencepost_models::catalogue;
use fencepost_models::harness::config::RunConfig;
use fencepost_models::harness::run::{self, RunOutput};
use fencepost_models::workload::WorkloadInfo;
use fencepost_reports::exit::Exit;
use fencepost_reports::numbers::wrapped;
use fencepost_reports::render::terminal;
use fencepost_scenarios::definition::fault::strike::can_fire;
use fencepost_scenarios::definition::fault::telling::{in_full, schedule_in_words};
use fencepost_scenarios::definition::fence_names::current_fence_name;
use fencepost_scenarios::definition::selection::{RowFilter, Selection};
use fencepost_scenarios::example::search::default_run;
use fencepost_scenarios::execution::runner::{self, RunError};
use fencepost_scenarios::output::command_line;
use fencepost_scenarios::output::saved::{
    HistoryMismatch, SavedRun, StoredHistory, history_of, is_history_of,
};
use fencepost_scenarios::story::{Story, listed, perfetto, text};
use fencepost_scenarios::verdict::trial::Baseline;
use fencepost_scenarios::{Example, Row, Scenario, page};
use fencepost_sim::fault::Fault;

use super::loading::{file, load};
use super::output::{Flag, Outputs};
use super::progress::Progress;
use super::report::files_of;
use super::screen::{ClosedPipe, Screen};
use super::{steps, trace, values};

#[derive(Debug, Args)]
pub(super) struct Arguments {
    /// A scenario (built-in name or file, `-` for stdin), or a saved run (its directory or its run.json)
    #[arg(value_name = "NAME|FILE.toml|RUN.json")]
    run: String,
    /// Seed [default: 0]. Without --seed, --lock, --fence and --workload, a failing run is selected
    #[arg(long, value_name = "S", value_parser = values::seed, allow_negative_numbers = true)]
    seed: Option<u64>,
    /// Finding to narrate, counted from 1 [default: the worst]
    #[arg(long, value_name = "N", value_parser = values::finding, allow_negative_numbers = true)]
    finding: Option<usize>,
    /// Lock [default: the scenario's first]
    #[arg(long, value_name = "LOCK")]
    lock: Option<String>,
    /// Library, instead of a lock (see `fencepost list libraries`)
    #[arg(long, value_name = "LIBRARY", conflicts_with = "lock", value_parser = values::library)]
    library: Option<String>,
    /// Fence mode [default: the first in the table]
    #[arg(long, value_name = "FENCE")]
    fence: Option<String>,
    /// Workload [default: the scenario's first]
    #[arg(long, value_name = "WORKLOAD")]
    workload: Option<String>,
    /// Override a parameter, such as pause=6.3s or work=1s..2s; repeatable
    #[arg(long = "set", value_name = "KEY=VALUE")]
    set: Vec<String>,
    /// Show one event at a time: Enter continues, b goes back, q quits. If stdin is not a terminal, each line is
    /// one key
    #[arg(long)]
    step: bool,
    /// Write every packet, timer, fault and disk operation as JSON Lines; `-` writes them to stdout instead of the
    /// narrative
    #[arg(long, value_name = "FILE")]
    trace: Option<PathBuf>,
    /// Write the timeline of lock ownership and belief as SVG
    #[arg(long, alias = "picture", value_name = "FILE.svg")]
    svg: Option<PathBuf>,
    /// Write the run for the trace viewer at ui.perfetto.dev
    #[arg(long, value_name = "FILE.json")]
    perfetto: Option<PathBuf>,
}

/// A run to simulate.
struct Simulation {
    scenario: Scenario,
    row: Row,
    config: RunConfig,
    /// The digest that its history must have. A mismatch is an internal error.
    digest: Option<Digest>,
    /// The path of its saved history.
    history: Option<PathBuf>,
}

/// A checked history to narrate.
struct Replay<'a> {
    heading: String,
    workload: &'a WorkloadInfo,
    header: &'a Header,
    entries: &'a [Entry],
    analysis: &'a Analysis,
    story: &'a Story,
}

pub(super) fn run(arguments: &Arguments, screen: &mut Screen) -> anyhow::Result<u8> {
    let path = Path::new(&arguments.run);
    let is_saved =
        path.extension().is_some_and(|extension| extension == "json") || path.join("run.json").is_file();
    let inputs = if is_saved {
        files_of(path).to_vec()
    } else {
        Vec::from_iter(file(&arguments.run).map(Path::to_owned))
    };
    let Arguments { trace, svg, perfetto, .. } = arguments;
    let outputs =
        Outputs::open(&[(Flag::Trace, trace), (Flag::Svg, svg), (Flag::Perfetto, perfetto)], inputs)?;
    if arguments.step && !outputs.has_text() {
        let flag = if trace.as_deref() == Some(Path::new("-")) { "--trace -" } else { "an output to `-`" };
        bail!("{flag} replaces the narrative that --step shows: write it to a file");
    }
    let replayed = if is_saved {
        replay_saved(path, arguments, &outputs, screen)
    } else {
        simulate(&select_run(arguments, screen)?, arguments, &outputs, screen)
    };
    // A closed stdout must not hide a file that could not be written.
    let written = outputs.report(Exit::AsExpected, screen);
    match replayed {
        Err(error) if error.is::<ClosedPipe>() => Ok(written.code()),
        replayed => Ok(replayed?.and(written).code()),
    }
}

/// Precedes the stored history of a run that is not reproduced. The digest covers only the history, so an edit of
/// `run.json` looks like a change of the models.
const OUTDATED: &str = "This build does not reproduce the run: a model has changed, its lock is a custom one, or \
                        run.json was edited. The story below is the stored one. Its title and its list of faults are \
                        quoted from run.json, and are not verified. To simulate run.json, remove `digest` from a copy.";

/// Simulates a saved run again if this build can, and otherwise narrates its stored history.
fn replay_saved(
    path: &Path,
    arguments: &Arguments,
    outputs: &Outputs,
    screen: &mut Screen,
) -> anyhow::Result<Exit> {
    reject_row_flags(arguments, path)?;
    let (run, history) = (SavedRun::read(path)?, history_of(path));
    let measurement_notes = SavedRun::measurement_notes(path)?;
    // A trace is not stored, so it takes a simulation.
    let stored_digest = run.digest.filter(|_| arguments.trace.is_none() && history.is_file());
    if !measurement_notes.is_empty() {
        let Some(digest) = stored_digest else {
            bail!(
                "{}: this run was recorded on real servers and cannot be simulated\n\
                 replay it with its history.jsonl and `digest`, and without --trace",
                path.display()
            );
        };
        return replay_stored(
            &run,
            &StoredHistory::read(&history, digest)?,
            &measurement_notes,
            arguments,
            outputs,
            screen,
        );
    }
    // The model revision cannot decide this, because a model can change where no pinned run shows it.
    let is_outdated = run.digest.is_some() && !SavedRun::is_from_this_build(path)? && !run.is_reproduced();
    if let Some(digest) = stored_digest.filter(|_| is_outdated) {
        let stored = StoredHistory::read(&history, digest)?;
        let version = fencepost_input::escape::name(&run.version);
        screen.note(&format!("saved by another build (version {version}): replaying the stored history"));
        return replay_stored(&run, &stored, &[OUTDATED.to_owned()], arguments, outputs, screen);
    }
    let (scenario, row, config) = run.restore(path)?;
    if is_outdated {
        let remedy = if history.is_file() {
            "omit --trace to replay its stored history".to_owned()
        } else {
            format!("{} is missing: restore it to replay the stored history", history.display())
        };
        bail!(
            "{}: the current models do not reproduce this run, which another build saved\n\
             {remedy}, or remove `digest` from a copy of run.json to simulate it again",
            arguments.run
        );
    }
    let simulation = Simulation { scenario, row, config, digest: run.digest, history: Some(history) };
    simulate(&simulation, arguments, outputs, screen)
}

/// Narrates a history as it was saved. `notes` precede the heading.
fn replay_stored(
    run: &SavedRun,
    StoredHistory { header, entries, analysis, .. }: &StoredHistory,
    notes: &[String],
    arguments: &Arguments,
    outputs: &Outputs,
    screen: &mut Screen,
) -> anyhow::Result<Exit> {
    let workload = catalogue::workload(&run.workload)
        .with_context(|| format!("{}: there is no workload {:?}", arguments.run, run.workload))?;
    let notes: String = notes.iter().map(|note| wrapped(note, screen.width, "", "  ") + "\n").collect();
    let heading = notes + &heading(run, screen.width);
    let story = &match arguments.finding {
        None => Story::new(workload, header, entries, analysis),
        Some(number) => Story::of_finding(workload, header, entries, analysis, number),
    };
    let replay = Replay { heading, workload, header, entries, analysis, story };
    let parts = render(&replay, arguments, outputs, screen)?;
    if outputs.has_text()
        && narrate(&parts, arguments, screen)?
        && let Some(digest) = run.digest
    {
        screen.print(&format!("\ndigest {} (stored history, verified)\n", digest.short()))?;
    }
    Ok(Exit::AsExpected)
}

/// Simulates and narrates a run, and verifies that it is deterministic and equals the saved one.
fn simulate(
    simulation: &Simulation,
    arguments: &Arguments,
    outputs: &Outputs,
    screen: &mut Screen,
) -> anyhow::Result<Exit> {
    let Simulation { scenario, row, config, .. } = simulation;
    if arguments.step && scenario.argument == STDIN {
        bail!("--step reads keys from stdin, so the scenario cannot come from there: name its file instead");
    }
    // A saved run has been simulated before, and must keep opening.
    if simulation.history.is_none() {
        runner::Options::default().for_load(scenario, *row)?;
    }
    let contradicts = |contradiction| RunError::Contradiction { row: *row, seed: config.seed, contradiction };
    let progress = Progress::without_bar("replay", screen.is_quiet());
    let first_digest = runner::run_seed(config).map_err(contradicts)?.digest;
    // The run is simulated twice, and then again for the advice.
    progress.reach(0.25, "");
    let output = if arguments.trace.is_some() {
        let (output, steps) = trace::run(config);
        outputs.write(Flag::Trace, screen, || steps);
        output
    } else {
        run::run_compact(config)
    };
    let result = runner::judge(config, &output).map_err(contradicts)?;
    progress.reach(0.5, "");
    let RunOutput { workload, header, entries, .. } = &output;
    let heading = heading(&SavedRun::new(scenario, *row, config, first_digest), screen.width);
    let story = &Story::tested(Baseline::new(scenario, config, &result), &output, arguments.finding);
    drop(progress);
    let mut parts = render(
        &Replay { heading, workload, header, entries, analysis: &result.analysis, story },
        arguments,
        outputs,
        screen,
    )?;
    if let (Some(advice), Some(command)) = (parts.last_mut(), fixed_replay(simulation, story, screen)) {
        *advice += &command;
    }
    let verified = match simulation.digest {
        Some(digest) if digest == result.digest => verify_saved(simulation, &output, digest, screen)?,
        Some(_) => "not as saved",
        None => describe_unsaved(simulation, screen),
    };
    // An internal error is reported even if stdout is closed.
    let printed = if outputs.has_text() { narrate(&parts, arguments, screen) } else { Ok(false) };
    if let Some(error) = digest_mismatch(result.digest, first_digest, simulation.digest) {
        screen.error(&error);
        return Ok(Exit::InternalError);
    }
    if printed? {
        screen.print(&format!("\ndigest {} ({verified})\n", result.digest.short()))?;
    }
    Ok(Exit::AsExpected)
}

/// Returns the command that replays the seed with its smallest tested fix. A saved run takes no flags.
fn fixed_replay(simulation: &Simulation, story: &Story, screen: &Screen) -> Option<String> {
    let fix = story.fixes().first().filter(|_| simulation.history.is_none())?;
    let (scenario, row) = fix.apply(&simulation.scenario, simulation.row)?;
    let command = command_line::replay(&screen.program, &scenario, row, Example::of(simulation.config.seed));
    Some(terminal::command_lines(&command, screen.width))
}

/// Writes the requested timeline files and returns the narrative, one part for each step.
fn render(
    replay: &Replay<'_>,
    arguments: &Arguments,
    outputs: &Outputs,
    screen: &mut Screen,
) -> anyhow::Result<Vec<String>> {
    let Replay { heading, workload, header, entries, analysis, story } = replay;
    outputs.write(Flag::Svg, screen, || page::svg(workload, header, entries, analysis));
    outputs.write(Flag::Perfetto, screen, || perfetto::trace(header, entries, analysis));
    if let Some(number) = arguments.finding {
        ensure_finding(number, analysis)?;
    }
    let mut parts = text::parts(story, screen.width, screen.colour);
    parts[0].insert_str(0, heading);
    Ok(parts)
}

/// Prints the narrative. Returns `false` if the user quit before its end.
fn narrate(parts: &[String], arguments: &Arguments, screen: &mut Screen) -> anyhow::Result<bool> {
    if arguments.step {
        steps::step_through(parts, None, screen)
    } else {
        screen.print(&parts.concat()).map(|()| true)
    }
}

/// Returns an error message if `digest` differs from that of a second run or from the saved one.
fn digest_mismatch(digest: Digest, again: Digest, saved: Option<Digest>) -> Option<String> {
    if again != digest {
        return Some("internal error: two runs of this seed differ; please report it".to_owned());
    }
    let saved = saved.filter(|saved| *saved != digest)?;
    Some(format!(
        "the history differs from the saved one (digest {}, saved {}).\n\
         If run.json was edited, remove its `digest`. Otherwise this is an internal error: please report it",
        digest.short(),
        saved.short(),
    ))
}

/// Compares a run whose digest matches with its saved history, and describes what was verified.
fn verify_saved(
    simulation: &Simulation,
    output: &RunOutput,
    digest: Digest,
    screen: &Screen,
) -> anyhow::Result<&'static str> {
    if let Some(path) = &simulation.history {
        match is_history_of(path, output) {
            Ok(true) => {}
            Ok(false) => {
                screen.note(&format!("{} is missing: only the digest was compared", path.display()));
                return Ok("that of run.json, and again on a second run; history.jsonl is missing");
            }
            // Git may have converted the line endings, which the digest forgives.
            Err(HistoryMismatch::Differs { .. }) if StoredHistory::read(path, digest).is_ok() => {}
            Err(mismatch) => return Err(mismatch.into()),
        }
    }
    Ok("as saved, and again on a second run")
}

/// Describes what was verified for a run without a saved digest.
fn describe_unsaved(simulation: &Simulation, screen: &Screen) -> &'static str {
    if let Some(path) = simulation.history.as_ref().filter(|path| path.symlink_metadata().is_ok()) {
        screen.note(&format!("{} was not compared: the run has no digest", path.display()));
    }
    "the same on a second run"
}

/// Fails if a flag would change a saved run.
fn reject_row_flags(arguments: &Arguments, path: &Path) -> anyhow::Result<()> {
    let Arguments { seed, lock, fence, workload, set, .. } = arguments;
    let given = [
        ("--seed", seed.is_some()),
        ("--lock", lock.is_some()),
        ("--library", arguments.library.is_some()),
        ("--fence", fence.is_some()),
        ("--workload", workload.is_some()),
        ("--set", !set.is_empty()),
    ];
    let given: Vec<&str> =
        given.into_iter().filter(|(_, is_given)| *is_given).map(|(flag, _)| flag).collect();
    if !given.is_empty() {
        bail!(
            "{} cannot be used with a saved run: {} fully determines the run\n\
             edit a copy of it, or replay the scenario by name",
            given.join(", "),
            path.display()
        );
    }
    Ok(())
}

/// Loads the scenario, and selects the row and seed to narrate.
fn select_run(arguments: &Arguments, screen: &Screen) -> anyhow::Result<Simulation> {
    let scenario = load(&arguments.run, &arguments.set, arguments.library.as_slice(), screen)?;
    let list = |given: &Option<String>| given.iter().cloned().collect();
    let seed = arguments.seed.unwrap_or(0);
    let wanted = RowFilter {
        locks: arguments.lock.iter().chain(&arguments.library).cloned().collect(),
        fences: list(&arguments.fence),
        workloads: list(&arguments.workload),
        seeds: None,
        seed: Some(seed),
    };
    let selection = Selection::of(&scenario, &wanted)?;
    let names = [&wanted.locks, &wanted.fences, &wanted.workloads];
    let is_unspecified = arguments.seed.is_none() && names.iter().all(|names| names.is_empty());
    let rows: Vec<Row> = selection.rows.iter().map(|&(row, _)| row).collect();
    // Omitted flags default to the first row. If all are omitted, search for a failing run.
    let chosen =
        if is_unspecified { default_run(&scenario, &rows) } else { rows.first().map(|&row| (row, seed)) };
    let Some((row, seed)) = chosen else { bail!("the scenario has no such row") };
    let mut locks: Vec<&str> = selection.rows.iter().map(|(row, _)| row.lock.name).collect();
    locks.dedup();
    if let (Some(lock), [_, _, ..]) = (&arguments.lock, &locks[..]) {
        bail!("--lock {lock} names several locks, but a run uses one: {}", locks.join(", "));
    }
    screen.notes(&scenario.client_notes(&[row.lock]));
    let config = scenario.run_config(row, seed);
    Ok(Simulation { scenario, row, config, digest: None, history: None })
}

/// Maximum number of findings to list, so that the error stays on screen.
const FINDINGS_MAX: usize = 20;

/// Fails with a list of the run's findings if `number` is out of range.
fn ensure_finding(number: usize, analysis: &Analysis) -> anyhow::Result<()> {
    let findings = listed(analysis);
    match findings.len() {
        0 => bail!("--finding {number}: this run has no findings"),
        all if number > all => {
            let shown = findings.iter().take(FINDINGS_MAX).map(String::as_str).collect::<Vec<_>>().join("\n");
            let rest = if all > FINDINGS_MAX { format!("\n  … up to {all}") } else { String::new() };
            bail!("--finding {number}: this run has only these findings\n{shown}{rest}")
        }
        _ => Ok(()),
    }
}

/// Returns the title of a run and its faults. Those that cannot fire in its row come last, with the reason.
fn heading(run: &SavedRun, width: usize) -> String {
    let SavedRun { scenario, seed, lock, fence, workload, faults, .. } = run;
    let fence = current_fence_name(fence);
    let title = format!("{}, seed {seed}: lock {lock}, fence {fence}, workload {workload}", scenario.name);
    let mut text = fencepost_input::escape::name(&title) + "\n";
    let row = catalogue::lock(lock).zip(catalogue::workload(workload)).zip(catalogue::fence(fence));
    let row = row.map(|((lock, workload), fence)| Row { lock, fence, workload });
    // A stored run can name a lock that this build lacks. All of its faults are then listed as applied.
    let why_not = |fault: &Fault| can_fire(fault, row?).err();
    let applied = Vec::from_iter(faults.iter().filter(|fault| why_not(fault).is_none()).cloned());
    let mut lines = Vec::from_iter(schedule_in_words(&applied).iter().map(|words| format!("fault: {words}")));
    for fault in faults {
        let Some(why) = why_not(fault) else { continue };
        let line = format!("does not apply: {} ({why})", in_full(fault));
        if !lines.contains(&line) {
            lines.push(line);
        }
    }
    for line in lines {
        text += &wrapped(&line, width, "", "  ");
        text.push('\n');
    }
    text + "\n"
}
