//! Reduces a state to the data that two correct runs have in common.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use fencepost_logs::internal::pattern;
use fencepost_scenarios::internal::job::{Difference, Job};

use super::difference::differences;
use super::hold::Hold;
use super::noise::Noise;
use super::selection::Selection;
use super::trace::Trace;
use crate::job::record::ServerInfo;
use crate::job::record::mask::{Mask, SERIAL_ID, pattern, without_times};
use crate::job::record::serial::{ClockAdvance, Order, SerialRun, SerialRuns};
use crate::job::record::state::{Cell, Place, Row, Rows, State};

/// The seconds by which a run with a pause may end later than a serial run, measured from a time that it has stored.
const LAG_MAX: f64 = 60.0;

/// The values of each column and key, by its name.
type Values = BTreeMap<String, BTreeSet<String>>;

pub(crate) struct Normaliser {
    pub(crate) mask: Mask,
    pub(crate) selection: Selection,
    pub(crate) noise: Noise,
    /// The records of locks and heartbeats, as [`identity`] describes them, and the channels that wake the job's instances.
    coordination: BTreeSet<(Place, Vec<String>)>,
    /// The names of the columns that belong to a lock, and of those that a sequence fills.
    lock_columns: BTreeSet<String>,
    serial_columns: BTreeSet<String>,
    /// The names of the columns and keys whose values repeat in serial runs, so that they are not masked.
    exact: BTreeSet<String>,
    /// Whether times are compared to five minutes, instead of one hour.
    is_precise: bool,
    /// The longest lifetime of the keys and fields of each pattern.
    lifetimes: BTreeMap<String, Duration>,
    /// The lifetime up to which a key may or may not have expired at the end of a serial run.
    transient: Duration,
    /// The names of what has been left out.
    pub(crate) excluded: RefCell<BTreeSet<String>>,
}

/// Returns what a record has in common with that of another instance.
fn identity(row: &Row) -> (Place, Vec<String>) {
    let key = row.key.iter().filter(|_| row.place.server.is_database());
    (row.place.generalised(), key.map(|cell| pattern(&cell.value)).collect())
}

/// Returns the values of each column and key in some serial runs.
pub(crate) fn values_in<'s>(runs: impl Iterator<Item = &'s SerialRun>) -> Values {
    let mut values = Values::new();
    for row in runs.flat_map(|serial| serial.state.rows.added()) {
        for Cell { column, value } in row.all_cells() {
            values.entry(row.name_of(column)).or_default().insert(value.clone());
        }
    }
    values
}

impl Normaliser {
    /// Returns a normaliser that knows nothing of the job but its settings.
    pub(crate) fn plain(mask: Mask, job: &Job) -> Normaliser {
        let (noise, coordination, lock_columns, serial_columns, exact, lifetimes, transient, excluded) =
            Default::default();
        let selection = Selection::of(job);
        Normaliser {
            mask,
            selection,
            noise,
            coordination,
            lock_columns,
            serial_columns,
            exact,
            is_precise: false,
            lifetimes,
            transient,
            excluded,
        }
    }

    /// Learns from instances that ran alone, and from the states that they left.
    pub(crate) fn new(
        mask: Mask,
        job: &Job,
        traces: &[Trace],
        ends: &SerialRuns,
        ServerInfo { subscriptions, partitions, .. }: &ServerInfo,
    ) -> Normaliser {
        let mut normaliser = Normaliser { is_precise: true, ..Normaliser::plain(mask, job) };
        normaliser.selection.partitions.clone_from(partitions);
        let lasting = BTreeSet::from_iter(
            ends.values().flat_map(|serial| serial.state.rows.iter()).map(|(row, _)| identity(row)),
        );
        let is_heard = |place: &Place| {
            place.server.is_channel() && subscriptions.iter().any(|name| pattern(name) == place.bare_name())
        };
        normaliser.coordination.extend(lasting.iter().filter(|(place, _)| is_heard(place)).cloned());
        for trace in traces {
            for (name, lifetime) in trace.observations.values().flatten().flat_map(|state| &state.lifetimes) {
                let longest = normaliser.lifetimes.entry(pattern(name)).or_default();
                *longest = *lifetime.max(longest);
            }
            trace.holds.iter().for_each(|hold| normaliser.leave_out(hold, trace, &lasting));
        }
        for SerialRun { state, .. } in ends.values() {
            normaliser.transient = normaliser.transient.max(state.age * 3 / 2);
            normaliser.serial_columns.extend(state.serial_columns.iter().cloned());
        }
        // Two quick runs can fall into the same second.
        let is_present = |value: &String| {
            let mut distances = ends.values().flat_map(|serial| mask.times_after(serial.state.time, value));
            distances.any(|seconds| (-120.0..2.0).contains(&seconds))
        };
        let fixed = values_in(ends.values()).into_iter().filter(|(_, values)| !values.iter().any(is_present));
        normaliser.exact = fixed.map(|(name, _)| name).collect();
        normaliser
    }

    /// Leaves out a lock, or a record that would expire if a crash left it behind.
    fn leave_out(&mut self, hold: &Hold, trace: &Trace, lasting: &BTreeSet<(Place, Vec<String>)>) {
        let Some(row) = &hold.row else { return };
        if hold.is_deleted && (hold.is_lock() || hold.is_timed()) && !lasting.contains(&identity(row)) {
            self.coordination.insert(identity(row));
        } else if hold.is_lock() && !hold.is_deleted && row.place.server.is_database() {
            self.lock_columns.extend(hold.volatile.iter().map(|column| row.name_of(column)));
        }
        // A release that changes nothing else sends its message to wake the waiters.
        if let Some([before, after]) =
            hold.to.filter(|_| hold.is_lock()).and_then(|index| trace.observations.get(&index))
        {
            let changes = after.rows.minus(&before.rows);
            if changes.added().all(|other| other.place.server.is_channel()) {
                self.coordination.extend(changes.added().map(identity));
            }
        }
    }

    /// Returns the data of each order that is in both sets of serial runs.
    fn pairs(&self, [first, second]: [&SerialRuns; 2]) -> Vec<[Rows; 2]> {
        let pair = |(order, serial): (&Order, &SerialRun)| {
            let states = [&serial.state, &second.get(order)?.state];
            Some(states.map(|state| self.normalise(state, &self.with_real_time(order.skipped(), states))))
        };
        first.iter().filter_map(pair).collect()
    }

    /// Adds the time by which some runs have taken longer than the first serial runs did.
    pub(crate) fn with_real_time(&self, skipped: ClockAdvance, [first, second]: [&State; 2]) -> ClockAdvance {
        ClockAdvance {
            length: skipped.length + first.age.max(second.age).saturating_sub(self.transient),
            ..skipped
        }
    }

    pub(crate) fn disagreement(&self, runs: [&SerialRuns; 2]) -> Vec<Difference> {
        self.pairs(runs).iter().flat_map(|[first, second]| differences(second, first)).collect()
    }

    /// Masks as little as makes two sets of serial runs agree, and returns the differences that remain.
    /// A run that has passed would pass again.
    pub(crate) fn reconcile(&mut self, runs: [&SerialRuns; 2]) -> Vec<Difference> {
        let is_common = |order: &Order| runs.iter().all(|serial_runs| serial_runs.contains_key(order));
        let [first, second] = runs.map(|serial_runs| {
            values_in(serial_runs.iter().filter(|(order, _)| is_common(order)).map(|(_, serial)| serial))
        });
        self.exact.retain(|name| first.get(name) == second.get(name));
        let (count, was_wide) =
            (self.disagreement(runs).len(), std::mem::replace(&mut self.mask.is_wide, true));
        self.mask.is_wide = was_wide || self.disagreement(runs).len() < count;
        let (count, was_precise) = (self.disagreement(runs).len(), std::mem::take(&mut self.is_precise));
        self.is_precise = was_precise && self.disagreement(runs).len() >= count;
        loop {
            let pairs = self.pairs(runs);
            if !self.noise.learn(&pairs) {
                return self.disagreement(runs);
            }
        }
    }

    pub(crate) fn is_transient(&self, row: &Row) -> bool {
        row.lifetime_names()
            .any(|name| self.lifetimes.get(&pattern(&name)).is_some_and(|length| *length <= self.transient))
    }

    /// Returns `true` if a key or one of its fields is no longer compared after a clock advance. Its name can have masked parts.
    pub(crate) fn expires_within(&self, key: &str, clock_advance: &ClockAdvance) -> bool {
        let parts = Vec::from_iter(pattern!("<[^>]*>").split(key).map(|part| regex::escape(&pattern(part))));
        let key_or_field = regex::Regex::new(&format!("^{}(?: |$)", parts.join(".*")));
        let mut brief =
            self.lifetimes.iter().filter(|(_, length)| **length <= self.transient + clock_advance.length);
        brief.any(|(name, _)| key_or_field.as_ref().is_ok_and(|names| names.is_match(name)))
    }

    fn exclude(&self, name: &str) -> bool {
        self.excluded.borrow_mut().insert(self.mask.text(name));
        true
    }

    /// Returns the data of a state. `clock_advance` is the time that has been skipped on the way to it.
    pub(crate) fn normalise(&self, state: &State, clock_advance: &ClockAdvance) -> Rows {
        self.normalise_at(state, clock_advance, state.time)
    }

    /// Returns the number of different identifiers and codes that the masks hide in the compared data.
    pub(crate) fn count_random_values(&self, state: &State, clock_advance: &ClockAdvance) -> usize {
        let codes_in = |rows: &Rows| {
            let texts = rows.added().flat_map(Row::all_cells).map(|cell| without_times(&cell.value));
            let text = Vec::from_iter(texts).join(" ");
            let words = pattern!(r"[\w.+/-]{6,}").find_iter(&text).map(|word| word.as_str().to_owned());
            // A measurement is no identifier.
            BTreeSet::from_iter(words.filter(|word| !word.contains('.') || word.parse::<f64>().is_err()))
        };
        let view = self.normalise(state, clock_advance);
        let places = view.places();
        let compared = state.rows.added().filter(|row| places.contains(&row.place));
        let unmasked = Vec::from_iter(compared.filter_map(|row| Some((self.selection.apply(row)?, 1))));
        codes_in(&unmasked.into()).difference(&codes_in(&view)).count()
    }

    /// Returns `true` if two states differ only because a time lies at the edge of a step of five minutes.
    pub(crate) fn differ_by_rounding(&self, states: [&State; 2], clock_advance: &ClockAdvance) -> bool {
        let [first, second] =
            states.map(|state| self.normalise_at(state, clock_advance, state.time - LAG_MAX));
        first == second
    }

    /// Returns the masked place and key of each changed row, whether or not it is compared.
    pub(crate) fn identities(&self, changes: &Rows) -> Rows {
        let bare = |(row, _): (&Row, i64)| {
            (
                self.masked(
                    Row { cells: Vec::new(), ..row.clone() },
                    changes,
                    &self.serial_columns,
                    self.mask,
                ),
                1,
            )
        };
        Vec::from_iter(changes.iter().map(bare)).into()
    }

    fn normalise_at(&self, state: &State, clock_advance: &ClockAdvance, end: f64) -> Rows {
        let mut view = Rows::default();
        let age = if clock_advance.places.is_empty() { Duration::ZERO } else { clock_advance.length };
        for (row, count) in state.rows.iter() {
            let Some(mut kept) = self.selection.apply(row) else { continue };
            let lifetime = row.lifetime_names().find_map(|name| {
                let left = state.lifetimes.get(&name);
                self.lifetimes.get(&pattern(&name)).filter(|_| count < 0 || left.is_some()).or(left)
            });
            if lifetime.is_some_and(|length| *length <= self.transient + clock_advance.length)
                || self.coordination.contains(&identity(row))
            {
                self.exclude(&row.place.name);
                continue;
            }
            let is_of_lock = |name: String| {
                row.place.server.is_database() && self.lock_columns.contains(&name) && self.exclude(&name)
            };
            kept.cells.retain(|cell| !is_of_lock(row.name_of(&cell.column)));
            let mask = match clock_advance.places.contains(&row.place.generalised()) {
                true => Mask { age, ..self.mask },
                false => Mask { age, run_end: self.is_precise.then_some(end), ..self.mask },
            };
            view.add(self.masked(kept, &state.rows, &state.serial_columns, mask), count);
        }
        view
    }

    fn masked(&self, row: Row, all: &Rows, serial_columns: &BTreeSet<String>, mask: Mask) -> Row {
        let is_aged = mask.run_end.is_none() && !mask.age.is_zero();
        let cell = |Cell { column, value }: &Cell| {
            let name = row.name_of(column);
            let is_prepared =
                || all.removed().any(|old| old.place == row.place && old.value(column) == Some(value));
            let text = match serial_columns.contains(&name) && !is_prepared() {
                true => SERIAL_ID.to_owned(),
                false if self.exact.contains(&name) && !is_aged => value.clone(),
                false => mask.text(value),
            };
            Cell::new(column, text)
        };
        let name = if row.place.server.is_database() {
            row.place.name.clone()
        } else {
            self.mask.text(&row.place.name)
        };
        let [key, cells] = [&row.key, &row.cells].map(|cells| cells.iter().map(cell).collect());
        let mut masked = Row { place: Place { name, ..row.place }, key, cells };
        self.noise.apply(&mut masked);
        masked
    }
}
