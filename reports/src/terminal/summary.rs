//! The output of `fencepost scenario` in three lengths: [`answer`], [`overview`](fn@overview) and [`summary`].

mod grid;
mod judged;
mod overview;
mod prediction;
mod setting;
mod verdicts;

use std::fmt::Write;
use std::time::Duration;

use fencepost_models::workload::WorkloadInfo;
use fencepost_scenarios::command_line::{self, Program};
use fencepost_scenarios::expectation::Measure;
use fencepost_scenarios::verdict::Verdicts;
use fencepost_scenarios::{Example, Results, RowResult, Scenario};

use crate::conclusion::availability::has_notable_outage;
use crate::grouping::workloads;
use crate::numbers::{grouped, long_time, wrapped};
use crate::terminal::notes::Notes;
use crate::terminal::paint::Paint;
use crate::terminal::rows;

pub use judged::Judgement;
pub(super) use judged::undecided;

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

/// Renders the `--verbose` summary: the overview, then every row with its confidence intervals.
pub fn summary(scenario: &Scenario, results: &Results, judgement: Judgement<'_>, view: View<'_>) -> String {
    if results.interrupted && results.runs() == 0 {
        return no_results(scenario, view.width);
    }
    let paint = Paint::new(view.colour);
    let mut sections = overview::sections(scenario, results, view);
    sections.push(setting::story(scenario, view.width));
    sections.push(setting::setups(scenario, results, view.width));
    let verdicts = Verdicts::of(scenario, results);
    let notes = Notes::of(&results.rows, &verdicts);
    sections.extend(
        workloads(results).iter().map(|it| workload_part(it, results, &verdicts, &notes, view.width, paint)),
    );
    sections.push(below_tables(results, &notes, view.width));
    sections.push(verdicts::verdicts(scenario, results, &verdicts, view.width, paint));
    sections.push(judged::judged(scenario, results, judgement, view));
    joined(&sections) + &closing(scenario, results, view)
}

/// Renders the `--quiet` summary: the results, failed checks and inconclusive rows.
pub fn answer(scenario: &Scenario, results: &Results, judgement: Judgement<'_>, view: View<'_>) -> String {
    if results.interrupted && results.runs() == 0 {
        return no_results(scenario, view.width);
    }
    let interrupted = if results.interrupted { judged::INTERRUPTED } else { "" };
    let mut sections = overview::sections(scenario, results, view);
    sections.extend([judged::alarms(scenario, results, judgement, view), interrupted.to_owned()]);
    joined(&sections)
}

/// Renders the default summary, which fits one screen.
pub fn overview(scenario: &Scenario, results: &Results, judgement: Judgement<'_>, view: View<'_>) -> String {
    if results.interrupted && results.runs() == 0 {
        return no_results(scenario, view.width);
    }
    joined(&overview::sections(scenario, results, view))
        + &judged::judged(scenario, results, judgement, view)
        + &overview::next_steps(scenario, results, view)
}

fn no_results(scenario: &Scenario, width: usize) -> String {
    let no_results = "interrupted before any seed finished in all rows: no results";
    wrapped(&format!("{}: {no_results}", scenario.name), width, "", "  ") + "\n"
}

fn joined(sections: &[String]) -> String {
    let sections = sections.iter().filter(|section| !section.is_empty());
    sections.map(|section| format!("{}\n\n", section.trim_end())).collect()
}

fn workload_part(
    workload: &WorkloadInfo,
    results: &Results,
    verdicts: &Verdicts<'_>,
    notes: &Notes,
    width: usize,
    paint: Paint,
) -> String {
    let rows: Vec<&RowResult> = of_workload(results, workload).collect();
    let title = format!("{}: {}", workload.name, workload.summary);
    let unit = "Runs with each anomaly (one run per seed), with 95 % confidence intervals:";
    format!(
        "{}\n{}\n\n{}",
        paint.strong(&wrapped(&title, width, "", "  ")),
        paint.faint(&wrapped(unit, width, "", "  ")),
        rows::table(workload, &rows, verdicts, notes, width, paint)
    )
}

fn of_workload<'a>(results: &'a Results, workload: &WorkloadInfo) -> impl Iterator<Item = &'a RowResult> {
    results.rows.iter().filter(move |row| row.row.workload == workload)
}

fn below_tables(results: &Results, notes: &Notes, width: usize) -> String {
    let mut text = notes.text(width);
    for note in results.rows.iter().filter_map(rows::written_back) {
        let _ = writeln!(text, "{}", wrapped(&note, width, "", "    "));
    }
    text
}

/// Formats the seed range: `seeds 0 to 299`, `seed 7`.
fn seeds_of(results: &Results) -> String {
    match (results.first_seed, results.seeds()) {
        (first, 0 | 1) => format!("seed {first}"),
        (first, seeds) => format!("seeds {first} to {}", first + seeds - 1),
    }
}

fn closing(scenario: &Scenario, results: &Results, view: View<'_>) -> String {
    if scenario.measurement().is_some() {
        return overview::next_steps(scenario, results, view);
    }
    let took = view.took.map_or_else(String::new, |(took, threads)| {
        let threads = if threads == 1 { "1 thread".to_owned() } else { format!("{threads} threads") };
        format!(" in {:.1} s on {threads}", took.as_secs_f64())
    });
    let mut text = wrapped(
        &format!(
            "{} runs ({}), {} of simulated time{took} · digest {} · fencepost {}",
            grouped(results.runs()),
            seeds_of(results),
            long_time(results.simulated_ns()),
            results.digest().short(),
            env!("CARGO_PKG_VERSION"),
        ),
        view.width,
        "",
        "  ",
    );
    text.push('\n');
    let first = examples(results);
    if !first.is_empty() {
        let note = command_line::note(scenario).map(|note| format!(" ({note})")).unwrap_or_default();
        let line = format!("Replay a failing run{note}:");
        let _ = writeln!(text, "\n{}", wrapped(&line, view.width, "", "  "));
    }
    for (row, seed) in first {
        let _ =
            writeln!(text, "  {}", command_line::replay(view.program, scenario, row.row, Example::of(seed)));
    }
    text
}

/// Returns one run per failing fence of the first failing lock. If no data anomaly occurred, returns the first run
/// with any violation, or else the one with the longest notable outage.
fn examples(results: &Results) -> Vec<(&RowResult, u64)> {
    let mut examples: Vec<(&RowResult, u64)> = Vec::new();
    for row in &results.rows {
        let is_new = examples.iter().all(|(it, _)| it.row.fence != row.row.fence);
        let same_lock = examples.first().is_none_or(|(it, _)| it.row.lock == row.row.lock);
        if let (Some(seed), true, true) = (row.first_harmed_seed(), is_new, same_lock) {
            examples.push((row, seed));
        }
    }
    if examples.is_empty() {
        let broken = |row| Some((row, RowResult::first_example_seed(row)?));
        examples.extend(results.rows.iter().find_map(broken));
    }
    if examples.is_empty() {
        let notable = results.rows.iter().filter(|row| has_notable_outage(row));
        let outages = notable.filter_map(|row| Some((row, row.measure(Measure::OutageMaxMs)?)));
        let longest =
            outages.filter(|(_, outage)| outage.value >= 1_000).rev().max_by_key(|(_, outage)| outage.value);
        examples.extend(longest.and_then(|(row, outage)| Some((row, outage.example?.seed))));
    }
    examples
}
