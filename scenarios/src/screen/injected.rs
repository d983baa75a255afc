//! Words, for a scenario's report, which faults were injected into each lock and how often they fired.
//!
//! It adds the caveats that limit what the results show, such as overridden parameters or a single client.

use fencepost_reports::numbers::grouped;

use crate::definition::fault::is_again;
use crate::definition::fault::strike::can_fire;
use crate::definition::fault::telling::{in_full, in_words};
use crate::definition::parameters::Origin;
use crate::screen::grouping::locks_by;
use crate::{Results, RowResult, Scenario};

/// Longer lists of faults or locks are abbreviated.
const LISTED_MAX: usize = 4;

/// Returns one sentence for each group of locks that got the same faults, followed by any caveats.
pub(crate) fn injected(scenario: &Scenario, results: &Results) -> Vec<String> {
    let groups = locks_by(results, |rows| Some(describe(scenario, rows)));
    // The only group, or a first one with too many locks to list, is stated without names. The others are exceptions.
    let first_is_default =
        groups.len() == 1 || groups.first().is_some_and(|(_, locks)| locks.len() > LISTED_MAX);
    let line = |(index, (faults, locks)): (usize, &(String, Vec<&str>))| match (first_is_default, index) {
        (true, 0) => format!("Injected: {faults}."),
        (true, _) => format!("Injected into {} instead: {faults}.", locks.join(", ")),
        (false, _) => format!("Injected into {}: {faults}.", locks.join(", ")),
    };
    let mut lines: Vec<String> = groups.iter().enumerate().map(line).collect();
    let overridden = scenario.parameters.iter().filter(|parameter| parameter.origin == Origin::Override);
    let overridden: Vec<String> =
        overridden.map(|parameter| format!("{}={}", parameter.name, parameter.written)).collect();
    if !overridden.is_empty() {
        let scaled = if scenario.measurement().is_some_and(|measurement| measurement.time_scale != 1.0) {
            ", then scaled"
        } else {
            ""
        };
        let same = if scenario.is_modified() { "" } else { ", which changes nothing" };
        lines.push(format!("Overridden{scaled}: {}{same}.", overridden.join(", ")));
    }
    lines.extend(
        scenario.client_notes(&results.rows.iter().map(|result| result.row.lock).collect::<Vec<_>>()),
    );
    lines.extend(scenario.unused_in(results.rows.iter().map(|result| result.row)));
    if results.rows.iter().all(|row| scenario.parameters_of(row.row.lock).clients().high == 1) {
        lines.push("There is only one client, so the lock is never contended.".to_owned());
    }
    lines.extend(firing_rate(results));
    lines
}

/// States in how many runs the rarest fault of each row fired. Returns `None` if every fault fired in every run.
fn firing_rate(results: &Results) -> Option<String> {
    let (mut fired, mut runs, mut has_several) = (0, 0, false);
    for row in &results.rows {
        let applicable = || row.faults.iter().filter(|fault| fault.applies);
        let Some(rarest) = applicable().map(|fault| fault.runs).min() else { continue };
        fired += rarest;
        runs += row.seeds;
        has_several |= applicable().count() > 1;
    }
    let fault = if has_several { "The rarest fault" } else { "A fault" };
    (fired < runs).then(|| format!("{fault} fired in {} of {} runs.", grouped(fired), grouped(runs)))
}

/// Describes the faults of one lock.
///
/// The scenario file's own sentence is used only if all of them apply. It replaces the list of faults only in a
/// built-in scenario: an edited copy keeps the sentence of its original, which may no longer be true.
fn describe(scenario: &Scenario, rows: &[&RowResult]) -> String {
    let lock = rows[0].row.lock;
    let faults = scenario.faults_of(lock);
    let applies =
        |index: &usize| rows.iter().any(|row| row.faults.get(*index).is_some_and(|fault| fault.applies));
    let applied: Vec<_> = (0..faults.len()).filter(applies).map(|index| &faults[index]).collect();
    let sentence = scenario.injects(lock).filter(|_| applied.len() == faults.len());
    if let Some(sentence) = sentence.as_ref().filter(|_| scenario.is_builtin()) {
        return sentence.clone();
    }
    // A setting, such as `cluster_migration`, can be the fault.
    if let Some(text) = sentence.as_ref().filter(|_| applied.is_empty() && !scenario.is_control(lock)) {
        return format!("no fault is scheduled. The file says: \"{text}\"");
    }
    if let Some(event) = scenario.scheduled_event(lock).filter(|_| applied.is_empty()) {
        return format!("no fault, but a setting schedules {}", event.description);
    }
    if applied.is_empty() {
        return if scenario.is_control(lock) { "no fault (control)" } else { "no fault" }.to_owned();
    }
    // A fault that only repeats an earlier one at another time is counted, but not listed.
    let is_first =
        |index: &usize| !applied[..*index].iter().any(|earlier| is_again(earlier, applied[*index]));
    let mut parts: Vec<String> =
        (0..applied.len()).filter(is_first).take(LISTED_MAX).map(|index| in_full(applied[index])).collect();
    if parts.len() < applied.len() {
        parts.push(format!("and {} more", applied.len() - parts.len()));
    }
    if applied.len() < faults.len() {
        parts.push(format!("only {} of the {} faults can target this lock", applied.len(), faults.len()));
    }
    parts.join("; ") + &sentence.map(|text| format!(". The file says: \"{text}\"")).unwrap_or_default()
}

/// Names the faults that a row was judged without, because they are meant for other rows.
pub fn left_out(scenario: &Scenario, results: &Results) -> Vec<String> {
    let first_left_out = |rows: &[&RowResult]| {
        for result in
            rows.iter().filter(|result| !result.lacks_fault() && !scenario.is_control(result.row.lock))
        {
            for fault in scenario.faults_of(result.row.lock).iter() {
                if let Err(reason) = can_fire(fault, result.row) {
                    return Some(format!("{} ({reason})", in_words(fault)));
                }
            }
        }
        None
    };
    let line =
        |(fault, locks): (String, Vec<&str>)| format!("Not injected into {}: {fault}.", locks.join(", "));
    locks_by(results, first_left_out).into_iter().map(line).collect()
}
