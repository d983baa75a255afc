//! States what a scenario injected into each lock, and how often it fired.

use fencepost_scenarios::fault::is_again;
use fencepost_scenarios::fault::strike::can_strike;
use fencepost_scenarios::fault::telling::{in_full, in_words};
use fencepost_scenarios::parameters::Origin;
use fencepost_scenarios::{Results, RowResult, Scenario};

use crate::grouping::locks_by;
use crate::numbers::grouped;

/// Longer lists of faults or locks are abbreviated.
const LISTED_MAX: usize = 4;

/// Returns one sentence for each group of locks that got the same faults, followed by any caveats.
pub(crate) fn injected(scenario: &Scenario, results: &Results) -> Vec<String> {
    let groups = locks_by(results, |rows| Some(describe(scenario, rows)));
    let first_is_default =
        groups.len() == 1 || groups.first().is_some_and(|(_, locks)| locks.len() > LISTED_MAX);
    let line = |(index, (faults, locks)): (usize, &(String, Vec<&str>))| match (first_is_default, index) {
        (true, 0) => format!("Injected: {faults}."),
        (true, _) => format!("Injected into {} instead: {faults}.", locks.join(", ")),
        (false, _) => format!("Injected into {}: {faults}.", locks.join(", ")),
    };
    let mut lines: Vec<String> = groups.iter().enumerate().map(line).collect();
    let overridden = scenario.parameters.iter().filter(|it| it.origin == Origin::Override);
    let overridden: Vec<String> = overridden.map(|it| format!("{}={}", it.name, it.written)).collect();
    if !overridden.is_empty() {
        let scaled =
            if scenario.measurement().is_some_and(|it| it.time_scale != 1.0) { ", then scaled" } else { "" };
        let same = if scenario.is_modified() { "" } else { ", which changes nothing" };
        lines.push(format!("Overridden{scaled}: {}{same}.", overridden.join(", ")));
    }
    lines.extend(scenario.client_notes(&results.rows.iter().map(|it| it.row.lock).collect::<Vec<_>>()));
    lines.extend(scenario.unused_in(results.rows.iter().map(|it| it.row)));
    if results.rows.iter().all(|row| scenario.parameters_of(row.row.lock).clients().high == 1) {
        lines.push("There is only one client, so the lock is never contended.".to_owned());
    }
    let rarest = |row: &RowResult| row.faults.iter().filter(|it| it.applies).map(|it| it.runs).min();
    let counts = results.rows.iter().filter_map(|row| Some((rarest(row)?, row.seeds)));
    let (fired, runs) = counts.fold((0, 0), |sum, row| (sum.0 + row.0, sum.1 + row.1));
    if fired < runs {
        let has_several =
            results.rows.iter().any(|row| row.faults.iter().filter(|it| it.applies).count() > 1);
        let fault = if has_several { "The rarest fault" } else { "A fault" };
        lines.push(format!("{fault} fired in {} of {} runs.", grouped(fired), grouped(runs)));
    }
    lines
}

/// Describes the faults of one lock. The file's own sentence is used only if all of them apply, and replaces the list
/// of faults only in a built-in scenario.
fn describe(scenario: &Scenario, rows: &[&RowResult]) -> String {
    let lock = rows[0].row.lock;
    let faults = scenario.faults_of(lock);
    let applies = |index: &usize| rows.iter().any(|row| row.faults.get(*index).is_some_and(|it| it.applies));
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
pub(crate) fn left_out(scenario: &Scenario, results: &Results) -> Vec<String> {
    let describe = |rows: &[&RowResult]| {
        let mut judged = rows.iter().filter(|it| !it.lacks_fault() && !scenario.is_control(it.row.lock));
        judged.find_map(|it| {
            let mut faults = scenario.faults_of(it.row.lock).iter();
            faults
                .find_map(|fault| Some(format!("{} ({})", in_words(fault), can_strike(fault, it.row).err()?)))
        })
    };
    let line =
        |(fault, locks): (String, Vec<&str>)| format!("Not injected into {}: {fault}.", locks.join(", "));
    locks_by(results, describe).into_iter().map(line).collect()
}
