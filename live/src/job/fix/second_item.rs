//! Adds a second work item to the prepared data, so that a fix is also tested on a list.
//!
//! A job that commits after each invoice releases its row locks after the first. With one invoice, `FOR UPDATE`
//! therefore seems to fix it. If a query that could return several rows has returned one, that row is copied
//! under a new key. The copy counts as a work item if two serial runs then change more data.

use fencepost_scenarios::internal::job::Difference;

use crate::Error;
use crate::job::execution::testbed::Testbed;
use crate::job::explanation::access::Term;
use crate::job::explanation::cycle::{Basis, History, Operation};
use crate::job::record::JOB;
use crate::job::record::serial::Order;
use crate::job::record::state::Cell;
use crate::job::runner::{Abort, Purpose, Runner};
use crate::job::search::SearchResult;
use crate::job::servers::tables::RowCopy;

/// The most rows whose copies are tried. Each takes two runs of the job.
const ROWS_MAX: usize = 3;

/// The outcome of the search for a list.
pub(super) enum SecondItem {
    /// The job has no list, or its data already has several items.
    Needless,
    /// The one row of a list in this table cannot be copied, as when it has a unique column.
    Impossible(String),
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
    let order = Order::of(&[JOB, testbed.rival()]);
    let (Some(run), Some(serial)) = (&failed.failed, selected.serial_runs.get(&order)) else {
        return Ok(SecondItem::Needless);
    };
    let history = History::of(&run.record, &failed.profile, differences, &Basis::Names);
    let mut copies: Vec<(&Operation<'_>, RowCopy)> = Vec::new();
    // A framework's own queries come first, so the job's are taken from the end.
    for read in history.operations.iter().rev() {
        let copy =
            copy_for(read, testbed).filter(|copy| copies.iter().all(|(_, known)| known.table != copy.table));
        copies.extend(copy.map(|copy| (read, copy)));
    }

    let mut outcome = SecondItem::Needless;
    // The data of the race comes first. Any other search by a value is mostly a framework's, for one row.
    let raced = history.race().map(|race| &race.read.access.place);
    copies.sort_by_key(|(read, _)| Some(&read.access.place) != raced);
    for (read, copy) in copies.into_iter().take(ROWS_MAX) {
        if let Err(refusal) = testbed.change_prepared_data(&copy.add) {
            // The query finds one row at most if the server names its column as the one that must be unique.
            let refusal = refusal.to_string().to_lowercase();
            let is_unique = |term: &Term| matches!(term, Term::Equal(column, _) if refusal.contains(&column.replace(['"', '`'], "").to_lowercase()));
            if !read.access.terms.iter().any(is_unique)
                && (Some(&read.access.place) == raced
                    || read.access.terms.iter().all(|term| !matches!(term, Term::Equal(..))))
            {
                outcome = SecondItem::Impossible(copy.table);
            }
            continue;
        }
        let runs = testbed.serial(&order, Purpose::Compare);
        testbed.change_prepared_data(&copy.remove)?;
        let changed = match runs {
            Ok(runs) => runs.last().map_or(0, |last| last.state.rows.counts.len()),
            Err(Abort::Limit(..)) => continue,
            Err(Abort::Fatal(error)) => return Err(error),
        };
        if changed > serial.state.rows.counts.len() {
            return Ok(SecondItem::Found(copy));
        }
    }
    Ok(outcome)
}

/// Returns the copy of the one row that a read has returned, unless the read asks for it by its key.
fn copy_for(read: &Operation<'_>, testbed: &mut Testbed<'_>) -> Option<RowCopy> {
    let returned = read.sent.returned.as_ref().filter(|returned| returned.count == 1)?;
    if !read.access.aggregates.is_empty() || read.committed.is_some() {
        return None;
    }
    let cells: Vec<_> =
        returned.columns.iter().zip(&returned.rows[0]).map(|(name, value)| Cell::new(name, value)).collect();
    let is_given = |column: &str| {
        let is_on_column = |term: &Term| matches!(term, Term::Equal(name, _) if name.trim_matches(['"', '`']).eq_ignore_ascii_case(column));
        read.access.terms.iter().any(is_on_column)
    };
    testbed.servers.tables.as_mut()?.copy_of_row(&read.access.place, &cells, is_given)
}
