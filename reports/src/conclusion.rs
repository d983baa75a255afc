//! Words the verdicts on a scenario, for any medium.

pub(crate) mod availability;
pub(crate) mod decision;
pub(crate) mod standing;

use fencepost_checker::analysis::Line;
use fencepost_checker::history::FenceMode;
use fencepost_models::catalogue;
use fencepost_models::workload::WorkloadInfo;
use fencepost_scenarios::command_line::{self, Program};
use fencepost_scenarios::expectation::{Count, Measure};
use fencepost_scenarios::verdict::{Basis, LockVerdict, Standing, Verdicts, common_fences, unfinished_runs};
use fencepost_scenarios::{Explanation, LinearizabilityCounts, Results, RowResult, Scenario};

use crate::document::Block;
use crate::grouping::{group, locks_by};
use crate::numbers::{grouped, with_units};

/// Returns the number of lost, double and phantom debits in a row.
pub(crate) fn wrong_debits(row: &RowResult) -> u64 {
    [Count::LostDebits, Count::DoubleDebits, Count::PhantomDebits]
        .map(|count| row.tally(count).total)
        .iter()
        .sum()
}

/// Names what [`wrong_debits`] counts in these rows, which share a workload.
pub(crate) fn anomaly_name(rows: &[&RowResult]) -> &'static str {
    match only_anomaly(rows) {
        None => "wrong debits",
        Some(Count::DoubleDebits) => "double debits",
        Some(_) => "lost debits",
    }
}

/// Returns the data anomaly that is typical of the rows' workload, or `None` if they also show another.
pub(crate) fn only_anomaly(rows: &[&RowResult]) -> Option<Count> {
    let typical = rows.first().map_or(Count::LostDebits, |row| Count::harm_of(row.row.workload));
    rows.iter().all(|row| wrong_debits(row) <= row.tally(typical).total).then_some(typical)
}

/// Lists locks so that the baseline `none` does not read as "none of them".
pub(crate) fn listed(locks: &[&str]) -> String {
    let is_baseline = |name| catalogue::lock(name).is_some_and(|lock| lock.is_unlocked());
    Vec::from_iter(locks.iter().map(|&name| if is_baseline(name) { "the unlocked baseline" } else { name }))
        .join(", ")
}

/// Formats names as `etcd, consul or chubby`.
pub(crate) fn either(names: &[&str]) -> String {
    match names {
        [rest @ .., last] if !rest.is_empty() => format!("{} or {}", listed(rest), listed(&[last])),
        _ => listed(names),
    }
}

/// States what went wrong with which locks of one workload, and which fences prevented it.
pub(crate) fn takeaways(locks: &[LockVerdict<'_>]) -> Vec<String> {
    let outcome = |lock: &LockVerdict<'_>| {
        let anomaly = anomaly_name(&lock.rows);
        let occurred = |count| lock.rows.iter().any(|row| row.tally(count).total > 0);
        let is_known = lock.rows.iter().all(|row| lock.basis(row.row.fence) != Basis::Untested);
        let lapse = if lock.has_wrong_data() {
            return Some(format!("{}{}, {}", anomaly[..1].to_uppercase(), &anomaly[1..], remedy(&[lock])));
        } else if occurred(Count::DestroyedConfirmed) {
            return Some("Confirmed updates were overwritten, and restored only by chance".to_owned());
        } else if occurred(Count::DoubleHolders) {
            "Double holders"
        } else if occurred(Count::DoubleGrants) {
            return Some("The service had two grants in force at once".to_owned());
        } else if occurred(Count::StaleRejected) {
            "Stale requests were rejected"
        } else {
            return None;
        };
        Some(if is_known { format!("{lapse}, but no {anomaly} in these runs") } else { lapse.to_owned() })
    };
    let groups = group(locks.iter().filter_map(|it| Some((outcome(it)?, it.lock.name))));
    groups.iter().map(|(outcome, locks)| format!("{outcome}: {}.", listed(locks))).collect()
}

/// Names the fences that protected the data with all of these failing locks.
fn remedy(locks: &[&LockVerdict<'_>]) -> String {
    let fences = common_fences(locks);
    if !fences.is_empty() {
        format!("prevented by {}", standing::alternatives(&fences))
    } else if locks.iter().flat_map(|it| &it.rows).all(|row| row.row.fence == FenceMode::Off) {
        "and no fence was tried".to_owned()
    } else if locks.iter().any(|it| it.failed_fences().len() < it.rows.len()) {
        "and none of these fences rules them out".to_owned()
    } else if locks.iter().all(|it| it.has_lost_commits()) {
        "with every fence tried, because the ledger is on the server that lost commits".to_owned()
    } else {
        "with every fence tried".to_owned()
    }
}

/// Sums up, in one sentence, a workload that has no table.
pub(crate) fn workload_in_brief(workload: &WorkloadInfo, locks: &[LockVerdict<'_>]) -> String {
    let failing = Vec::from_iter(locks.iter().filter(|it| it.has_wrong_data()));
    let rows = Vec::from_iter(locks.iter().flat_map(|it| it.rows.clone()));
    let (name, anomaly) = (workload.name, anomaly_name(&rows));
    let who = match failing[..] {
        [] => return format!("--workload {name}: no {anomaly} were found."),
        [only] => listed(&[only.lock.name]),
        _ => format!("{} locks", failing.len()),
    };
    format!("--workload {name}: {anomaly} with {who}, {}.", remedy(&failing))
}

/// States the problems that counts of holders and debits do not show.
pub(crate) fn warnings(results: &Results, verdicts: &Verdicts<'_>) -> Vec<String> {
    let contract = |rows: &[&RowResult]| {
        if rows.iter().any(|row| row.contract.tokens == Line::Broken) {
            Some("Fencing tokens repeated or decreased")
        } else {
            let is_broken = rows.iter().any(|row| !row.contract.broken().is_empty());
            (is_broken && clean(verdicts, rows).is_some())
                .then_some("The lock service broke a guarantee, which did no harm in these runs")
        }
    };
    let mut lines: Vec<String> = locks_by(results, contract)
        .iter()
        .map(|(what, locks)| format!("{what}: {}.", locks.join(", ")))
        .collect();
    lines.extend(availability::warnings(results));
    lines
}

/// Returns the standing of the lock with these rows, if it is clean. It is then the same in every workload.
fn clean(verdicts: &Verdicts<'_>, rows: &[&RowResult]) -> Option<Standing> {
    verdicts.locks().iter().find(|it| it.lock == rows[0].row.lock && it.is_clean).map(|it| it.standing)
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

impl CleanNote {
    pub(crate) fn blocks(self) -> impl Iterator<Item = Block> {
        [Block::line(with_units(&self.text))].into_iter().chain(self.command.map(Block::Command))
    }
}

/// Explains every clean lock.
pub(crate) fn clean_notes(
    scenario: &Scenario,
    results: &Results,
    verdicts: &Verdicts<'_>,
    program: &Program,
) -> Vec<CleanNote> {
    let key = |rows: &[&RowResult]| {
        let (standing, explanation) = (clean(verdicts, rows)?, scenario.explanation_of(rows[0].row.lock));
        let lost_lock = |row: &&RowResult| row.measure(Measure::LocksLost).is_some_and(|it| it.value > 0);
        // The note attributes the claim of a file that is not built in.
        let is_credible =
            standing == Standing::Withstands || standing == Standing::Unexplained && !scenario.is_builtin();
        let explanation = explanation.filter(|it| !it.withstands || is_credible);
        let text = match (&explanation, standing) {
            (Some(it), Standing::Unexplained) if !it.withstands => {
                "no anomaly with these settings, which either prevent the failure or miss it. To see the failure:".to_owned()
            }
            (Some(it), _) if !it.withstands => format!("no failure here: {}. To see one:", it.reason),
            (Some(it), _) => {
                let elsewhere = if it.counterexample.is_some() { " Fails elsewhere:" } else { "" };
                format!("withstands this fault: {}.{elsewhere}", it.reason)
            }
            (_, Standing::Stalled) if rows.iter().any(|row| row.liveness_failures > 0) => {
                "no double holder or wrong debit, but work stalled with no fault active.".to_owned()
            }
            (_, Standing::Stalled) if rows.iter().any(|row| unfinished_runs(row) > 0) => {
                "no double holder or wrong debit, but some jobs were left unfinished.".to_owned()
            }
            (_, Standing::Stalled) => "no double holder or wrong debit, but the outage was long.".to_owned(),
            (_, Standing::Exposed) => "no double holder or wrong debit, but that is not guaranteed.".to_owned(),
            _ if rows.iter().any(lost_lock) => {
                "no double holder in these runs, but a live holder lost the lock. That is safe only if it stops \
                 before another client acquires it."
                    .to_owned()
            }
            (_, Standing::NoFault) => "no anomaly, but no fault was injected.".to_owned(),
            _ => "no anomaly in these runs. The scenario does not say whether the design withstands the fault or \
                  these parameters miss a failure."
                .to_owned(),
        };
        Some((explanation, text))
    };
    let note = |((explanation, text), locks): ((Option<Explanation>, String), Vec<&str>)| {
        let source =
            if explanation.is_some() && !scenario.is_builtin() { ", according to the file" } else { "" };
        let example = explanation.and_then(|it| it.counterexample);
        let command =
            example.map(|example| command_line::counterexample(program, scenario, &locks, &example));
        CleanNote { text: format!("{}{source}: {text}", locks.join(", ")), command }
    };
    locks_by(results, key).into_iter().map(note).collect()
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
