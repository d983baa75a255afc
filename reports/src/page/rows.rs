//! The results table of the HTML report.

use fencepost_scenarios::command_line::{self, Program};
use fencepost_scenarios::expectation::Count;
use fencepost_scenarios::parameters::Origin;
use fencepost_scenarios::verdict::LockVerdict;
use fencepost_scenarios::{Example, Parameters, Results, RowResult, Scenario, fence_name};

use super::parts::Badge;
use crate::claim::label;
use crate::conclusion::availability;
use crate::grouping::locks_by;
use crate::numbers::{grouped, rate};
use crate::terminal::rows::{harm_title, worst};

/// The formatted cells of one row.
pub(super) struct Line {
    pub(super) lock: &'static str,
    pub(super) fence: &'static str,
    pub(super) workload: &'static str,
    pub(super) seeds: String,
    pub(super) holders: String,
    pub(super) harm: String,
    pub(super) verdict: Badge,
    pub(super) outage: String,
    pub(super) blame: String,
}

pub(super) fn lines(lock: &LockVerdict<'_>) -> Vec<Line> {
    let line = |row: &&RowResult| {
        let count = Count::harm_of(row.row.workload);
        let (worst, _) = worst(row, count);
        let blame = crate::grouping::blame_names(&[row]).join(", ");
        let claim = label(lock.basis(row.row.fence));
        Line {
            lock: row.row.lock.name,
            fence: fence_name(row.row.fence),
            workload: row.row.workload.name,
            seeds: grouped(row.seeds),
            holders: rate(row.tally(Count::DoubleHolders).seeds, row.seeds),
            harm: format!("{} {}", rate(row.tally(worst).seeds, row.seeds), harm_title(count)),
            verdict: Badge::new(claim.signal.unwrap_or_default(), claim.text.to_lowercase()),
            outage: availability::outage(&[row]).unwrap_or("n/a".to_owned()),
            blame: if blame.is_empty() { "–".to_owned() } else { blame },
        }
    };
    lock.rows.iter().map(line).collect()
}

/// Returns the command that replays the first violation in each row that has one.
pub(super) fn replays(scenario: &Scenario, results: &Results, program: &Program) -> Vec<String> {
    let examples = results.rows.iter().filter_map(|it| Some((it.row, Example::of(it.first_example_seed()?))));
    let mut commands: Vec<_> =
        examples.map(|(row, example)| command_line::replay(program, scenario, row, example)).collect();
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

fn listed(parameters: &Parameters) -> String {
    let shown = ["clients", "jobs", "lease", "renewals", "work", "latency"];
    // The default number of renewals depends on the lock.
    let known = shown
        .iter()
        .filter_map(|name| parameters.get(name))
        .filter(|it| it.name != "renewals" || it.origin != Origin::Default);
    let own = parameters.iter().filter(|it| it.known().is_none());
    known
        .chain(own)
        .map(|it| format!("{} {}", it.name.replace('_', " "), it.written))
        .collect::<Vec<_>>()
        .join(" · ")
}
