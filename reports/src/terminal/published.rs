//! Compares the published result of an experiment with the simulated one.

use std::fmt::Write;

use fencepost_scenarios::expectation::Count;
use fencepost_scenarios::parameters::Origin;
use fencepost_scenarios::{Results, RowResult, Scenario, fence_name};

use crate::grouping::workloads;
use crate::numbers::{grouped, share_between, wrapped};
use crate::terminal::rows;

/// Renders the published figure, the scenario's parameters and the simulated figure for each row. `others` pairs
/// the overrides of each variant with its results.
pub fn published(
    scenario: &Scenario,
    results: &Results,
    others: &[(String, Results)],
    width: usize,
) -> String {
    let Some(published) = &scenario.published else { return String::new() };
    let given = scenario.parameters.iter().filter(|it| it.origin != Origin::Default);
    // Keep each name on the same line as its value.
    let given: Vec<String> =
        given.map(|it| format!("{} {}", it.name, it.written).replace(' ', "\u{a0}")).collect();
    let harms = workloads(results).into_iter().map(|it| rows::harm_title(Count::harm_of(it)));
    let harms: Vec<&str> = harms.collect();
    let ours = format!(
        "Simulated: {} as a share of finished jobs (95 % confidence interval), with {}:",
        harms.join(" or "),
        given.join(" · ")
    );
    let paragraphs = [format!("Published: {published}"), ours];
    let mut text: String =
        paragraphs.iter().map(|it| format!("\n{}\n", wrapped(it, width, "", "  "))).collect();
    text += &shares(results);
    for (settings, results) in others {
        let _ = write!(text, "variant with {settings}:\n{}", shares(results));
    }
    text
}

fn shares(results: &Results) -> String {
    let is_only_workload = workloads(results).len() == 1;
    let name = |row: &RowResult| {
        let workload = if is_only_workload { String::new() } else { format!(", {}", row.row.workload.name) };
        format!("{}, fence {}{workload}", row.row.lock.name, fence_name(row.row.fence))
    };
    let name_width = results.rows.iter().map(|row| name(row).len()).max().unwrap_or(0);
    let mut text = String::new();
    for row in &results.rows {
        let share = share_between(row.harmed.part, row.harmed.whole, row.harmed.interval());
        let (part, whole) = (grouped(row.harmed.part), grouped(row.harmed.whole));
        let caveat = if row.is_inconclusive() { " (inconclusive)" } else { "" };
        let _ = writeln!(text, "  {:name_width$}   {share:18} {part} of {whole}{caveat}", name(row));
    }
    text
}
