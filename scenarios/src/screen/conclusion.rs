//! Words the verdicts on a scenario's locks, for the terminal and the HTML page.
//!
//! `fencepost_scenarios::verdict` decides what the runs mean, and this module only states it: what went wrong and which
//! fence prevents it, why a *clean* lock (one without any anomaly) is clean, and which rows are inconclusive.

pub(crate) mod availability;
pub(crate) mod decision;
pub(crate) mod standing;

use fencepost_checker::analysis::Line;
use fencepost_checker::history::FenceMode;
use fencepost_input::shell::Program;
use fencepost_models::catalogue;
use fencepost_models::workload::WorkloadInfo;
use fencepost_reports::document::Block;
use fencepost_reports::numbers::{grouped, with_units};
use fencepost_reports::wording::enumeration;

use crate::definition::expectation::{Count, Measure};
use crate::output::command_line;
use crate::screen::grouping::{group, locks_by};
use crate::verdict::{Basis, LockVerdict, Standing, Verdicts, common_fences, unfinished_runs};
use crate::{Explanation, LinearizabilityCounts, Results, RowResult, Scenario};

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
pub fn listed(locks: &[&str]) -> String {
    let is_baseline = |name| catalogue::lock(name).is_some_and(|lock| lock.is_unlocked());
    Vec::from_iter(locks.iter().map(|&name| if is_baseline(name) { "the unlocked baseline" } else { name }))
        .join(", ")
}

/// Lists locks as `a, b and c`.
pub(crate) fn names(locks: &[&str]) -> String {
    enumeration(&Vec::from_iter(locks.iter().map(|name| listed(&[name]))))
}

/// Formats names as `etcd, consul or chubby`.
pub fn either(names: &[&str]) -> String {
    match names {
        [rest @ .., last] if !rest.is_empty() => format!("{} or {}", listed(rest), listed(&[last])),
        _ => listed(names),
    }
}

/// States what went wrong with which locks of one workload, and which fences prevented it.
pub(crate) fn takeaways(locks: &[LockVerdict<'_>]) -> Vec<String> {
    let groups = group(locks.iter().filter_map(|verdict| Some((worst_lapse(verdict)?, verdict.lock.name))));
    groups.iter().map(|(lapse, locks)| format!("{lapse}: {}.", listed(locks))).collect()
}

/// States the gravest thing that went wrong with a lock, or returns `None` if nothing did.
fn worst_lapse(lock: &LockVerdict<'_>) -> Option<String> {
    let anomaly = anomaly_name(&lock.rows);
    let occurred = |count| lock.rows.iter().any(|row| row.tally(count).total > 0);
    // The data is said to be intact only if every row has put it to the test.
    let is_tested = lock.rows.iter().all(|result| lock.basis(result.row.fence) != Basis::Untested);
    let harmless = |lapse: &str| match is_tested {
        true => format!("{lapse}, but no {anomaly} in these runs"),
        false => lapse.to_owned(),
    };
    if lock.has_wrong_data() {
        Some(format!("{}{}, {}", anomaly[..1].to_uppercase(), &anomaly[1..], remedy(&[lock])))
    } else if occurred(Count::DestroyedConfirmed) {
        Some("Confirmed updates were overwritten, and restored only by chance".to_owned())
    } else if occurred(Count::DoubleHolders) {
        Some(harmless("Double holders"))
    } else if occurred(Count::DoubleGrants) {
        Some("The service had two grants in force at once".to_owned())
    } else if occurred(Count::StaleRejected) {
        Some(harmless("Stale requests were rejected"))
    } else {
        None
    }
}

/// Names the fences that protected the data with all of these failing locks.
fn remedy(locks: &[&LockVerdict<'_>]) -> String {
    let fences = common_fences(locks);
    if !fences.is_empty() {
        format!("prevented by {}", standing::alternatives(&fences))
    } else if locks.iter().flat_map(|lock| &lock.rows).all(|row| row.row.fence == FenceMode::Off) {
        "and no fence was tried".to_owned()
    } else if locks.iter().any(|lock| lock.failed_fences().len() < lock.rows.len()) {
        "and none of these fences rules them out".to_owned()
    } else if locks.iter().all(|lock| lock.has_lost_commits()) {
        "with every fence tried, because the ledger is on the server that lost commits".to_owned()
    } else {
        "with every fence tried".to_owned()
    }
}

/// Sums up, in one sentence, a workload that has no table.
pub(crate) fn workload_in_brief(workload: &WorkloadInfo, locks: &[LockVerdict<'_>]) -> String {
    let failing = Vec::from_iter(locks.iter().filter(|lock| lock.has_wrong_data()));
    let rows = Vec::from_iter(locks.iter().flat_map(|lock| lock.rows.clone()));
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
            (is_broken && clean_standing(verdicts, rows).is_some())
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
fn clean_standing(verdicts: &Verdicts<'_>, rows: &[&RowResult]) -> Option<Standing> {
    verdicts
        .locks()
        .iter()
        .find(|verdict| verdict.lock == rows[0].row.lock && verdict.is_clean)
        .map(|verdict| verdict.standing)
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
    // Locks with the same explanation share a note.
    let key = |rows: &[&RowResult]| {
        let standing = clean_standing(verdicts, rows)?;
        // A file that is not built in may claim that a lock withstands its fault, since the note attributes that claim.
        let is_credible =
            standing == Standing::Withstands || standing == Standing::Unexplained && !scenario.is_builtin();
        let explanation = scenario.explanation_of(rows[0].row.lock);
        let explanation = explanation.filter(|explanation| !explanation.withstands || is_credible);
        let text = match &explanation {
            Some(explanation) => explained_note(explanation, standing),
            None => unexplained_note(rows, standing).to_owned(),
        };
        Some((explanation, text))
    };
    let note = |((explanation, text), locks): ((Option<Explanation>, String), Vec<&str>)| {
        let source =
            if explanation.is_some() && !scenario.is_builtin() { ", according to the file" } else { "" };
        let example = explanation.and_then(|explanation| explanation.counterexample);
        let command =
            example.map(|example| command_line::counterexample(program, scenario, &locks, &example));
        CleanNote { text: format!("{}{source}: {text}", locks.join(", ")), command }
    };
    locks_by(results, key).into_iter().map(note).collect()
}

/// Words a scenario's explanation of a clean lock. A text that ends in a colon leads to the command that breaks the
/// lock.
fn explained_note(explanation: &Explanation, standing: Standing) -> String {
    if explanation.withstands {
        let elsewhere = if explanation.counterexample.is_some() { " Fails elsewhere:" } else { "" };
        format!("withstands this fault: {}.{elsewhere}", explanation.reason)
    } else if standing == Standing::Unexplained {
        "no anomaly with these settings, which either prevent the failure or miss it. To see the failure:"
            .to_owned()
    } else {
        format!("no failure here: {}. To see one:", explanation.reason)
    }
}

/// Says why the result of a clean lock that the scenario does not explain is no guarantee.
fn unexplained_note(rows: &[&RowResult], standing: Standing) -> &'static str {
    let lost_lock = |row: &&RowResult| row.measure(Measure::LocksLost).is_some_and(|lost| lost.value > 0);
    match standing {
        Standing::Stalled if rows.iter().any(|row| row.liveness_failures > 0) => {
            "no double holder or wrong debit, but work stalled with no fault active."
        }
        Standing::Stalled if rows.iter().any(|row| unfinished_runs(row) > 0) => {
            "no double holder or wrong debit, but some jobs were left unfinished."
        }
        Standing::Stalled => "no double holder or wrong debit, but the outage was long.",
        Standing::Exposed => "no double holder or wrong debit, but that is not guaranteed.",
        _ if rows.iter().any(lost_lock) => {
            "no double holder in these runs, but a live holder lost the lock. That is safe only if it stops \
             before another client acquires it."
        }
        Standing::NoFault => "no anomaly, but no fault was injected.",
        _ => {
            "no anomaly in these runs. The scenario does not say whether the design withstands the fault or \
             these parameters miss a failure."
        }
    }
}

/// States which rows are inconclusive, and why.
pub(crate) fn inconclusive(scenario: &Scenario, results: &Results) -> Vec<String> {
    let reasons =
        group(results.rows.iter().filter_map(|row| Some((row.inconclusive_reason(scenario)?, row.row))));
    let mut lines = Vec::new();
    for (reason, rows) in reasons {
        let mut locks = Vec::new();
        for (lock, affected) in group(rows.iter().map(|row| (row.lock.name, row))) {
            let all = results.rows.iter().filter(|result| result.row.lock.name == lock).count();
            locks.push(match affected.len() == all {
                true => lock.to_owned(),
                false => format!("{lock} ({} of {all} rows)", affected.len()),
            });
        }
        lines.push(format!("INCONCLUSIVE: {reason}: {}.", locks.join(", ")));
    }
    lines
}
