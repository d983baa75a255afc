//! The table of `scenario`'s default screen. It has a line for each lock, under the name that selects it:
//!
//! ```text
//! Totals of 20 runs each     double holders                lost debits
//! lock                     no fence  fenced   no fence  token  version
//! redis                          65      65         20      0        0
//! ```

use fencepost_checker::history::FenceMode;
use fencepost_reports::document::{Block, Column, Grid};
use fencepost_reports::numbers::{counted, grouped};
use fencepost_reports::signal::{Label, Signal};
use fencepost_reports::verdict::Verdict;

use crate::RowResult;
use crate::definition::expectation::Count;
use crate::definition::fence_names::fence_name;
use crate::definition::focus::Focus;
use crate::screen::conclusion::availability::longest;
use crate::screen::conclusion::{anomaly_name, wrong_debits};
use crate::screen::unit::Unit;
use crate::verdict::LockVerdict;

/// Columns under a common title.
type ColumnGroup = (&'static str, Vec<Column>);

/// Reads one count of a row, or returns `None` if its runs could not have shown it.
type Reader = fn(&RowResult) -> Option<u64>;

fn holders(row: &RowResult) -> Option<u64> {
    (row.exclusion() != Verdict::Unknown).then(|| row.tally(Count::DoubleHolders).total)
}

fn debits(row: &RowResult) -> Option<u64> {
    (row.data() != Verdict::Unknown).then(|| wrong_debits(row))
}

/// Returns the table, with a column for what the scenario is about.
pub(super) fn grid(locks: &[LockVerdict<'_>], fences: &[FenceMode], focus: Focus) -> Block {
    let rows = Vec::from_iter(locks.iter().flat_map(|lock| lock.rows.iter().copied()));
    let unit = Unit::of(rows.iter().copied());
    let column = |title, fences: &[FenceMode], read: Reader, signal| {
        Column::new(title, locks.iter().map(|lock| anomaly_cell(lock, fences, read, signal, unit)))
    };
    let mut groups: Vec<ColumnGroup> = Vec::new();
    if unit == Unit::PerRun {
        groups.push(("", vec![Column::new("runs", locks.iter().map(|lock| grouped(lock.rows[0].seeds)))]));
    }

    // A fence does not keep holders apart, so all fences share one column of those.
    let (unfenced, fenced): (Vec<FenceMode>, _) = fences.iter().partition(|fence| **fence == FenceMode::Off);
    let mut holder_columns = Vec::new();
    for (title, fences) in [("no fence", unfenced), ("fenced", fenced)] {
        if !fences.is_empty() {
            holder_columns.push(column(title, &fences, holders, Signal::Warn));
        }
    }
    groups.push(("double holders", holder_columns));

    let title = |fence| if fence == FenceMode::Off { "no fence" } else { fence_name(fence) };
    let debit_columns = fences.iter().map(|fence| column(title(*fence), &[*fence], debits, Signal::Fail));
    groups.push((anomaly_name(&rows), debit_columns.collect()));
    groups.extend(focus_columns(locks, focus, unit));
    Block::Grid(Grid {
        title: match unit {
            Unit::Total => format!("Totals of {} each", counted(rows[0].seeds, "run")),
            Unit::PerRun => "Means per run".to_owned(),
        },
        names: Column::new("lock", locks.iter().map(|verdict| verdict.lock.name)),
        groups,
        remarks: Column::new("", locks.iter().map(|_| "")),
    })
}

/// Returns a lock's count of an anomaly under some fences, with `signal` unless it is zero.
fn anomaly_cell(
    lock: &LockVerdict<'_>,
    fences: &[FenceMode],
    read: Reader,
    signal: Signal,
    unit: Unit,
) -> Label {
    let rows = lock.rows.iter().filter(|result| fences.contains(&result.row.fence));
    // Fences share their seeds, so a column for several has the highest count, and not the sum. An untested row ranks
    // above a zero, which must not stand for it.
    match rows.map(|row| read(row)).max_by_key(|total| (total.unwrap_or(0), total.is_none())) {
        Some(Some(total)) => {
            Label::new(unit.format(total, lock.rows[0].seeds), (total > 0).then_some(signal))
        }
        Some(None) => Label::new("untested", Signal::Unknown),
        // A lock without tokens has no row for a fence that compares them.
        None if fences.iter().all(|fence| fence.promise().has_bar()) => "no token".into(),
        None => "not run".into(),
    }
}

/// Returns the columns for the count and the blamed party that the scenario is about.
fn focus_columns(locks: &[LockVerdict<'_>], focus: Focus, unit: Unit) -> Vec<ColumnGroup> {
    // Fences hardly affect these, so a lock's first row stands for all.
    let column = |title, read: &dyn Fn(&RowResult) -> u64| {
        Column::new(title, locks.iter().map(|lock| unit.format(read(lock.rows[0]), lock.rows[0].seeds)))
    };
    let mut groups = Vec::new();
    if focus.count == Some(Count::StuckMs) {
        // A total of waits depends on the length of the run, if the lock never comes free.
        let outage = |lock: &LockVerdict<'_>| longest(&lock.rows).map(|(_, time)| time).unwrap_or_default();
        groups.push(("longest", vec![Column::new("outage", locks.iter().map(outage))]));
    } else if let Some(count) = focus.count
        && let Some((group, title)) = heading(count)
    {
        groups.push((group, vec![column(title, &|row| row.tally(count).total)]));
    }
    if let Some(party) = focus.blame {
        groups.push(("runs that blame", vec![column(party.name(), &|row| row.blamed_seeds(party))]));
    }
    groups
}

/// Returns the two lines of a count's heading, or `None` if the table always has it.
fn heading(count: Count) -> Option<(&'static str, &'static str)> {
    Some(match count {
        Count::DoubleHolders | Count::LostDebits | Count::DoubleDebits => return None,
        Count::TokenFaults => ("repeated or", "lower tokens"),
        Count::StaleRejected => ("stale writes", "rejected"),
        _ => count.name().split_once('_').unwrap_or(("", count.name())),
    })
}

/// Says what the fences of the table check, except those that the story has introduced.
pub(super) fn definitions(fences: &[FenceMode], is_introduced: bool) -> Option<String> {
    let mut checks = Vec::from_iter(fences.iter().rev().filter_map(|fence| match fence {
        FenceMode::Off => None,
        FenceMode::Token | FenceMode::Version if is_introduced => None,
        FenceMode::Write => Some("a token on writes only"),
        FenceMode::Version => Some("the data's version"),
        FenceMode::Idempotency => Some("the job's idempotency key"),
        _ => Some("the holder's token (a number that rises with each grant)"),
    }));
    checks.dedup();
    (!checks.is_empty())
        .then(|| format!("With a fence, the storage checks {}.", crate::screen::conclusion::either(&checks)))
}
