//! The details of a scenario's HTML report: its tables, its replay commands and its settings.

use fencepost_input::shell::Program;
use fencepost_reports::document::{Block, Row};
use fencepost_reports::numbers::{grouped, rate};
use fencepost_reports::signal::Label;

use crate::definition::expectation::Count;
use crate::definition::fence_names::{fence_label, label_of_fence};
use crate::definition::measurement::Comparison;
use crate::definition::parameters::Origin;
use crate::output::command_line;
use crate::screen::claim::label;
use crate::screen::conclusion::availability;
use crate::screen::grouping::locks_by;
use crate::screen::rows::{harm_title, worst};
use crate::verdict::LockVerdict;
use crate::{Example, Parameters, Results, RowResult, Scenario};

/// Returns a table with every row of these locks.
pub(super) fn table<'a>(locks: impl Iterator<Item = &'a LockVerdict<'a>>) -> Block {
    let line = |lock: &LockVerdict<'_>, row: &RowResult| {
        let count = Count::harm_of(row.row.workload);
        let (worst, _) = worst(row, count);
        let blame = crate::screen::grouping::blame_names(&[row]).join(", ");
        let claim = label(lock.basis(row.row.fence));
        Row::from_iter([
            row.row.lock.name.into(),
            fence_label(row.row.fence).into(),
            row.row.workload.name.into(),
            grouped(row.seeds).into(),
            rate(row.tally(Count::DoubleHolders).seeds, row.seeds).into(),
            format!("{} {}", rate(row.tally(worst).seeds, row.seeds), harm_title(count)).into(),
            Label::new(claim.text.to_lowercase(), claim.signal.unwrap_or_default()),
            availability::outage(&[row]).unwrap_or("n/a".to_owned()).into(),
            if blame.is_empty() { "–".into() } else { blame.into() },
        ])
    };
    let header = [
        "lock",
        "fence",
        "workload",
        "runs",
        "double holders",
        "data anomalies",
        "data",
        "outage (median / max)",
        "blame",
    ];
    Block::table("All rows", &header, locks.flat_map(|lock| lock.rows.iter().map(move |row| line(lock, row))))
}

/// Returns the section that compares measured rates with simulated ones, if there is a model.
pub(super) fn beside_model(comparisons: &[Comparison]) -> Option<Block> {
    let row = |Comparison { workload, fence, count, real, model, agrees, .. }: &Comparison| {
        let [real, model] = [real, model].map(|rate| format!("{} of {}", rate.hits, rate.runs));
        let intervals = if *agrees { "overlap" } else { "≠ differ" };
        let cells = [*workload, label_of_fence(fence), &count.replace('_', " "), &real, &model, intervals];
        Row { is_marked: !agrees, ..Row::from_iter(cells) }
    };
    let header = ["workload", "fence", "runs with", "real", "model", "95 % intervals"];
    let table = Block::table("Real and simulated rates", &header, comparisons.iter().map(row));
    (!comparisons.is_empty()).then(|| Block::section("Real servers and the model", vec![table]))
}

/// Returns the command that replays the first violation in each row that has one.
pub(super) fn replays(scenario: &Scenario, results: &Results, program: &Program) -> Vec<String> {
    let command = |result: &RowResult| {
        let example = Example::of(result.first_example_seed()?);
        Some(command_line::replay(program, scenario, result.row, example))
    };
    let mut commands: Vec<_> = results.rows.iter().filter_map(command).collect();
    commands.dedup();
    commands
}

/// Lists the parameters needed to interpret the table, for each group of locks that shares them.
pub(super) fn settings(scenario: &Scenario, results: &Results) -> Vec<String> {
    match &locks_by(results, |rows| Some(listed(scenario.parameters_of(rows[0].row.lock))))[..] {
        [(shared, _)] => vec![shared.clone()],
        groups => groups.iter().map(|(own, locks)| format!("{}: {own}", locks.join(", "))).collect(),
    }
}

/// Lists the main parameters, and then the scenario's custom ones.
fn listed(parameters: &Parameters) -> String {
    let shown = ["clients", "jobs", "lease", "renewals", "work", "latency"];
    // The default number of renewals depends on the lock.
    let known = shown
        .iter()
        .filter_map(|name| parameters.get(name))
        .filter(|parameter| parameter.name != "renewals" || parameter.origin != Origin::Default);
    let own = parameters.iter().filter(|parameter| parameter.known().is_none());
    known
        .chain(own)
        .map(|parameter| format!("{} {}", parameter.name.replace('_', " "), parameter.written))
        .collect::<Vec<_>>()
        .join(" · ")
}
