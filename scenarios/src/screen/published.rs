//! Compares the published result of an experiment with the simulated one.

use fencepost_reports::document::{Block, Row};
use fencepost_reports::numbers::{grouped, share_between};
use fencepost_reports::render::terminal::render;

use crate::definition::expectation::Count;
use crate::definition::fence_names::fence_name;
use crate::definition::parameters::Origin;
use crate::screen::grouping::workloads;
use crate::screen::rows;
use crate::{Results, RowResult, Scenario};

/// Renders the published figure, the scenario's parameters and the simulated figure for each row. `others` pairs
/// the overrides of each variant with its results.
pub fn published(
    scenario: &Scenario,
    results: &Results,
    others: &[(String, Results)],
    width: usize,
) -> String {
    let Some(published) = &scenario.published else { return String::new() };
    let given = scenario.parameters.iter().filter(|parameter| parameter.origin != Origin::Default);
    // Keep each name on the same line as its value.
    let given: Vec<String> = given
        .map(|parameter| format!("{} {}", parameter.name, parameter.written).replace(' ', "\u{a0}"))
        .collect();
    let harms = workloads(results).into_iter().map(|workload| rows::harm_title(Count::harm_of(workload)));
    let harms: Vec<&str> = harms.collect();
    let ours = format!(
        "Simulated: {} as a share of finished jobs (95 % confidence interval), with {}:",
        harms.join(" or "),
        given.join(" · ")
    );
    let mut blocks = vec![Block::Gap, Block::line(format!("Published: {published}")), Block::Gap];
    blocks.push(Block::outline(ours, [shares(results)]));
    let variant = |(settings, results): &(String, Results)| {
        Block::outline(format!("Variant with {settings}:"), [shares(results)])
    };
    blocks.extend(others.iter().map(variant));
    render(&blocks, width, false)
}

/// Returns the table with each row's share of harmed jobs.
fn shares(results: &Results) -> Block {
    let is_only_workload = workloads(results).len() == 1;
    let name = |row: &RowResult| {
        let workload = if is_only_workload { String::new() } else { format!(", {}", row.row.workload.name) };
        format!("{}, fence {}{workload}", row.row.lock.name, fence_name(row.row.fence))
    };
    let cells = |row: &RowResult| {
        let share = share_between(row.anomalies.part, row.anomalies.whole, row.anomalies.interval());
        let (part, whole) = (grouped(row.anomalies.part), grouped(row.anomalies.whole));
        let caveat = if row.is_inconclusive() { " (inconclusive)" } else { "" };
        Row::from_iter([name(row), share, format!("{part} of {whole}{caveat}")])
    };
    Block::table("Simulated shares", &["design", "share", "jobs"], results.rows.iter().map(cells))
}
