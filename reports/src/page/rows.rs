//! The results table of the HTML report.

use fencepost_scenarios::command_line::{self, Program};
use fencepost_scenarios::expectation::Count;
use fencepost_scenarios::parameters::Origin;
use fencepost_scenarios::{Example, Parameters, Results, RowResult, Scenario, fence_name};

use crate::claim::Claim;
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
    pub(super) verdict: &'static str,
    pub(super) class: &'static str,
    pub(super) blame: String,
    /// The command that replays an example run; empty if there is none.
    pub(super) reproduce: String,
}

impl Line {
    pub(super) fn of(scenario: &Scenario, row: &RowResult, program: &Program) -> Line {
        let count = Count::harm_of(row.row.workload);
        let (worst, _) = worst(row, count);
        let (verdict, class) = match Claim::of(row) {
            Claim::Failed => ("✗ failed here", "fail"),
            Claim::Held => ("✓ held here", "pass"),
            Claim::ByLuck => ("? held by chance", "unknown"),
            Claim::NotGuaranteed | Claim::ReadsUnseen => ("? held here, not guaranteed", "unknown"),
            Claim::Unknown if row.is_inconclusive() => ("? inconclusive", "unknown"),
            Claim::Unknown => ("? unknown", "unknown"),
        };
        let blamed = row.blamed();
        let blame = blamed.iter().map(|party| party.name()).collect::<Vec<_>>().join(", ");
        let example = row.first_example_seed().map(|seed| Example { seed, finding: None });
        Line {
            lock: row.row.lock.name,
            fence: fence_name(row.row.fence),
            workload: row.row.workload.name,
            seeds: grouped(row.seeds),
            holders: rate(row.tally(Count::DoubleHolders).seeds, row.seeds),
            harm: format!("{} {}", rate(row.tally(worst).seeds, row.seeds), harm_title(count)),
            verdict,
            class,
            blame: if blame.is_empty() { "–".to_owned() } else { blame },
            reproduce: example
                .map(|it| command_line::replay(program, scenario, row.row, it))
                .unwrap_or_default(),
        }
    }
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
