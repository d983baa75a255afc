//! Adds a second work item to the prepared data, so that a fix is also tested on a list.
//!
//! A job that commits after each invoice releases its row locks after the first. With one invoice, `FOR UPDATE`
//! therefore seems to fix it. If a query that could return several rows has returned one, that row is copied
//! under a new key. The copy counts as a work item if one run then changes more data.

use crate::error::Error;
use crate::execution::testbed::Testbed;
use crate::explanation::access::Term;
use crate::explanation::cycle::{Basis, History, Operation};
use crate::record::JOB;
use crate::record::exchange::words_of;
use crate::record::serial::Order;
use crate::record::state::Cell;
use crate::result::Difference;
use crate::runner::{Abort, Purpose, Runner};
use crate::search::SearchResult;
use crate::servers::tables::RowCopy;

/// The most rows whose copies are tried. Each takes a run of the job.
const ROWS_MAX: usize = 3;

/// The outcome of the search for a list.
pub(super) enum SecondItem {
    /// The job has no list, or its data already has several items.
    Needless,
    /// The one row of a list in this table cannot be copied, as when a unique column refers to another table, or the
    /// job does not finish with the copy.
    Impossible(String),
    /// An error has ended the search.
    Unknown,
    Found(RowCopy),
}

/// Looks for a list among the reads of the `failed` search. `selected` is the search of the variant that the
/// testbed runs.
pub(super) fn find_second_item(
    testbed: &mut Testbed<'_>,
    failed: &SearchResult,
    selected: &SearchResult,
    differences: &[Difference],
) -> Result<SecondItem, Error> {
    let order = Order::of(&[JOB]);
    let (Some(run), Some(serial)) = (&failed.failed, selected.serial_runs.get(&order)) else {
        return Ok(SecondItem::Needless);
    };
    let history = History::of(&run.record, &failed.profile, differences, &Basis::Names);
    let mut copies: Vec<(&Operation<'_>, RowCopy)> = Vec::new();
    // A framework's own queries come first, so the job's are taken from the end.
    for read in history.operations.iter().rev() {
        let copy = copy_for(read, testbed, "")
            .filter(|copy| copies.iter().all(|(_, known)| known.table != copy.table));
        copies.extend(copy.map(|copy| (read, copy)));
    }

    let mut outcome = SecondItem::Needless;
    // The data of the race comes first. Any other search by a value is mostly a framework's, for one row.
    let raced = history.race().map(|race| &race.read.access.place);
    copies.sort_by_key(|(read, _)| Some(&read.access.place) != raced);
    for (read, mut copy) in copies.into_iter().take(ROWS_MAX) {
        if let Err(refusal) = testbed.change_prepared_data(&copy.add) {
            let refusal = refusal.to_string();
            // The query finds one row at most if the server names its column as the one that must be unique.
            if searched_columns(read).any(|column| names(&refusal, column)) {
                continue;
            }
            match copy_for(read, testbed, &refusal)
                .filter(|other| testbed.change_prepared_data(&other.add).is_ok())
            {
                Some(other) => copy = other,
                None => {
                    if Some(&read.access.place) == raced || searched_columns(read).next().is_none() {
                        outcome = SecondItem::Impossible(copy.table);
                    }
                    continue;
                }
            }
        }
        let runs = testbed.serial(&order, Purpose::Compare);
        testbed.change_prepared_data(&copy.remove)?;
        let changed = match runs {
            Ok(runs) => runs.last().map_or(0, |last| last.state.rows.counts.len()),
            Err(Abort::Limit(..)) => {
                outcome = SecondItem::Impossible(copy.table);
                continue;
            }
            Err(Abort::Fatal(error)) => return Err(error),
        };
        if changed > serial.state.rows.counts.len() {
            return Ok(SecondItem::Found(copy));
        }
    }
    Ok(outcome)
}

/// Returns the columns for which a read gives a value.
fn searched_columns<'r>(read: &'r Operation<'_>) -> impl Iterator<Item = &'r str> {
    read.access.terms.iter().filter_map(|term| match term {
        Term::Equal(column, _) => Some(column.trim_matches(['"', '`'])),
        _ => None,
    })
}

/// Returns `true` if a server's error names a column, as it does within the default name of a unique index.
fn names(error: &str, column: &str) -> bool {
    let padded = |text: &str| format!("_{}_", Vec::from_iter(words_of(&text.to_lowercase())).join("_"));
    padded(error).contains(&padded(column))
}

/// Returns the copy of the one row that a read has returned, unless the read asks for it by its key. `refusal` is
/// the server's error for an earlier copy, whose columns get new values.
fn copy_for(read: &Operation<'_>, testbed: &mut Testbed<'_>, refusal: &str) -> Option<RowCopy> {
    let returned = read.sent.returned.as_ref().filter(|returned| returned.count == 1)?;
    if !read.access.aggregates.is_empty() || read.committed.is_some() {
        return None;
    }
    let cells: Vec<_> =
        returned.columns.iter().zip(&returned.rows[0]).map(|(name, value)| Cell::new(name, value)).collect();
    let is_given =
        |column: &str| searched_columns(read).any(|searched| searched.eq_ignore_ascii_case(column));
    testbed
        .servers
        .tables
        .as_mut()?
        .copy_of_row(&read.access.place, &cells, is_given, |column| names(refusal, column))
}
