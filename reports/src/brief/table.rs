//! The small table: a line for each lock, under the name that selects it.

use fencepost_checker::history::FenceMode;
use fencepost_scenarios::expectation::Count;
use fencepost_scenarios::internal::{Focus, fence_label};
use fencepost_scenarios::verdict::LockVerdict;
use fencepost_scenarios::{RowResult, Verdict};

use crate::conclusion::availability::longest;
use crate::conclusion::{anomaly_name, wrong_debits};
use crate::document::{Block, Column, Grid};
use crate::numbers::{counted, grouped};
use crate::signal::{Label, Signal};
use crate::unit::Unit;

/// Reads one count of a row, or returns `None` if its runs could not have shown it.
type Reader = fn(&RowResult) -> Option<u64>;

fn holders(row: &RowResult) -> Option<u64> {
    (row.exclusion() != Verdict::Unknown).then(|| row.tally(Count::DoubleHolders).total)
}

fn debits(row: &RowResult) -> Option<u64> {
    (row.data() != Verdict::Unknown).then(|| wrong_debits(row))
}

/// Returns the table, with a column for what the scenario is about.
pub(super) fn grid(lines: &[LockVerdict<'_>], fences: &[FenceMode], focus: Focus) -> Block {
    let rows = Vec::from_iter(lines.iter().flat_map(|line| line.rows.iter().copied()));
    let unit = Unit::of(rows.iter().copied());
    let column = |title, fences: &[FenceMode], read: Reader, signal| {
        let cell = |line: &LockVerdict<'_>| {
            // Fences share their seeds, so a column for several has the highest count, and not the sum.
            let rows = line.rows.iter().filter(|result| fences.contains(&result.row.fence));
            match rows.map(|row| read(row)).max_by_key(|total| (total.unwrap_or(0), total.is_none())) {
                Some(Some(total)) => {
                    Label::new(unit.format(total, line.rows[0].seeds), (total > 0).then_some(signal))
                }
                Some(None) => Label::new("untested", Signal::Unknown),
                None if fences.iter().all(|fence| fence.promise().has_bar()) => "no token".into(),
                None => "not run".into(),
            }
        };
        Column::new(title, lines.iter().map(cell))
    };
    let (unfenced, fenced): (Vec<FenceMode>, _) = fences.iter().partition(|fence| **fence == FenceMode::Off);
    let groups =
        [("no fence", unfenced), ("fenced", fenced)].into_iter().filter(|(_, fences)| !fences.is_empty());
    let title = |fence| if fence == FenceMode::Off { "no fence" } else { fence_label(fence) };
    let runs = (unit == Unit::PerRun)
        .then(|| ("", vec![Column::new("runs", lines.iter().map(|line| grouped(line.rows[0].seeds)))]));
    let anomalies = [
        (
            "double holders",
            groups.map(|(title, fences)| column(title, &fences, holders, Signal::Warn)).collect(),
        ),
        (
            anomaly_name(&rows),
            fences.iter().map(|fence| column(title(*fence), &[*fence], debits, Signal::Fail)).collect(),
        ),
    ];
    // Fences hardly affect these, so the first stands for all.
    let further = |title, read: &dyn Fn(&RowResult) -> u64| {
        Column::new(title, lines.iter().map(|line| unit.format(read(line.rows[0]), line.rows[0].seeds)))
    };
    let count = focus.count.and_then(|count| match count {
        // A total of waits depends on the length of the run, if the lock never comes free.
        Count::StuckMs => {
            let longest =
                |line: &LockVerdict<'_>| longest(&line.rows).map(|(_, time)| time).unwrap_or_default();
            Some(("longest", vec![Column::new("outage", lines.iter().map(longest))]))
        }
        _ => {
            heading(count).map(|(group, title)| (group, vec![further(title, &|row| row.tally(count).total)]))
        }
    });
    let blame = focus
        .blame
        .map(|party| ("runs that blame", vec![further(party.name(), &|row| row.blamed_seeds(party))]));
    Block::Grid(Grid {
        title: match unit {
            Unit::Total => format!("Totals of {} each", counted(rows[0].seeds, "run")),
            Unit::PerRun => "Means per run".to_owned(),
        },
        names: Column::new("lock", lines.iter().map(|line| line.lock.name)),
        groups: runs.into_iter().chain(anomalies).chain(count).chain(blame).collect(),
        remarks: Column::new("", lines.iter().map(|_| "")),
    })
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
        FenceMode::ReadWrite | FenceMode::Cas if is_introduced => None,
        FenceMode::Write => Some("a token on writes only"),
        FenceMode::Cas => Some("the data's version"),
        FenceMode::Idempotency => Some("the job's idempotency key"),
        _ => Some("the holder's token (a number that rises with each grant)"),
    }));
    checks.dedup();
    (!checks.is_empty())
        .then(|| format!("With a fence, the storage checks {}.", crate::conclusion::either(&checks)))
}
