//! Finds the serial run at which a job's behaviour changes, as when it reaches a quota or sells the last
//! unit.
//!
//! "Count, then insert" with a limit of three is correct on an empty table, whatever the interleaving:
//!
//! ```text
//! run 1, 2, 3   SELECT count(*), INSERT    exits with 0
//! run 4         SELECT count(*)            exits with 1     a boundary
//! ```
//!
//! The race is between runs 3 and 4, so the audit starts again from the data of the first two.

use std::collections::BTreeSet;

use crate::job::comparison::normaliser::Normaliser;
use crate::job::record::Ending;
use crate::job::record::exchange::{Exchange, words_of};
use crate::job::record::serial::{ClockAdvance, SerialRun};
use crate::job::record::state::Rows;
use crate::wire::Answer;

/// The most serial runs. They reach a limit of 20.
pub(super) const RUNS_MAX: usize = 21;
/// The most boundaries at which the instances are raced. Each costs a search.
const BOUNDARIES_MAX: usize = 2;

/// The way in which a run differs from those before it, from the surest sign of a limit to the weakest.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Sign {
    Ending,
    /// It sends other kinds of request, or gets other kinds of response.
    Requests,
    /// It writes another value where the two before it wrote the same, as with `waitlisted` after
    /// `confirmed`.
    Value,
}

/// The serial runs of a job, one after the other.
pub(super) struct Series<'s> {
    runs: &'s [SerialRun],
    /// The normalised change that each run has made.
    changes: Vec<Rows>,
    /// The distance between two runs that should be alike: 2 if different programs take turns, and otherwise
    /// 1.
    period: usize,
}

impl<'s> Series<'s> {
    pub(super) fn new(runs: &'s [SerialRun], period: usize, normaliser: &Normaliser) -> Series<'s> {
        let mut before = Rows::default();
        let change = |run: &SerialRun| {
            let after = normaliser.normalise(&run.state, &ClockAdvance::default());
            after.minus(&std::mem::replace(&mut before, after.clone()))
        };
        Series { runs, changes: runs.iter().map(change).collect(), period }
    }

    /// Returns `true` if a run was refused, or has changed nothing.
    fn is_idle(&self, index: usize) -> bool {
        !self.runs[index].has_succeeded() || self.changes[index] == Rows::default()
    }

    /// Returns `true` if further runs would show nothing new, because the last two were idle.
    pub(super) fn has_ended(&self) -> bool {
        self.runs.len().checked_sub(2).is_some_and(|first| self.is_idle(first) && self.is_idle(first + 1))
    }

    fn requests(&self, index: usize) -> BTreeSet<(&String, Answer)> {
        self.runs[index].exchanges.iter().map(|sent| (&sent.id.fingerprint, sent.summary.answer)).collect()
    }

    /// Returns the name and the value of each cell that a run has written.
    fn values(&self, index: usize) -> BTreeSet<(String, &String)> {
        let rows = self.changes[index].added();
        rows.flat_map(|row| row.all_cells().map(|cell| (row.name_of(&cell.column), &cell.value))).collect()
    }

    fn sign(&self, index: usize) -> Option<Sign> {
        let previous = index.checked_sub(self.period)?;
        let drops_constant = |earlier: usize| {
            let [own, previous, earlier] = [index, previous, earlier].map(|run| self.values(run));
            previous.intersection(&earlier).any(|constant| !own.contains(constant))
        };
        // The number of a worker's polls depends on timing.
        let is_worker = self.runs[index].ending == Some(Ending::Idle);
        if self.runs[index].ending != self.runs[previous].ending {
            Some(Sign::Ending)
        } else if !is_worker && self.requests(index) != self.requests(previous) {
            Some(Sign::Requests)
        } else {
            previous.checked_sub(self.period).is_some_and(drops_constant).then_some(Sign::Value)
        }
    }

    /// Returns the numbers of runs after which the next two straddle a boundary, in ascending order. The
    /// first two runs are left out, because the audit has already raced those.
    pub(super) fn boundaries(&self) -> Vec<usize> {
        let mut found: Vec<_> = (2..self.runs.len())
            .filter(|index| !self.is_idle(index - 1))
            .filter_map(|index| Some((self.sign(index)?, index - 1)))
            .collect();
        found.sort();
        let mut earlier_runs: Vec<_> =
            found.into_iter().take(BOUNDARIES_MAX).map(|(_, count)| count).collect();
        earlier_runs.sort();
        earlier_runs
    }

    /// Returns the values that the job reads and that its runs were still moving in one direction when the
    /// series was cut off, such as "accounts.balance" or "the number of rows in projects".
    pub(super) fn moving_values(&self) -> BTreeSet<String> {
        let mut names = BTreeSet::new();
        let Some(start) = self
            .runs
            .len()
            .checked_sub(2)
            .filter(|start| !self.is_idle(start + 1) || self.period > 1 && !self.is_idle(*start))
        else {
            return names;
        };
        let requests: Vec<&Exchange> = self.runs[start..].iter().flat_map(|run| &run.exchanges).collect();
        let mut net_change = self.changes[start].clone();
        self.changes[start + 1].iter().for_each(|(row, count)| net_change.add(row.clone(), count));

        for place in net_change.places() {
            let reads: Vec<_> = requests.iter().filter_map(|sent| sent.read_part(place)).collect();
            let rows = net_change.within(place);
            if rows.growth() != 0 && !reads.is_empty() {
                let unit = if place.server.is_database() { "rows" } else { "items" };
                names.insert(format!("the number of {unit} in {}", place.name));
            }
            for new in rows.added() {
                let Some(old) = rows.removed().find(|old| old.key == new.key) else { continue };
                let is_read = |column: &str| {
                    let is_in = |sql: &&str| {
                        sql.contains('*') || words_of(sql).any(|word| word.eq_ignore_ascii_case(column))
                    };
                    reads.iter().any(|read| !place.server.is_database() || is_in(read))
                };
                let moved = new.cells.iter().filter(|cell| old.value(&cell.column) != Some(&cell.value));
                for cell in moved.filter(|cell| is_read(&cell.column)) {
                    names.insert(if place.server.is_database() {
                        new.name_of(&cell.column)
                    } else {
                        place.name.clone()
                    });
                }
            }
        }
        names
    }
}
