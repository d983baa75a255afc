//! The parts of the one-screen summary.

use fencepost_scenarios::verdict::Verdicts;
use fencepost_scenarios::{Results, Scenario, command_line};

use super::grid::{Grid, legend};
use super::setting::with_units;
use super::{View, prediction, verdicts};
use crate::conclusion::{self, CleanNote};
use crate::grouping::{by_lock, locks_by, workloads};
use crate::injected::injected;
use crate::measured::adapter_errors;
use crate::numbers::wrapped;
use crate::terminal::paint::Paint;
use crate::terminal::story::command_lines;

/// If the tables of all workloads would have more lines for locks than this, only the first workload gets a table.
const TABLE_LINES_MAX: usize = 10;

fn paragraphs(lines: impl IntoIterator<Item = String>, width: usize) -> String {
    lines.into_iter().map(|line| wrapped(&with_units(&line), width, "", "  ") + "\n").collect()
}

/// Returns the sections that every form of the summary starts with: what was injected, the tables, the conclusions and
/// the explanations of clean locks.
pub(super) fn sections(scenario: &Scenario, results: &Results, view: View<'_>) -> Vec<String> {
    let (width, paint) = (view.width, Paint::new(view.colour));
    let workloads = workloads(results);
    let all_fit = by_lock(results).len() * workloads.len() <= TABLE_LINES_MAX;
    let (tabled, others) = workloads.split_at(if all_fit { workloads.len() } else { 1 });
    let verdicts = Verdicts::of(scenario, results);
    let grids: Vec<Grid<'_>> =
        tabled.iter().map(|workload| Grid::new(results, &verdicts, workload)).collect();
    let tables: Vec<String> = grids.iter().map(|grid| grid.render(width, paint)).collect();

    let mut findings: Vec<String> =
        tabled.iter().flat_map(|it| conclusion::takeaways(&verdicts.of_workload(it))).collect();
    findings.dedup();
    findings.extend(others.iter().map(|it| conclusion::workload_in_brief(it, &verdicts.of_workload(it))));
    findings.extend(conclusion::warnings(results, &verdicts));
    let costs = locks_by(results, |rows| verdicts::scenario_metric(scenario, rows));
    findings.extend(costs.iter().map(|(cost, locks)| format!("{}: {cost}.", locks.join(", "))));

    let note = |CleanNote { text, command }| {
        paragraphs([text], width) + &command.map(|it| command_lines(&it, width)).unwrap_or_default()
    };
    let measurement = scenario.measurement();
    vec![
        super::setting::title(scenario, width, paint)
            + "\n"
            + &paragraphs(measurement.iter().flat_map(|it| it.notes.clone()), width)
            + &paragraphs(injected(scenario, results), width),
        tables.join("\n") + &paint.faint(&wrapped(&legend(&grids), width, "", "")),
        paragraphs(findings, width),
        measurement
            .into_iter()
            .flat_map(adapter_errors)
            .map(|it| wrapped(&it, width, "", "  ") + "\n")
            .collect(),
        conclusion::clean_notes(scenario, results, &verdicts, view.program).into_iter().map(note).collect(),
        paragraphs(measurement.and_then(|it| it.advice.clone()), width),
        measurement.map(|it| prediction::table(&it.comparisons, width, paint)).unwrap_or_default(),
    ]
}

/// Returns the commands that replay a run and write the report.
pub(super) fn next_steps(scenario: &Scenario, results: &Results, view: View<'_>) -> String {
    let any_run = results.rows.first().map(|row| (row, results.first_seed));
    let Some((row, seed)) = super::examples(results).first().copied().or(any_run) else {
        return String::new();
    };
    let note = command_line::note(scenario).map(|note| format!(" ({note})")).unwrap_or_default();
    let replay = command_line::short_replay(view.program, scenario, row.row, seed);
    if let Some(measurement) = scenario.measurement() {
        let unsaved =
            "A seed does not reproduce a real run. To keep the runs, add --save DIR or --report FILE.html.";
        return match measurement.saved_in {
            Some(_) => format!("Step through a recorded run:\n{}", command_lines(&replay, view.width)),
            None => paragraphs([unsaved.to_owned()], view.width),
        };
    }
    let report = command_line::report(view.program, scenario, results);
    paragraphs(
        [format!("Add --verbose for details, step through a run, or write a report{note}:")],
        view.width,
    ) + &command_lines(&replay, view.width)
        + &command_lines(&report, view.width)
}
