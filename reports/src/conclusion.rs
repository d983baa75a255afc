//! Derives the conclusions of a scenario from its results, for any medium.
//!
//! A fence is named only if the data was wrong without it, and a row without anomalies is never called safe.

pub(crate) mod availability;
pub(crate) mod decision;
pub(crate) mod standing;

use fencepost_checker::analysis::Line;
use fencepost_checker::history::FenceMode;
use fencepost_models::client::lock::DataPlacement;
use fencepost_models::workload::WorkloadInfo;
use fencepost_scenarios::command_line::{self, Program};
use fencepost_scenarios::expectation::{Count, Measure, Party};
use fencepost_scenarios::{LinearizabilityCounts, Results, RowResult, Scenario, Verdict, fence_name};

use crate::claim::{Claim, is_protected};
use crate::grouping::{by_lock, group, locks_by};
use crate::numbers::grouped;

/// Returns the number of lost, double and phantom debits in a row.
pub(crate) fn wrong_debits(row: &RowResult) -> u64 {
    [Count::LostDebits, Count::DoubleDebits, Count::PhantomDebits]
        .map(|count| row.tally(count).total)
        .iter()
        .sum()
}

/// Names what [`wrong_debits`] counts in these rows, which share a workload.
pub(crate) fn anomaly_name(rows: &[&RowResult]) -> &'static str {
    let typical = rows.first().map_or(Count::LostDebits, |row| Count::harm_of(row.row.workload));
    match typical {
        _ if rows.iter().any(|row| wrong_debits(row) > row.tally(typical).total) => "wrong debits",
        Count::DoubleDebits => "double debits",
        _ => "lost debits",
    }
}

/// Returns `true` if the rows of a lock are conclusive and show neither a double holder nor a data anomaly.
pub(crate) fn is_clean(rows: &[&RowResult]) -> bool {
    rows.iter().all(|row| {
        !row.is_inconclusive()
            && !row.is_unexpectedly_stuck()
            && row.exclusion() != Verdict::Fail
            && Claim::of(row) < Claim::ByLuck
    })
}

/// Lists locks so that the baseline `none` does not read as "none of them".
pub(crate) fn listed(locks: &[&str]) -> String {
    let names: Vec<&str> =
        locks.iter().map(|&name| if name == "none" { "the unlocked baseline" } else { name }).collect();
    names.join(", ")
}

/// Formats names as `etcd, consul or chubby`.
pub(crate) fn either(names: &[&str]) -> String {
    match names {
        [rest @ .., last] if !rest.is_empty() => format!("{} or {}", listed(rest), listed(&[last])),
        _ => listed(names),
    }
}

fn of_workload<'r>(rows: &[&'r RowResult], workload: &WorkloadInfo) -> Vec<&'r RowResult> {
    rows.iter().copied().filter(|row| row.row.workload == workload).collect()
}

/// States what went wrong with which locks in a workload, and which fences prevented it.
pub(crate) fn takeaways(results: &Results, workload: &WorkloadInfo) -> Vec<String> {
    let outcome = |rows: &[&RowResult]| {
        let rows = of_workload(rows, workload);
        let anomaly = anomaly_name(&rows);
        if rows.iter().any(|row| row.data() == Verdict::Fail) {
            Some(format!("{}{}, {}", anomaly[..1].to_uppercase(), &anomaly[1..], remedy(&rows)))
        } else if rows.iter().any(|row| row.tally(Count::DestroyedConfirmed).total > 0) {
            Some("Confirmed updates were overwritten, and restored only by chance".to_owned())
        } else if rows.iter().any(|row| row.tally(Count::DoubleHolders).total > 0) {
            let is_known = rows.iter().all(|row| row.data() == Verdict::Pass);
            Some(if is_known {
                format!("Double holders, but no {anomaly} in these runs")
            } else {
                "Double holders".to_owned()
            })
        } else {
            let is_split = rows.iter().any(|row| row.exclusion() == Verdict::Fail);
            is_split.then(|| "The service had two grants in force at once".to_owned())
        }
    };
    locks_by(results, outcome)
        .iter()
        .map(|(outcome, locks)| format!("{outcome}: {}.", listed(locks)))
        .collect()
}

/// Returns `true` if the ledger is on the lock's own server, and that server lost writes.
fn has_lost_commits(row: &RowResult) -> bool {
    row.row.lock.data != DataPlacement::Elsewhere && row.blamed_seeds(Party::Resource) > 0
}

/// Names the fences that protected the data in every one of these rows that has them.
fn remedy(rows: &[&RowResult]) -> String {
    let fenced =
        group(rows.iter().filter(|row| row.row.fence != FenceMode::Off).map(|row| (row.row.fence, *row)));
    let effective = fenced.iter().filter(|(_, rows)| rows.iter().all(|row| is_protected(row)));
    let effective: Vec<&str> = effective.map(|(fence, _)| fence_name(*fence)).collect();
    match (fenced.is_empty(), effective.is_empty()) {
        (true, _) => "and no fence was tried".to_owned(),
        (false, true) if rows.iter().all(|row| row.data() == Verdict::Fail) => {
            let cause = if rows.iter().all(|row| has_lost_commits(row)) {
                ", because the ledger is on the server that lost commits"
            } else {
                ""
            };
            format!("with every fence tried{cause}")
        }
        (false, true) => "and none of these fences rules them out".to_owned(),
        (false, false) => format!("prevented by {}", effective.join(" or ")),
    }
}

/// Sums up, in one sentence, a workload that has no table.
pub(crate) fn workload_in_brief(results: &Results, workload: &WorkloadInfo) -> String {
    let locks: Vec<_> = by_lock(results).iter().map(|(_, rows)| of_workload(rows, workload)).collect();
    let failing: Vec<_> =
        locks.iter().filter(|rows| rows.iter().any(|row| row.data() == Verdict::Fail)).cloned().collect();
    let (name, anomaly) = (workload.name, anomaly_name(&locks.concat()));
    match failing.len() {
        0 => format!("--workload {name}: no {anomaly} were found."),
        1 => format!(
            "--workload {name}: {anomaly} with {}, {}.",
            listed(&[failing[0][0].row.lock.name]),
            remedy(&failing[0])
        ),
        count => format!("--workload {name}: {anomaly} with {count} locks, {}.", remedy(&failing.concat())),
    }
}

/// States the problems that counts of holders and debits do not show.
pub(crate) fn warnings(results: &Results) -> Vec<String> {
    let contract = |rows: &[&RowResult]| {
        if rows.iter().any(|row| row.contract.tokens == Line::Broken) {
            Some("Fencing tokens repeated or decreased")
        } else {
            let is_broken = rows.iter().any(|row| !row.contract.broken().is_empty());
            (is_broken && is_clean(rows))
                .then_some("The contract was broken, though it caused no anomaly here")
        }
    };
    let mut lines: Vec<String> = locks_by(results, contract)
        .iter()
        .map(|(what, locks)| format!("{what}: {}.", locks.join(", ")))
        .collect();
    lines.extend(availability::warnings(results));
    lines
}

/// Sums the linearizability verdicts of some rows.
pub(crate) fn linearizability(rows: &[&RowResult]) -> String {
    let describe = |counts: fn(&RowResult) -> LinearizabilityCounts| {
        let illegal = grouped(rows.iter().map(|row| counts(row).illegal).sum());
        match rows.iter().map(|row| counts(row).unknown).sum() {
            0 => illegal,
            unknown => format!("{illegal} ({} unknown)", grouped(unknown)),
        }
    };
    let (lock, ledger) =
        (describe(|row| row.linearizability.lock), describe(|row| row.linearizability.ledger));
    let runs = grouped(rows.iter().map(|row| row.seeds).sum());
    format!("the lock in {lock} and the ledger in {ledger} of {runs} runs")
}

/// Why some locks show no anomaly.
pub(crate) struct CleanNote {
    pub(crate) text: String,
    /// A command with which these locks fail.
    pub(crate) command: Option<String>,
}

/// Explains every clean lock.
pub(crate) fn clean_notes(scenario: &Scenario, results: &Results, program: &Program) -> Vec<CleanNote> {
    let key = |rows: &[&RowResult]| {
        let fired = rows.iter().flat_map(|row| &row.faults).any(|fault| fault.runs > 0);
        let explanation = scenario.explanation_of(rows[0].row.lock);
        let stalled = explanation.is_none() && rows.iter().any(|row| row.liveness() == Verdict::Fail);
        let lost_lock = |row: &&RowResult| row.measure(Measure::LocksLost).is_some_and(|it| it.value > 0);
        let lost = explanation.is_none() && !stalled && rows.iter().any(lost_lock);
        is_clean(rows).then_some((explanation, fired, stalled, lost))
    };
    let attribution = if scenario.is_builtin() { "" } else { ", according to the file" };
    let mut notes = Vec::new();
    for ((explanation, fired, stalled, lost), locks) in locks_by(results, key) {
        let example = explanation.as_ref().and_then(|it| it.counterexample.as_ref());
        let command = example.map(|example| command_line::counterexample(program, scenario, &locks, example));
        let verdict = match &explanation {
            Some(it) if it.withstands && command.is_some() => {
                format!("withstands this fault: {}. Fails elsewhere:", it.reason)
            }
            Some(it) if it.withstands => format!("withstands this fault: {}.", it.reason),
            Some(it) => format!("weak spot not reached: {}. To reach it:", it.reason),
            None if stalled => "no double holder or wrong debit, but liveness failed.".to_owned(),
            None if lost => {
                "no double holder in these runs, but a live holder lost the lock. That is safe only \
                             if it stops before another client acquires it."
                    .to_owned()
            }
            None if fired => {
                "no anomaly in these runs. The scenario does not say whether the design withstands the \
                              fault or these parameters miss its weak spot."
                    .to_owned()
            }
            None => "no anomaly, but no fault was injected.".to_owned(),
        };
        let source = if explanation.is_some() { attribution } else { "" };
        notes.push(CleanNote { text: format!("{}{source}: {verdict}", locks.join(", ")), command });
    }
    notes
}

/// States which rows are inconclusive, and why.
pub(crate) fn inconclusive(scenario: &Scenario, results: &Results) -> Vec<String> {
    let reasons =
        group(results.rows.iter().filter_map(|row| Some((row.inconclusive_reason(scenario)?, row.row))));
    let mut lines = Vec::new();
    for (reason, rows) in reasons {
        let name = |(lock, affected): (&str, Vec<()>)| match results
            .rows
            .iter()
            .filter(|row| row.row.lock.name == lock)
            .count()
        {
            all if all == affected.len() => lock.to_owned(),
            all => format!("{lock} ({} of {all} rows)", affected.len()),
        };
        let locks: Vec<String> =
            group(rows.iter().map(|row| (row.lock.name, ()))).into_iter().map(name).collect();
        lines.push(format!("INCONCLUSIVE: {reason}: {}.", locks.join(", ")));
    }
    lines
}
