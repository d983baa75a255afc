//! The sections that open every tabular summary of a scenario, and the suggested commands that close the short one.

use fencepost_input::shell::Program;
use fencepost_reports::document::Block;
use fencepost_reports::numbers::with_units;

use super::{View, note, prediction, verdicts};
use crate::output::command_line;
use crate::screen::brief::report_command;
use crate::screen::conclusion::{self, CleanNote};
use crate::screen::grouping::{by_lock, locks_by, workloads};
use crate::screen::injected::injected;
use crate::screen::measured::adapter_errors;
use crate::screen::table;
use crate::screen::table::legend::legend;
use crate::screen::unit::Unit;
use crate::verdict::Verdicts;
use crate::{Results, Scenario};

/// If the tables of all workloads would have more lines for locks than this, only the first workload gets a table, and
/// each other one a sentence. That keeps the overview within one screen.
const TABLE_LINES_MAX: usize = 10;

/// Returns a line for each text, in which no number is wrapped away from its unit.
pub(crate) fn lines(texts: impl IntoIterator<Item = String>) -> Vec<Block> {
    Block::lines(texts.into_iter().map(|text| with_units(&text)))
}

/// Returns the sections that every form of the summary starts with: what was injected, the tables, the conclusions and
/// the explanations of clean locks.
pub(super) fn sections(scenario: &Scenario, results: &Results, view: View<'_>) -> Vec<Vec<Block>> {
    let workloads = workloads(results);
    let all_fit = by_lock(results).len() * workloads.len() <= TABLE_LINES_MAX;
    let (tabled, others) = workloads.split_at(if all_fit { workloads.len() } else { 1 });
    let verdicts = Verdicts::of(scenario, results);
    // All workloads decide the unit, because their tables share one legend.
    let unit = Unit::of(&results.rows);
    let grids =
        Vec::from_iter(tabled.iter().map(|workload| table::full(&verdicts.of_workload(workload), unit)));
    let legend = Block::Note(legend(results, tabled, &grids));
    let tables = Vec::from_iter(grids.into_iter().map(|grid| [Block::Grid(grid)])).join(&Block::Gap);

    let mut findings: Vec<String> =
        tabled.iter().flat_map(|workload| conclusion::takeaways(&verdicts.of_workload(workload))).collect();
    // Consecutive workloads can lead to the same sentence.
    findings.dedup();
    findings.extend(
        others
            .iter()
            .map(|workload| conclusion::workload_in_brief(workload, &verdicts.of_workload(workload))),
    );
    findings.extend(conclusion::warnings(results, &verdicts));
    findings.extend(costs(scenario, results));

    let measurement = scenario.measurement();
    let title = Block::Title(with_units(&format!("{}: {}", scenario.name, scenario.title())));
    let setup =
        measurement.iter().flat_map(|measured| measured.notes.clone()).chain(injected(scenario, results));
    let clean_notes = conclusion::clean_notes(scenario, results, &verdicts, view.program);
    vec![
        [vec![title], lines(setup)].concat(),
        [tables, vec![legend]].concat(),
        lines(findings),
        Block::lines(measurement.into_iter().flat_map(adapter_errors)),
        clean_notes.into_iter().flat_map(CleanNote::blocks).collect(),
        lines(measurement.and_then(|measured| measured.advice.clone())),
        measurement.map(|measured| prediction::table(&measured.comparisons)).unwrap_or_default(),
    ]
}

/// States the figure that the scenario is about, if that is no anomaly.
pub(crate) fn costs(scenario: &Scenario, results: &Results) -> Vec<String> {
    let costs = locks_by(results, |rows| verdicts::scenario_metric(scenario, rows));
    costs.iter().map(|(cost, locks)| format!("{}: {cost}.", locks.join(", "))).collect()
}

/// Returns the commands that replay a run and write the report.
pub(super) fn next_steps(scenario: &Scenario, results: &Results, program: &Program) -> Vec<Block> {
    let any_run = results.rows.first().map(|row| (row, results.first_seed));
    let Some((row, seed)) = super::examples(results).first().copied().or(any_run) else { return Vec::new() };
    let replay = Block::Command(command_line::short_replay(program, scenario, row.row, seed));
    match scenario.measurement() {
        Some(measured) if measured.saved_in.is_some() => {
            vec![Block::line("Step through a recorded run:"), replay]
        }
        Some(_) => Block::lines([
            "A seed does not reproduce a real run. To keep the runs, add --save DIR or --report FILE.html.",
        ]),
        None => vec![
            Block::line(format!(
                "Add --verbose for details, step through a run, or write a report{}:",
                note(scenario)
            )),
            replay,
            Block::Command(report_command(program, scenario, results)),
        ],
    }
}
