//! The conclusion of `scenario`'s default screen: what each failing lock needs, and whether the runs were linearizable.

use fencepost_checker::history::FenceMode;
use fencepost_reports::document::Block;
use fencepost_reports::wording::capitalised;

use super::lineup::Lineup;
use crate::RowResult;
use crate::screen::conclusion::decision::{advised_fence, needs_fence};
use crate::screen::conclusion::standing::alternatives;
use crate::screen::conclusion::{names, takeaways};
use crate::verdict::{Claim, LockVerdict};

/// States what each failing lock needs. `shown` are the fences of the table.
pub(super) fn on_failures(
    locks: &[LockVerdict<'_>],
    shown: &[FenceMode],
    lineup: Option<&Lineup>,
) -> Vec<Block> {
    let durability = lineup.and_then(|lineup| lineup.durability);
    let fence = advised_fence(|fence| locks.iter().any(|lock| lock.has_wrong_data() && lock.supports(fence)));
    let (mut fenced, mut rest, mut durability_lines) = (Vec::new(), Vec::new(), Vec::new());
    for lock in locks {
        match durability {
            _ if lock.has_wrong_data() && fence.is_some_and(|fence| lock.supports(fence)) => fenced.push(lock),
            Some((durability, _)) if lock.has_lost_commits() => durability_lines.push(Block::line(format!(
                "{} has the ledger on the failed server here. Whatever the lock or fence, data on that server needs {durability}.",
                lock.lock.name
            ))),
            _ => rest.push(lock.clone()),
        }
    }
    // A lock's name keeps its case, but the baseline is described in words.
    let advice = fence.map(|fence| needs_fence(&fenced, fence));
    let advice = advice.map(|text| if fenced[0].is_baseline() { capitalised(&text) } else { text });
    let mut blocks = Vec::from_iter(advice.into_iter().chain(takeaways(&rest)).map(Block::Title));
    blocks.extend(durability_lines);
    // This table has no mark for a zero that is not guaranteed, so such fences are named.
    let is_chance = |fence: &FenceMode| {
        locks.iter().any(|lock| !lock.is_clean && lock.basis(*fence).claim() == Claim::NoneSeen)
    };
    let unproven =
        Vec::from_iter(shown.iter().copied().filter(|fence| *fence != FenceMode::Off && is_chance(fence)));
    if !unproven.is_empty() {
        blocks.push(Block::line(format!(
            "No run failed with {}, but that may be chance.",
            alternatives(&unproven)
        )));
    }
    blocks
}

/// Compares the runs without a fence and with a version check. Returns `None` unless all of them were decided.
pub(super) fn linearizability(locks: &[LockVerdict<'_>]) -> Option<String> {
    let is_decided =
        |row: &&RowResult| row.linearizability.ledger.unknown + row.linearizability.lock.unknown == 0;
    let rows =
        |fence| locks.iter().map(|lock| lock.row(fence).filter(is_decided)).collect::<Option<Vec<_>>>();
    let (unfenced, fenced) = (rows(FenceMode::Off)?, rows(FenceMode::Version)?);
    let locks_where = |rows: &[&RowResult], is_wanted: fn(&RowResult) -> bool| {
        Vec::from_iter(rows.iter().filter(|row| is_wanted(row)).map(|result| result.row.lock.name))
    };
    let exceptions = match &locks_where(&fenced, |row| row.linearizability.ledger.illegal > 0)[..] {
        [] => String::new(),
        some => format!(" (all on {})", names(some)),
    };
    let servers = match &locks_where(&unfenced, |row| row.linearizability.lock.illegal == 0)[..] {
        [] => "No lock stayed linearizable.".to_owned(),
        all if all.len() == locks.len() => {
            "Every lock server stayed linearizable, which does not stop a stale holder.".to_owned()
        }
        some => format!("The lock stayed linearizable only on {}.", names(some)),
    };
    let runs: u64 = unfenced.iter().map(|row| row.seeds).sum();
    let [unfenced, fenced]: [u64; 2] =
        [unfenced, fenced].map(|rows| rows.iter().map(|row| row.linearizability.ledger.illegal).sum());
    Some(format!(
        "The ledger was not linearizable (no serial order explains what clients saw) in {unfenced} of {} without a \
         fence, and in {fenced} with a version check{exceptions}. {servers}",
        fencepost_reports::numbers::counted(runs, "run")
    ))
}
