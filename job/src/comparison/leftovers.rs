//! Finds signs of a race in what a run leaves outside the servers: its files, and its responses or output.
//!
//! The audit sees no single write to a file, and cannot tell a product from a log. Evidence here therefore makes a
//! trial inconclusive, and never fails it. Everything is compared as lines, in any order:
//!
//! ```text
//!                serial run          trial               doubt
//! payouts.csv    7,ann,500           7,ann,500 twice     a line is repeated
//! count.txt      2                   1                   a line is missing
//! run.txt        took 12 ms          took 30 ms, busy    none: the number varies, and a new line proves nothing
//! response       admitted, refused   admitted twice      a response is repeated
//! ```

use std::collections::BTreeSet;

use super::noise::Noise;
use super::selection::Selection;
use super::verdict::Ambiguity;
use super::work_split::WorkSplit;
use crate::record::exchange::Server;
use crate::record::mask::{Mask, pattern};
use crate::record::serial::SerialRuns;
use crate::record::state::{Cell, Place, Row, Rows, State};

/// The masks under which identical serial runs have the same leftovers.
#[derive(Clone, Default)]
pub(crate) struct LeftoverMasks {
    mask: Mask,
    noise: Noise,
    /// The families of files that no mask makes repeatable. They are left out.
    unstable: BTreeSet<String>,
}

/// Returns a name that a file shares with those that differ from it only in an identifier.
fn family(row: &Row) -> String {
    pattern(&row.place.name)
}

impl LeftoverMasks {
    /// Learns the masks from two sets of serial runs.
    pub(crate) fn learn(mask: Mask, [first, second]: [&SerialRuns; 2]) -> LeftoverMasks {
        let states: Vec<[&State; 2]> =
            first.iter().filter_map(|(order, run)| Some([&run.state, &second.get(order)?.state])).collect();
        let mut masks = LeftoverMasks { mask, ..LeftoverMasks::default() };
        loop {
            let pairs = Vec::from_iter(states.iter().map(|pair| pair.map(|state| masks.apply(state))));
            if masks.noise.learn(&pairs) {
                continue;
            }
            // A file whose number of lines varies keeps the others from being learnt, so it goes first.
            let differences = Vec::from_iter(pairs.iter().map(|[first, second]| first.minus(second)));
            let worst = differences.iter().flat_map(|rows| {
                rows.iter().map(|(row, _)| (rows.within(&row.place).growth() != 0, family(row)))
            });
            match worst.max() {
                Some((_, family)) => masks.unstable.insert(family),
                None => return masks,
            };
        }
    }

    fn apply(&self, state: &State) -> Rows {
        let mut masked = Rows::default();
        for (Row { place, key, .. }, count) in state.leftovers.iter() {
            let place = Place { name: self.mask.text(&place.name), ..*place };
            let key = key.iter().map(|cell| Cell::new(&cell.column, self.mask.text(&cell.value))).collect();
            let mut row = Row { place, key, cells: Vec::new() };
            self.noise.apply(&mut row);
            if !self.unstable.contains(&family(&row)) {
                masked.add(row, count);
            }
        }
        masked
    }
}

/// A trial whose data equals that of a serial order.
pub(crate) struct Leftovers<'l> {
    pub(crate) masks: &'l LeftoverMasks,
    pub(crate) selection: &'l Selection,
    pub(crate) actual: &'l State,
    pub(crate) expected: &'l State,
    /// The serial runs with up to as many instances as the trial. An instance that the order omits can still have
    /// written what every run does, such as a line at its start.
    pub(crate) comparable: Vec<&'l State>,
    pub(crate) work_split: WorkSplit,
    /// Whether both instances have attempted one write. The loser may not have noticed, and have answered as the winner.
    pub(crate) has_lost_write: bool,
}

impl Leftovers<'_> {
    /// Returns the first sign of a race. `allows_repeated_answer` accepts a response or an output that is given twice.
    pub(crate) fn doubt(&self, allows_repeated_answer: bool) -> Option<Ambiguity> {
        let [actual, expected] = [self.actual, self.expected].map(|state| self.masks.apply(state));
        if actual == expected {
            return None;
        }
        let comparable = Vec::from_iter(self.comparable.iter().map(|state| self.masks.apply(state)));
        let count_in = |rows: &Rows, row: &Row| rows.counts.get(row).copied().unwrap_or(0);
        let is_repeated = |(row, count): &(&Row, i64)| {
            let most = comparable.iter().chain([&expected]).map(|rows| count_in(rows, row)).max();
            most.is_some_and(|most| most > 0 && *count > most)
        };
        let repeated = Vec::from_iter(actual.iter().filter(is_repeated).map(|(row, _)| row));
        // Instances that divide a batch rightly write other totals.
        let is_divided = matches!(self.work_split, WorkSplit::Divided | WorkSplit::Contested);
        // A negative count is a prepared line that the serial run removes.
        let is_missing =
            |(row, count): &(&Row, i64)| !is_divided && (count - count_in(&actual, row)) * count.signum() > 0;
        let missing = Vec::from_iter(expected.iter().filter(is_missing).map(|(row, _)| row));

        let file_among = |rows: &[&Row]| {
            let is_compared =
                |row: &&&Row| row.place.server == Server::Files && self.selection.apply(row).is_some();
            rows.iter().find(is_compared).map(|row| row.place.name.clone())
        };
        let repeats_answer = (self.work_split == WorkSplit::Repeated || self.has_lost_write)
            && !allows_repeated_answer
            && repeated.iter().any(|row| row.place.server == Server::Caller);
        file_among(&repeated)
            .map(Ambiguity::RepeatedInFile)
            .or_else(|| file_among(&missing).map(Ambiguity::MissingFromFile))
            .or(repeats_answer.then_some(Ambiguity::RepeatedAnswer))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::record::serial::{Order, SerialRun};
    use crate::settings::Job;

    /// Returns a state with lines such as `name: text`. An empty name stands for the caller.
    fn state(lines: &str) -> State {
        let mut state = State::default();
        for (name, text) in lines.split("; ").filter_map(|line| line.split_once(": ")) {
            state.add_leftover(if name.is_empty() { Server::Caller } else { Server::Files }, name, text, 1);
        }
        state
    }

    #[test]
    fn a_repeated_or_missing_line_is_a_doubt_and_a_varying_or_new_one_is_not() {
        use crate::comparison::leftovers::Ambiguity::{MissingFromFile, RepeatedAnswer, RepeatedInFile};
        use crate::comparison::leftovers::WorkSplit::{Divided, Repeated, Undivided};
        let file = || "a".to_owned();
        for (serial, trial, work_split, expected) in [
            (["a: 7,ann"; 2], "a: 7,ann; a: 7,ann", Undivided, Some(RepeatedInFile(file()))),
            (["a: 7 xk", "a: 7 qz"], "a: 7 mm; a: 7 nn", Undivided, Some(RepeatedInFile(file()))),
            (["a: 2"; 2], "a: 1", Undivided, Some(MissingFromFile(file()))),
            (["a: did 2; a: did 0"; 2], "a: did 1; a: did 1", Divided, None),
            (["a: took 12", "a: took 14"], "a: took 30; a: busy", Undivided, None),
            (["a: 2; b: x", "a: 2; b: x; b: x"], "a: 2; b: x; b: x; b: x", Undivided, None),
            (["a: 2; b: x", "a: 2; b: x; b: x"], "a: 1", Undivided, Some(MissingFromFile(file()))),
            ([": in; : out"; 2], ": in; : in", Repeated, Some(RepeatedAnswer)),
            ([": in; : out"; 2], ": in; : in", Undivided, None),
            ([": ok; : ok"; 2], ": ok; : ok", Repeated, None),
        ] {
            let runs = serial.map(|lines| {
                SerialRuns::from([(
                    Order::of(&[0, 0]),
                    SerialRun { state: state(lines), ..SerialRun::default() },
                )])
            });
            let leftovers = Leftovers {
                masks: &LeftoverMasks::learn(Mask::new(), runs.each_ref()),
                selection: &Selection::of(&Job::default()),
                actual: &state(trial),
                expected: &state(serial[0]),
                comparable: Vec::new(),
                work_split,
                has_lost_write: false,
            };
            assert_eq!(leftovers.doubt(false), expected, "{trial}");
        }
    }
}
