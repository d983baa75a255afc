//! The lines of the verbose summary that say whether a lock's work got done: liveness failures, missed ticks of a
//! scheduled job, and unfinished jobs. Each takes the rows of one lock.

use fencepost_models::workload::Pace;
use fencepost_reports::document::Block;
use fencepost_reports::numbers::{grouped, interval};
use fencepost_reports::signal::Signal;

use crate::RowResult;
use crate::definition::expectation::Count;
use crate::verdict::unfinished_runs;

/// Describes the row with the most liveness failures or unfinished runs, or returns `None` if there are none.
pub(crate) fn liveness_line(rows: &[&RowResult]) -> Option<Block> {
    let worst = rows.iter().rev().max_by_key(|row| (row.liveness_failures, unfinished_runs(row)))?;
    let (count, seeds) = (troubled_runs(worst), worst.seeds);
    if count == 0 {
        return None;
    }
    let (rate, symptoms, causes) = (interval(count, seeds), symptoms(worst).join("; "), causes(worst));
    let mut text = format!(": in {} of {} seeds ({rate}): {symptoms}", grouped(count), grouped(seeds));
    text.extend((!causes.is_empty()).then(|| format!(". Cause: {}", causes.join("; "))));
    Some(Block::result(liveness_label(worst), Signal::Fail, text, Vec::new()))
}

/// Counts the runs that are a liveness failure or left work undone.
fn troubled_runs(row: &RowResult) -> u64 {
    row.liveness_failures + unfinished_runs(row)
}

/// Names a lack of progress, distinguishing a stall that recovered from unfinished jobs.
pub(crate) fn liveness_label(row: &RowResult) -> &'static str {
    match (undone(row), row.tally(Count::Unfinished).seeds) {
        (0, 0) if row.stuck_seeds > 0 => "jobs stalled and finished late",
        _ => "not all work was finished",
    }
}

/// Counts unfinished and abandoned jobs, excluding indeterminate ones.
fn undone(row: &RowResult) -> u64 {
    let total = |count| row.tally(count).total;
    total(Count::JobsUnfinished) + total(Count::JobsGivenUp) - total(Count::JobsUnknown)
}

/// Lists the ways in which progress failed.
fn symptoms(row: &RowResult) -> Vec<String> {
    let (undone, waiting) = (undone(row), row.tally(Count::Unfinished).seeds);
    let mut symptoms = Vec::new();
    if undone > 0 {
        let planned = grouped(row.planned_jobs);
        symptoms.push(match undone == row.planned_jobs {
            true => format!("none of the {planned} jobs was finished"),
            false => format!("{} of the {planned} jobs were not finished", grouped(undone)),
        });
    }
    if row.stuck_seeds > 0 {
        symptoms
            .push(format!("the lock was unavailable with no fault active (in {})", grouped(row.stuck_seeds)));
    }
    if waiting > 0 {
        symptoms
            .push(format!("workers were still waiting for the lock at the end (in {})", grouped(waiting)));
    }
    if symptoms.is_empty() {
        symptoms.push("the run did not complete".to_owned());
    }
    symptoms
}

/// Lists the known causes, with a seed count for those that do not apply to every failure.
fn causes(row: &RowResult) -> Vec<String> {
    let describe = |(obstacle, seeds): (&_, &u64)| match *seeds == troubled_runs(row) {
        true => format!("{obstacle}"),
        false => format!("{obstacle} (in {})", grouped(*seeds)),
    };
    row.obstacles.iter().map(describe).collect()
}

/// Reports the missed and duplicate runs of a scheduled job in the worst row, or returns `None` if there is no such
/// job.
pub(crate) fn ticks_line(rows: &[&RowResult]) -> Option<String> {
    let severity =
        |row: &&&RowResult| row.tally(Count::JobsMissed).total + row.tally(Count::DuplicateRuns).total;
    let of_ticks = rows.iter().filter(|row| row.row.workload.pace == Pace::Scheduled);
    let row = of_ticks.rev().max_by_key(severity)?;
    let (all, missed) = (grouped(row.planned_jobs), row.tally(Count::JobsMissed).total);
    let missed = match missed {
        0 => format!("none of {all} was missed"),
        missed => {
            format!("{} of {all} were missed because no worker obtained the lock in time", grouped(missed))
        }
    };
    let duplicates = match row.tally(Count::DuplicateRuns).total {
        0 => "none was run twice".to_owned(),
        duplicates => format!("there were {} duplicate runs", grouped(duplicates)),
    };
    Some(format!("ticks: {missed}; {duplicates}"))
}

/// Reports job outcomes, or returns `None` if all jobs finished.
pub(crate) fn jobs_line(rows: &[&RowResult]) -> Option<String> {
    let total = |count| rows.iter().map(|row| row.tally(count).total).sum::<u64>();
    let planned: u64 = rows.iter().map(|row| row.planned_jobs).sum();
    let (given_up, unfinished) = (total(Count::JobsGivenUp), total(Count::JobsUnfinished));
    let unknown = total(Count::JobsUnknown);
    if given_up + unfinished == 0 {
        return None;
    }
    let mut line = format!("jobs: {} of {} finished", grouped(total(Count::JobsFinished)), grouped(planned));
    if given_up > 0 {
        line += &format!("; {} given up", grouped(given_up));
        line += &match unknown {
            0 => String::new(),
            all if all == given_up => " with an indeterminate outcome".to_owned(),
            some => format!(" ({} with an indeterminate outcome)", grouped(some)),
        };
    }
    if unfinished > 0 {
        line += &format!("; {} unfinished", grouped(unfinished));
    }
    Some(line)
}
