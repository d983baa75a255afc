//! Reports whether a scenario's results meet its *expectations*, which are in its file, and the *requirements* of
//! `--require`.
//!
//! The problems come first ([`alarms`]), and then a sentence on the overall outcome.

use fencepost_input::shell::Program;
use fencepost_models::catalogue::behaviour::has_lease;
use fencepost_reports::document::Block;
use fencepost_reports::signal::{Label, Signal};
use fencepost_reports::verdict::Verdict;

use crate::output::command_line;
use crate::screen::conclusion::inconclusive;
use crate::screen::grouping::locks_by;
use crate::screen::injected::left_out;
use crate::screen::recurrence::searched;
use crate::verdict::judge::{ExpectationSource, Failure};
use crate::verdict::requirement::Requirement;
use crate::verdict::{is_stalled, stuck_runs};
use crate::{Results, RowResult, Scenario};

/// The outcome of a scenario's expectations and requirements.
#[derive(Clone, Copy, Debug)]
pub struct Judgement<'a> {
    /// Whether all of the file's expectations were judged.
    pub judged: bool,
    /// The requirements from `--require`.
    pub required: &'a [Requirement],
    /// The checks that failed or were inconclusive.
    pub failures: &'a [Failure],
}

/// The message that replaces the judgement after an interruption.
pub(super) const INTERRUPTED: &str = "INTERRUPTED: nothing was judged, since not all seeds were run.";

/// Returns each failed check with its replay command, then the overall outcome.
pub(crate) fn judged(
    scenario: &Scenario,
    results: &Results,
    judgement: Judgement<'_>,
    program: &Program,
) -> Vec<Block> {
    [
        alarms(scenario, results, judgement, program),
        Block::lines(outcome_sentences(scenario, results, judgement)),
    ]
    .concat()
}

/// Returns everything that even `--quiet` must show: findings without blame, failed checks, liveness failures, and the
/// reasons to doubt a result.
pub(crate) fn alarms(
    scenario: &Scenario,
    results: &Results,
    judgement: Judgement<'_>,
    program: &Program,
) -> Vec<Block> {
    let unexplained = results.rows.iter().filter_map(|row| {
        let text =
            "UNEXPLAINED: no blame rule matches a finding. This is an internal error: please report it";
        let replay = command_line::replay(program, scenario, row.row, row.first_unexplained?);
        Some(Block::problem(Label::new(text, Signal::Fail), Some(replay)))
    });
    let failures = judgement.failures.iter().map(|failure| failed_check(scenario, failure, None, program));
    let mut blocks = Vec::from_iter(unexplained.chain(failures));

    let symptom = |rows: &[&RowResult]| {
        let stuck = rows.iter().filter(|row| row.is_unexpectedly_stuck()).map(|row| stuck_runs(row)).max()?;
        Some(if stuck > 0 { "the lock stayed stuck" } else { "work stalled" })
    };
    for (symptom, locks) in locks_by(results, symptom) {
        let text = format!("LIVENESS FAILURE: {symptom} with no fault active: {}.", locks.join(", "));
        blocks.push(Block::line(Label::new(text, Signal::Fail)));
    }
    // A row whose lease has outgrown its fault is inconclusive, which has a line of its own.
    let small_fault_note =
        |row: &RowResult| row.small_fault_note().filter(|_| !row.has_outgrown_fault()).map(str::to_owned);
    let notes = locks_by(results, |rows| rows.iter().find_map(|row| small_fault_note(row)));
    let notes = notes.iter().map(|(note, locks)| format!("NOTE: {note}: {}.", locks.join(", ")));
    let doubts = inconclusive(scenario, results).into_iter().chain(left_out(scenario, results)).chain(notes);
    blocks.extend(doubts.map(|text| Block::line(Label::new(text, Signal::Unknown))));
    blocks
}

/// Returns a check that failed or is undecided, with its replay command. In a sweep, `values` are those of the point.
pub(crate) fn failed_check(
    scenario: &Scenario,
    failure: &Failure,
    values: Option<&str>,
    program: &Program,
) -> Block {
    let Failure { key, expected, found, .. } = failure;
    let outcome = match (failure.by, failure.is_broken) {
        (ExpectationSource::File, true) => "NOT AS EXPECTED",
        (ExpectationSource::Requirement, true) => "NOT AS REQUIRED",
        (ExpectationSource::File, false)
            if scenario.is_modified() || !scenario.rows().contains(&failure.row) =>
        {
            "INCONCLUSIVE (the file's limit is for its own settings)"
        }
        // The check is undecided: either a limit on a rate, or one on an outage that is only a lower bound.
        _ if expected.ends_with('%') => "INCONCLUSIVE (too few seeds)",
        _ => "INCONCLUSIVE (a run ended during an outage)",
    };
    let (point, seed) = match values {
        Some(values) => (format!(" with {values}"), String::new()),
        None => (String::new(), failure.seed_clause()),
    };
    let text = format!("{outcome}{point}: {}: {key} {expected}, found {found}{seed}", failure.row_name());
    let replay = failure.example.map(|example| command_line::replay(program, scenario, failure.row, example));
    Block::problem(Label::new(text, Signal::Fail), replay)
}

/// Yields the reasons why requirements that hold may not mean that the design is safe.
fn unchecked_risks(scenario: &Scenario, results: &Results) -> impl Iterator<Item = &'static str> {
    let fails =
        |verdict: fn(&RowResult) -> Verdict| results.rows.iter().any(|row| verdict(row) == Verdict::Fail);
    // A lease that held in a simulation has only met too short a pause. A note on a small fault already says so.
    let has_intact_lease = scenario.measurement().is_none()
        && !fails(RowResult::exclusion)
        && results
            .rows
            .iter()
            .any(|result| has_lease(result.row.lock) && result.small_fault_note().is_none());
    let all = [
        (
            fails(RowResult::data),
            "The data was still wrong. To reject that, require lost_debits=0,double_debits=0.",
        ),
        (has_intact_lease, "No two holders met, but a long pause breaks any lease: `review` tests that."),
        (
            results.rows.iter().any(is_stalled),
            "Some runs stalled or left jobs unfinished. To reject them, limit outage_max_ms, jobs_unfinished and \
             jobs_given_up.",
        ),
    ];
    all.into_iter().filter_map(|(applies, text)| applies.then_some(text))
}

/// Returns the sentences that state the overall outcome.
fn outcome_sentences(scenario: &Scenario, results: &Results, judgement: Judgement<'_>) -> Vec<String> {
    let Judgement { judged, required, failures } = judgement;
    let fails = |by| failures.iter().any(|failure| failure.by == by);
    let is_explained = results.rows.iter().all(|row| row.first_unexplained.is_none());
    let is_stuck = results.rows.iter().any(RowResult::is_unexpectedly_stuck);
    let is_conclusive =
        !results.interrupted && !is_stuck && !results.rows.iter().any(RowResult::is_inconclusive);
    let mut lines = Vec::from_iter(searched(scenario, results, failures).filter(|_| judged));
    if !required.is_empty() && !fails(ExpectationSource::Requirement) && is_conclusive {
        let all: Vec<String> = required.iter().map(ToString::to_string).collect();
        lines.push(format!("All that was required holds: {}.", all.join(", ")));
        lines.extend(unchecked_risks(scenario, results).map(str::to_owned));
    }
    let has_anomaly =
        results.rows.iter().any(|row| [row.exclusion(), row.data(), row.liveness()].contains(&Verdict::Fail));
    let has_alarm = fails(ExpectationSource::Requirement) || !is_explained || !is_conclusive;
    let is_measured = scenario.measurement().is_some();
    let has_expectations = !scenario.expectations.is_empty();
    // `None` where the alarms or the lines above already state the outcome.
    let closing = match judged {
        false if results.interrupted => Some(INTERRUPTED),
        _ if is_measured && required.is_empty() => {
            Some("Nothing was required. To fail on anomalies, add --require lost_debits=0.")
        }
        _ if is_measured => None,
        _ if !has_expectations && is_stuck => None,
        _ if !has_expectations => Some("The scenario has no expectations, so there was nothing to judge."),
        _ if fails(ExpectationSource::File) => None,
        false => Some("Expectations not judged: they are written for the file's own parameters and seeds."),
        true if has_alarm => Some("Otherwise, no expectation in the scenario file is violated."),
        true if has_anomaly => Some("The failures above are expected: the results match the scenario file."),
        true => Some("The results match the expectations in the scenario file."),
    };
    lines.extend(closing.map(str::to_owned));
    lines
}
