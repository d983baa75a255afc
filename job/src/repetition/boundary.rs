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

use fencepost_input::pattern::pattern;
use fencepost_servers::wire::Answer;

use crate::comparison::normaliser::Normaliser;
use crate::comparison::stale_read::SharedRead;
use crate::record::Ending;
use crate::record::exchange::{Exchange, words_of};
use crate::record::mask::without_times;
use crate::record::serial::{ClockAdvance, SerialRun};
use crate::record::state::{Cell, Place, Rows};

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

    /// Returns the name of a value that one of the `shared` reads has seen stale, and that the runs were still changing
    /// when the series was cut off, such as "accounts.balance" or "the number of rows in projects".
    pub(super) fn moving_value(&self, shared: &BTreeSet<SharedRead>) -> Option<String> {
        let mut change = Rows::default();
        let latest = self.changes.iter().rev().take(2);
        latest.flat_map(Rows::iter).for_each(|(row, count)| change.add(row.clone(), count));
        let stale_value = |shared: &SharedRead, [earlier, run]: [&SerialRun; 2]| {
            let read = run.exchanges.iter().rfind(|sent| sent.id.fingerprint == shared.fingerprint)?;
            let before = earlier.exchanges.iter().find(|sent| sent.id == read.id)?;
            let has_moved = without_times(&before.response) != without_times(&read.response);
            // A query such as `SELECT count(*) < 100` has the same response until the limit.
            let is_compared = shared.overlaps && pattern!(r"[^<-]>|<[^>]").is_match(&shared.fingerprint);
            let writes =
                run.exchanges.iter().filter(|sent| shared.later_writes.contains(&sent.id.fingerprint));
            let mut places = change.places().into_iter().filter(|_| has_moved || is_compared);
            places.find_map(|place| {
                unguarded_value(&change.within(place), place, read, writes.clone(), has_moved)
            })
        };
        // A response that changes at a boundary shows a limit, at which the instances are raced.
        let raced = self.boundaries();
        // With a rival or with placeholders, the same program runs at every second turn.
        let pairs = self.runs.windows(3).enumerate().rev();
        pairs
            .filter(|(first, _)| !raced.contains(first) && !raced.contains(&(first + 1)))
            .take(2)
            .map(|(_, runs)| [&runs[0], &runs[2]])
            .flat_map(|pair| shared.iter().map(move |read| (read, pair)))
            .find_map(|(read, pair)| stale_value(read, pair))
    }
}

/// Returns the name of a value in the `changes` to a place that a request reads, unless the condition of one of the
/// `writes` tests it again, as in `UPDATE ... WHERE stock > 0`. `has_moved` says that the response changes too.
fn unguarded_value<'e>(
    changes: &Rows,
    place: &Place,
    read: &Exchange,
    writes: impl Iterator<Item = &'e Exchange>,
    has_moved: bool,
) -> Option<String> {
    let query = read.read_part(place)?;
    let names = |sql: &str, word: &str| words_of(sql).any(|own| own.eq_ignore_ascii_case(word));
    // A Redis command has no condition on a number or a length, and a script may only append, as a queue's does.
    if !place.server.is_database() {
        return has_moved.then(|| place.name.clone());
    }
    // What a write returns is no condition.
    let conditions =
        Vec::from_iter(writes.filter_map(|write| write.read_part(place)?.split(" returning ").next()));
    let moved = changes.added().flat_map(|new| {
        let old = changes.removed().find(|old| old.key == new.key);
        let differs = move |cell: &&Cell| old.is_some_and(|old| old.value(&cell.column) != Some(&cell.value));
        new.cells.iter().filter(differs).map(move |cell| (new, &cell.column))
    });
    let moved =
        Vec::from_iter(moved.filter(|(_, column)| has_moved && query.contains('*') || names(query, column)));
    if moved.iter().any(|(_, column)| conditions.iter().any(|condition| names(condition, column))) {
        return None;
    }
    let is_counted = changes.growth() != 0 && (has_moved || names(query, "count") || names(query, "sum"));
    let rows = || is_counted.then(|| format!("the number of rows in {}", place.name));
    moved.first().map(|(row, column)| row.name_of(column)).or_else(rows)
}
