//! The result of `fencepost scenario` as one document, at each level of [`Detail`]. The HTML report has the same
//! sections. The default screen, which tells the story of one run, is in `brief`.

pub(crate) mod judged;
mod overview;
pub(crate) mod prediction;
mod setting;
mod verdicts;

use std::time::Duration;

use fencepost_input::shell::Program;
use fencepost_models::workload::WorkloadInfo;
use fencepost_reports::document::Block;
use fencepost_reports::numbers::{counted, grouped, long_time};
use fencepost_reports::render::terminal;

use crate::example::{Choice, Shows, most_telling};
use crate::output::command_line;
use crate::screen::conclusion::availability::has_notable_outage;
use crate::screen::grouping::{rows_of, workloads};
use crate::screen::notes::Notes;
use crate::screen::rows;
use crate::verdict::Verdicts;
use crate::{Example, Results, RowResult, Scenario};

pub use judged::Judgement;
pub(crate) use judged::{alarms, failed_check, judged};
pub(crate) use overview::{costs, lines};

/// The shortest outage for which a replay is suggested, in milliseconds.
const REPLAYED_OUTAGE_MIN_MS: u64 = 1_000;

/// Display options.
#[derive(Clone, Copy, Debug)]
pub struct View<'a> {
    /// Terminal width, in columns.
    pub width: usize,
    /// Whether to use colour.
    pub colour: bool,
    /// Wall time and thread count, or `None` if the output must not depend on the machine.
    pub took: Option<(Duration, usize)>,
    /// The invocation that prefixes suggested commands.
    pub program: &'a Program,
}

impl View<'_> {
    pub(crate) fn render(self, blocks: &[Block]) -> String {
        terminal::render(blocks, self.width, self.colour)
    }
}

/// The length of a summary. Each starts with what was injected, the overview's tables and the conclusions.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Detail {
    /// `--quiet`: then only the failed checks and the inconclusive rows.
    Quiet,
    /// `--all`: then the outcome and the next steps, within one screen.
    All,
    /// `--verbose`: then the scenario's settings, and every row with its confidence intervals.
    Verbose,
}

/// Renders the summary of a scenario's results for the terminal.
pub fn summary(
    scenario: &Scenario,
    results: &Results,
    judgement: Judgement<'_>,
    view: View<'_>,
    detail: Detail,
) -> String {
    if results.interrupted && results.runs() == 0 {
        let text = format!("{}: interrupted before any seed finished in all rows: no results", scenario.name);
        return view.render(&[Block::line(text)]);
    }
    let outcome = || judged(scenario, results, judgement, view.program);
    let rest = match detail {
        Detail::Quiet => {
            let interrupted = Block::lines(results.interrupted.then_some(judged::INTERRUPTED));
            joined(vec![alarms(scenario, results, judgement, view.program), interrupted])
        }
        Detail::All => [outcome(), overview::next_steps(scenario, results, view.program)].concat(),
        Detail::Verbose => {
            let (about, rows) = (about(scenario, results), every_row(scenario, results, view.width));
            [about, rows, joined(vec![outcome()]), closing(scenario, results, view)].concat()
        }
    };
    view.render(&[joined(overview::sections(scenario, results, view)), rest].concat())
}

/// Returns the scenario's description, and the parameters and faults of each lock.
pub(crate) fn about(scenario: &Scenario, results: &Results) -> Vec<Block> {
    joined([vec![setting::story(scenario)], setting::setups(scenario, results)].concat())
}

/// Returns each workload's table for this many columns of text, and then the verdict on each lock.
pub(crate) fn every_row(scenario: &Scenario, results: &Results, width: usize) -> Vec<Block> {
    let verdicts = Verdicts::of(scenario, results);
    let notes = Notes::of(&results.rows, &verdicts);
    let table = |workload| workload_table(workload, results, &verdicts, &notes, width);
    let footnotes = Block::lines(notes.lines().chain(results.rows.iter().filter_map(rows::written_back)));
    let tables = workloads(results).into_iter().map(table);
    joined(tables.chain([footnotes, verdicts::verdicts(scenario, results, &verdicts)]).collect())
}

/// Puts a gap after each section that has any blocks.
fn joined(sections: Vec<Vec<Block>>) -> Vec<Block> {
    sections
        .into_iter()
        .filter(|blocks| !blocks.is_empty())
        .flat_map(|blocks| blocks.into_iter().chain([Block::Gap]))
        .collect()
}

/// Returns the verbose table of a workload under its title.
fn workload_table(
    workload: &WorkloadInfo,
    results: &Results,
    verdicts: &Verdicts<'_>,
    notes: &Notes,
    width: usize,
) -> Vec<Block> {
    let rows: Vec<&RowResult> = rows_of(results, workload).collect();
    vec![
        Block::Title(format!("{}: {}", workload.name, workload.summary)),
        Block::Note("Runs with each anomaly (one run per seed), with 95 % confidence intervals:".to_owned()),
        Block::Gap,
        rows::table(workload, &rows, verdicts, notes, width),
    ]
}

/// Returns what the suggested commands of a scenario need, in parentheses after a space, or nothing.
pub(crate) fn note(scenario: &Scenario) -> String {
    command_line::note(scenario).map(|note| format!(" ({note})")).unwrap_or_default()
}

/// Formats the seed range: `seeds 0 to 299`, `seed 7`.
fn seeds_of(results: &Results) -> String {
    match (results.first_seed, results.seeds()) {
        (first, 0 | 1) => format!("seed {first}"),
        (first, seeds) => format!("seeds {first} to {}", first + seeds - 1),
    }
}

/// Returns the end of the verbose summary: the extent and digest of the runs, and the commands that replay failures.
/// A seed does not reproduce a run on real servers, so those get only the next steps.
fn closing(scenario: &Scenario, results: &Results, view: View<'_>) -> Vec<Block> {
    if scenario.measurement().is_some() {
        return overview::next_steps(scenario, results, view.program);
    }
    let took = view.took.map_or_else(String::new, |(took, threads)| {
        format!(" in {:.1} s on {}", took.as_secs_f64(), counted(threads as u64, "thread"))
    });
    let mut blocks = vec![Block::line(format!(
        "{} runs ({}), {} of simulated time{took} · digest {} · fencepost {}",
        grouped(results.runs()),
        seeds_of(results),
        long_time(results.simulated_ns()),
        results.digest().short(),
        env!("CARGO_PKG_VERSION"),
    ))];
    let replay = |(row, seed): (&RowResult, u64)| {
        Block::code("sh", command_line::replay(view.program, scenario, row.row, Example::of(seed)))
    };
    let replays = Vec::from_iter(examples(results).into_iter().map(replay));
    if !replays.is_empty() {
        blocks.extend([
            Block::Gap,
            Block::outline(format!("Replay a failing run{}:", note(scenario)), replays),
        ]);
    }
    blocks
}

/// Returns the runs that are worth a replay, each as its row and seed.
///
/// Those are one run per failing fence of the first lock with wrong data. If no data anomaly occurred, it is the most
/// telling run, unless that has only an ordinary outage.
fn examples(results: &Results) -> Vec<(&RowResult, u64)> {
    let mut examples: Vec<(&RowResult, u64)> = Vec::new();
    for result in &results.rows {
        let Some(seed) = result.first_harmed_seed() else { continue };
        let is_new_fence = examples.iter().all(|(chosen, _)| chosen.row.fence != result.row.fence);
        let is_same_lock = examples.first().is_none_or(|(chosen, _)| chosen.row.lock == result.row.lock);
        if is_new_fence && is_same_lock {
            examples.push((result, seed));
        }
    }
    if examples.is_empty() {
        let is_notable = |run: &Choice<'_>| match run.shows {
            Shows::Outage(ms) => ms >= REPLAYED_OUTAGE_MIN_MS && has_notable_outage(run.result),
            _ => true,
        };
        let telling = most_telling(&Vec::from_iter(&results.rows)).filter(is_notable);
        examples.extend(telling.map(|run| (run.result, run.seed)));
    }
    examples
}
