//! Chooses the run that stands for many, on a screen, on a page or in a suggested command.
//!
//! `most_telling` chooses among the runs that a result has counted, and [`search`] where none has been run yet.
//! [`shrink`] then looks for a smaller run with the same failure.

pub mod search;
pub mod shrink;
pub(crate) mod story;

use std::cmp::Reverse;

use crate::RowResult;
use crate::definition::expectation::{Count, Measure};

/// What a run shows, from the most telling to the least.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Shows {
    WrongData,
    DoubleHolder,
    /// A stall, or a broken guarantee that did no harm.
    Violation,
    /// The longest outage, in milliseconds.
    Outage(u64),
}

/// One run of a row.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Choice<'r> {
    pub(crate) result: &'r RowResult,
    pub(crate) seed: u64,
    pub(crate) shows: Shows,
}

/// Returns the first run of the most telling kind. Returns `None` if no run has a violation or an outage.
pub(crate) fn most_telling<'r>(rows: &[&'r RowResult]) -> Option<Choice<'r>> {
    let first = |shows, seed_of: &dyn Fn(&RowResult) -> Option<u64>| {
        rows.iter().find_map(|&result| Some(Choice { result, seed: seed_of(result)?, shows }))
    };
    let stalled = |result: &RowResult| result.first_example_seed().filter(|_| result.liveness_failures > 0);
    let longest_outage = || {
        let outages = rows.iter().filter_map(|&result| Some((result, result.measure(Measure::OutageMaxMs)?)));
        let (result, outage) = outages.min_by_key(|(_, outage)| Reverse(outage.value))?;
        Some(Choice { result, seed: outage.example?.seed, shows: Shows::Outage(outage.value) })
    };
    first(Shows::WrongData, &RowResult::first_harmed_seed)
        .or_else(|| first(Shows::DoubleHolder, &|result| first_seed_with(Count::DoubleHolders, result)))
        .or_else(|| first(Shows::Violation, &stalled))
        .or_else(|| first(Shows::Violation, &RowResult::first_example_seed))
        .or_else(longest_outage)
}

/// Returns the first seed of a row in which a count is not zero.
pub(crate) fn first_seed_with(count: Count, result: &RowResult) -> Option<u64> {
    result.tally(count).first.map(|example| example.seed)
}
