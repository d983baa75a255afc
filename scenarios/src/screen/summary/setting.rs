//! The part of the verbose summary that says what was run: a scenario's description, parameters and faults.

use fencepost_reports::document::Block;
use fencepost_reports::numbers::{grouped, with_units};

use crate::definition::fault::strike::can_fire;
use crate::definition::fault::telling::in_words;
use crate::definition::fault::{Template, is_again};
use crate::definition::parameters::{Origin, Parameter, Parameters};
use crate::screen::grouping::group;
use crate::{Results, RowResult, Scenario};

/// Returns the scenario's description, with a gap between its paragraphs.
pub(super) fn story(scenario: &Scenario) -> Vec<Block> {
    let paragraph = |text| [Block::Gap, Block::text(with_units(text))];
    scenario.description().trim().split("\n\n").flat_map(paragraph).skip(1).collect()
}

/// Lists the parameters and faults of each group of locks that shares them.
pub(super) fn setups(scenario: &Scenario, results: &Results) -> Vec<Vec<Block>> {
    let setup_of = |lock| (scenario.parameters_of(lock), scenario.faults_of(lock));
    let setups = group(results.rows.iter().map(|row| (setup_of(row.row.lock), row)));
    let mut sections = Vec::new();
    for ((parameters, templates), rows) in &setups {
        let mut locks: Vec<&str> = rows.iter().map(|result| result.row.lock.name).collect();
        locks.dedup();
        let mut lines = Vec::from_iter((setups.len() > 1).then(|| locks.join(", ") + ":"));
        lines.push(parameter_line(parameters));
        lines.extend(fault_lines(templates, rows));
        sections.push(Block::lines(lines));
    }
    sections
}

/// Lists the parameters needed to interpret the table.
fn parameter_line(parameters: &Parameters) -> String {
    let usual = ["clients", "jobs", "lease", "work"].iter().filter_map(|name| parameters.get(name));
    // The rarely used parameters are shown only if they are set.
    let rare_names = ["tick_every", "schedule", "lock_at_least", "clock_offset"];
    let rare = rare_names.iter().filter_map(|name| parameters.get(name));
    let rare = rare.filter(|parameter| parameter.origin != Origin::Default);
    let scenario_specific = parameters.iter().filter(|parameter| parameter.known().is_none());
    // Non-breaking spaces keep each name on the same line as its value.
    let describe = |parameter: &Parameter| {
        format!("{} {}", parameter.name.replace('_', "\u{a0}"), parameter.written).replace(' ', "\u{a0}")
    };
    Vec::from_iter(usual.chain(rare).chain(scenario_specific).map(describe)).join(" · ")
}

/// Lists each fault with the number of runs in which it fired. Faults that differ only in their time share a line.
fn fault_lines(faults: &[Template], rows: &[&RowResult]) -> Vec<String> {
    let mut lines = Vec::new();
    for (index, fault) in faults.iter().enumerate() {
        if faults[..index].iter().any(|earlier| is_again(earlier, fault)) {
            continue;
        }
        let later_repeats = (index..faults.len()).filter(|&later| is_again(fault, &faults[later]));
        let repetitions: Vec<usize> = [index].into_iter().chain(later_repeats).collect();
        let applies_to = |row: &&RowResult| row.faults.get(index).is_some_and(|tally| tally.applies);
        let affected: Vec<&RowResult> = rows.iter().copied().filter(applies_to).collect();
        let runs: u64 = affected.iter().map(|row| row.seeds).sum();
        let runs_fired = |index: &usize| -> u64 { affected.iter().map(|row| row.faults[*index].runs).sum() };
        // For a repeated fault, report the repetition that fired least often.
        let how_often = match repetitions.iter().map(runs_fired).min().unwrap_or(0) {
            0 => format!("fired in none of {} runs", grouped(runs)),
            all if all == runs => format!("fired in each of {} runs", grouped(runs)),
            some => format!("fired in {} of {} runs", grouped(some), grouped(runs)),
        };
        let why_inapplicable = rows.iter().find_map(|result| can_fire(fault, result.row).err());
        let exception = why_inapplicable.map(|why| format!(" ({why})")).unwrap_or_default();
        let repeated = match repetitions.len() - 1 {
            0 => String::new(),
            times => format!(", repeated {times} more times"),
        };
        lines.push(format!("fault: {}{repeated}: {how_often}{exception}", in_words(fault)));
    }
    lines
}
