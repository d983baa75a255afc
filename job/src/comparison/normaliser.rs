//! Reduces the servers' state to the data that any two correct runs have in common.
//!
//! Two correct runs never leave identical bytes, so every comparison is between normalised states:
//!
//! ```text
//! as stored                                             normalised
//! lock:1 = 4f2a                                         (left out: a lock)
//! entries: id 17, amount -10, at 2026-03-01 12:00:07    entries: id <id>, amount -10, at <time>
//! entries: reference xk3                                entries: reference <varies>
//! ```
//!
//! Each mask could hide damage, so the normaliser masks as little as it can. The calibration builds it from
//! serial runs with [`Normaliser::new`], which assumes that values are repeatable. [`Normaliser::reconcile`]
//! then masks more until two sets of identical serial runs agree.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::time::Duration;

use fencepost_input::pattern::pattern;

use super::difference::differences;
use super::hold::Hold;
use super::leftovers::LeftoverMasks;
use super::links::{Links, MaskedRow, RECORDS_MAX, WrongLinks};
use super::noise::Noise;
use super::selection::Selection;
use super::trace::Trace;
use crate::record::ServerInfo;
use crate::record::exchange::Server;
use crate::record::mask::{Mask, SERIAL_ID, pattern};
use crate::record::serial::{ClockAdvance, Order, SerialRun, SerialRuns};
use crate::record::state::{Cell, Place, Row, Rows, State};
use crate::result::Difference;
use crate::settings::Job;

/// The seconds by which a run with a pause may end later than a serial run, measured from a time that it has
/// stored. It must exceed a usual pause, and stay well below the five minutes to which times are compared.
const LAG_MAX: f64 = 60.0;

/// The seconds from the end of a serial run within which a stored time is taken for the time of that run. The
/// range must reach back to the start of the run, and allows for a time that was rounded up to the next
/// second.
const CURRENT_TIMES: Range<f64> = -120.0..2.0;

/// The description of a record that stays the same from one instance to the next, such as the key `lock:#`.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Identity {
    /// The table, or the pattern of the Redis key or channel.
    place: Place,
    /// The pattern of each cell of the primary key. It is empty outside a database.
    key: Vec<String>,
}

/// The values of each column and key, by its name.
type Values = BTreeMap<String, BTreeSet<String>>;

/// The rules, learnt from serial runs, for which data is compared and which values are masked.
#[derive(Clone)]
pub(crate) struct Normaliser {
    /// The mask for values that their form gives away: times, UUIDs and long hexadecimal numbers.
    pub(crate) mask: Mask,
    pub(crate) selection: Selection,
    /// The mask for any other words that differ between identical serial runs.
    pub(crate) noise: Noise,
    /// The columns whose masked values refer to each other.
    links: Links,
    /// The masks for files and responses.
    pub(crate) leftovers: LeftoverMasks,
    /// The records of locks, heartbeats and fixed windows, and the channels that wake the job's instances.
    /// They are left out, because they rightly depend on the interleaving.
    coordination: BTreeSet<Identity>,
    /// The names of the columns that hold a lock in a row of data, such as `tasks.locked_by`. They are left
    /// out too.
    lock_columns: BTreeSet<String>,
    /// The names of the columns that a sequence fills.
    serial_columns: BTreeSet<String>,
    /// The names of the columns and keys whose values repeat in serial runs, so that they are not masked.
    exact: BTreeSet<String>,
    /// Whether the times of the next hour are compared to five minutes, instead of one hour.
    is_precise: bool,
    /// The longest lifetime of the keys and fields of each pattern.
    lifetimes: BTreeMap<String, Duration>,
    /// The lifetime up to which a key may or may not have expired at the end of a serial run.
    transient: Duration,
    /// The names of the places and columns that have been left out so far, for the report.
    pub(crate) excluded: RefCell<BTreeSet<String>>,
}

/// Returns the description that a record shares with the same record of another instance.
fn identity(row: &Row) -> Identity {
    let key = row.key.iter().filter(|_| row.place.server.is_database());
    Identity { place: row.place.generalised(), key: key.map(|cell| pattern(&cell.value)).collect() }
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
            links: Links::default(),
            leftovers: LeftoverMasks::default(),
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

    /// Learns the job's locks, lifetimes and repeatable values from its traces and serial runs.
    pub(crate) fn new(
        mask: Mask,
        job: &Job,
        traces: &[Trace],
        serial_runs: &SerialRuns,
        ServerInfo { subscriptions, partitions, .. }: &ServerInfo,
    ) -> Normaliser {
        let mut normaliser = Normaliser { is_precise: true, ..Normaliser::plain(mask, job) };
        normaliser.selection.partitions.clone_from(partitions);
        // A record that outlives a serial run is data, even if the job sometimes deletes one like it.
        let surviving: BTreeSet<_> = serial_runs
            .values()
            .flat_map(|serial| serial.state.rows.iter())
            .map(|(row, _)| identity(row))
            .collect();
        // Messages to which the job itself listens only wake its other instances.
        let is_subscribed = |place: &Place| {
            place.server.is_channel() && subscriptions.iter().any(|name| pattern(name) == place.bare_name())
        };
        normaliser
            .coordination
            .extend(surviving.iter().filter(|record| is_subscribed(&record.place)).cloned());
        // The count of a fixed window starts again whenever the clock says so, and so cannot be compared
        // between runs. If the job changes nothing else, a comparison that may need repeating is still better
        // than none.
        let changes = || {
            serial_runs.values().flat_map(|serial| serial.state.rows.added().map(|row| (row, &serial.state)))
        };
        let is_of_window = |(row, state): &(&Row, &State)| {
            state.lifetimes.contains_key(&row.place.name) && mask.has_current_period(&row.place.name)
        };
        if !changes().all(|change| is_of_window(&change)) {
            normaliser.coordination.extend(changes().filter(is_of_window).map(|(row, _)| identity(row)));
        }

        for trace in traces {
            for (name, lifetime) in trace.observations.values().flatten().flat_map(|state| &state.lifetimes) {
                let longest = normaliser.lifetimes.entry(pattern(name)).or_default();
                *longest = *lifetime.max(longest);
            }
            for hold in &trace.holds {
                normaliser.exclude_hold(hold, trace, &surviving);
            }
        }
        for SerialRun { state, .. } in serial_runs.values() {
            // A key that lives no longer than a run may be gone at its end. The extra half is a margin for a
            // slower run.
            normaliser.transient = normaliser.transient.max(state.age * 3 / 2);
            normaliser.serial_columns.extend(state.serial_columns.iter().cloned());
        }
        // All values start as exact, and `reconcile` removes those that differ between runs. The current time
        // must be removed here, because two quick runs can fall into the same second and seem to repeat it.
        let is_current_time = |value: &String| {
            let mut offsets =
                serial_runs.values().flat_map(|serial| mask.times_after(serial.state.time, value));
            offsets.any(|seconds| CURRENT_TIMES.contains(&seconds))
        };
        normaliser.exact = values_in(serial_runs.values())
            .into_iter()
            .filter(|(_, values)| !values.iter().any(is_current_time))
            .map(|(name, _)| name)
            .collect();
        normaliser
    }

    /// Leaves a hold out of the comparison if it is a lock, or a record with a time that the job deletes
    /// again, such as a heartbeat. A crash leaves those behind without any damage to the data.
    fn exclude_hold(&mut self, hold: &Hold, trace: &Trace, surviving: &BTreeSet<Identity>) {
        let Some(row) = &hold.row else { return };
        if hold.is_deleted && (hold.is_lock() || hold.is_timed()) && !surviving.contains(&identity(row)) {
            self.coordination.insert(identity(row));
        } else if hold.is_lock() && !hold.is_deleted && row.place.server.is_database() {
            // The lock is part of a row that stays, so the other columns of that row still count.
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

    /// Applies `view` to the states from both sets of serial runs, for each order that is in both.
    fn pairs<T>(
        &self,
        [first, second]: [&SerialRuns; 2],
        view: fn(&Self, &State, &ClockAdvance) -> T,
    ) -> Vec<[T; 2]> {
        let pair = |(order, serial): (&Order, &SerialRun)| {
            let states = [&serial.state, &second.get(order)?.state];
            Some(states.map(|state| view(self, state, &self.with_real_time(order.skipped(), states))))
        };
        first.iter().filter_map(pair).collect()
    }

    /// Adds to skipped time the real time by which the slower of two runs has exceeded the length of a usual
    /// serial run. Keys expire during a real wait too.
    pub(crate) fn with_real_time(&self, skipped: ClockAdvance, [first, second]: [&State; 2]) -> ClockAdvance {
        ClockAdvance {
            length: skipped.length + first.age.max(second.age).saturating_sub(self.transient),
            ..skipped
        }
    }

    /// Returns the differences between two sets of serial runs, order by order.
    pub(crate) fn disagreement(&self, runs: [&SerialRuns; 2]) -> Vec<Difference> {
        let pairs = self.pairs(runs, Self::normalise);
        let found: Vec<_> = pairs.iter().flat_map(|[first, second]| differences(second, first)).collect();
        if found.is_empty() { self.unstable_links(runs) } else { found }
    }

    /// Returns the links that differ between two sets of serial runs whose masked data is equal.
    fn unstable_links(&self, runs: [&SerialRuns; 2]) -> Vec<Difference> {
        let pairs = self.pairs(runs, Self::records);
        pairs.iter().flat_map(|[first, second]| self.links.compare(second, first, true).differences).collect()
    }

    /// Learns the links between masked values from the warm-up and a second set of serial runs, once those
    /// agree.
    pub(crate) fn learn_links(&mut self, runs: [&SerialRuns; 2]) {
        self.links = Links::learn(&self.pairs(runs, Self::records));
        self.forget_unstable_links(runs);
    }

    fn forget_unstable_links(&mut self, runs: [&SerialRuns; 2]) {
        for difference in self.unstable_links(runs) {
            self.links.forget(&difference.place);
        }
    }

    /// Returns the links in which a trial's state differs from a serial one with the same masked data. See
    /// [`Links::compare`] for `within_slots`.
    pub(crate) fn wrong_links(
        &self,
        states: [&State; 2],
        clock_advance: &ClockAdvance,
        within_slots: bool,
    ) -> WrongLinks {
        let [actual, expected] = states.map(|state| self.records(state, clock_advance));
        self.links.compare(&actual, &expected, within_slots)
    }

    /// Masks as little as makes two sets of serial runs agree, and returns the differences that remain.
    ///
    /// It only ever masks more, so a trial that has passed would pass again. The steps go from the most
    /// specific mask to the most general.
    pub(crate) fn reconcile(&mut self, runs: [&SerialRuns; 2]) -> Vec<Difference> {
        let is_common = |order: &Order| runs.iter().all(|serial_runs| serial_runs.contains_key(order));
        let [first, second] = runs.map(|serial_runs| {
            values_in(serial_runs.iter().filter(|(order, _)| is_common(order)).map(|(_, serial)| serial))
        });
        // 1. Mask the times and random identifiers in each column whose values did not repeat.
        self.exact.retain(|name| first.get(name) == second.get(name));
        // 2. Take numbers in the far future for Unix times, if that removes a difference.
        let differences_before = self.disagreement(runs).len();
        let was_wide = std::mem::replace(&mut self.mask.is_wide, true);
        self.mask.is_wide = was_wide || self.disagreement(runs).len() < differences_before;
        // 3. Compare times only to the hour, if that removes a difference.
        let differences_before = self.disagreement(runs).len();
        let was_precise = std::mem::take(&mut self.is_precise);
        self.is_precise = was_precise && self.disagreement(runs).len() >= differences_before;
        // 4. Mask any other words that differ.
        loop {
            let pairs = self.pairs(runs, Self::normalise);
            if !self.noise.learn(&pairs) {
                break;
            }
        }
        // A record that is rewritten with only a new time cancels out above, so its encoding has not been seen.
        let records = self.pairs(runs, Self::records).into_iter().flatten().flatten();
        let written = Rows::from(Vec::from_iter(records.map(|record| (record.masked, 1))));
        self.noise.learn(&[[written.clone(), written]]);
        // 5. Leave out the links that differ.
        self.forget_unstable_links(runs);
        self.disagreement(runs)
    }

    /// Returns `true` if a Redis key or field expires so soon that it may be gone at the end of a serial run.
    pub(crate) fn is_transient(&self, row: &Row) -> bool {
        row.lifetime_names()
            .any(|name| self.lifetimes.get(&pattern(&name)).is_some_and(|length| *length <= self.transient))
    }

    /// Returns `true` if a key or one of its fields is no longer compared after a clock advance. Its name can
    /// have masked parts.
    pub(crate) fn expires_within(&self, key: &str, clock_advance: &ClockAdvance) -> bool {
        // A masked part, such as `<uuid>`, matches anything. The name of a field follows its key after a
        // space.
        let literal_parts: Vec<_> =
            pattern!("<[^>]*>").split(key).map(|part| regex::escape(&pattern(part))).collect();
        let key_or_field = regex::Regex::new(&format!("^{}(?: |$)", literal_parts.join(".*")));
        let mut expiring =
            self.lifetimes.iter().filter(|(_, length)| **length <= self.transient + clock_advance.for_keys());
        expiring.any(|(name, _)| key_or_field.as_ref().is_ok_and(|names| names.is_match(name)))
    }

    /// Records for the report that a place or a column has been left out.
    fn record_exclusion(&self, name: &str) {
        self.excluded.borrow_mut().insert(self.mask.text(name));
    }

    /// Returns the data of a state that is compared, with its masks. `clock_advance` is the time that has
    /// been skipped on the way to it.
    pub(crate) fn normalise(&self, state: &State, clock_advance: &ClockAdvance) -> Rows {
        self.normalise_at(state, clock_advance, state.time)
    }

    /// Returns a difference for each compared key that expires in only one of two states with equal data.
    pub(crate) fn wrong_lifetimes(
        &self,
        states: [&State; 2],
        clock_advance: &ClockAdvance,
    ) -> Vec<Difference> {
        if states.iter().all(|state| state.lifetimes.is_empty()) {
            return Vec::new();
        }
        // A state has no row for a key with its prepared value, whose lifetime can still have been removed.
        let changed: BTreeSet<&str> =
            states.iter().flat_map(|state| state.rows.places()).map(|place| place.name.as_str()).collect();
        let is_unchanged = |name: &&String| {
            !changed.contains(name.as_str())
                && !name.match_indices(' ').any(|(at, _)| changed.contains(&name[..at]))
        };
        let unchanged: BTreeSet<&String> =
            states.iter().flat_map(|state| state.lifetimes.keys()).filter(is_unchanged).collect();
        let [actual, expected] = states.map(|state| {
            let mut state = state.clone();
            for name in &unchanged {
                let place = Place { server: Server::Redis, name: (*name).clone() };
                state.rows.add(Row { place, key: Vec::new(), cells: vec![Cell::new("value", "")] }, 1);
            }
            let mut keys = BTreeMap::<String, (Place, bool)>::new();
            self.visit_compared(&state, clock_advance, state.time, |stored, masked, count| {
                if count > 0 && stored.place.server == Server::Redis {
                    let (_, expires) = keys.entry(stored.place.name.clone()).or_insert((masked.place, false));
                    *expires |= stored.lifetime_names().any(|name| state.lifetimes.contains_key(&name));
                }
            });
            let describe = |(place, expires)| {
                let lifetime = Cell::new("value", if expires { "set to expire" } else { "permanent" });
                (Row { place, key: Vec::new(), cells: vec![lifetime] }, 1)
            };
            Rows::from(Vec::from_iter(keys.into_values().map(describe)))
        });
        differences(&actual, &expected).into_iter().filter(|difference| !difference.is_count).collect()
    }

    /// Returns each compared record that a run has added or changed, or none if there are too many.
    fn records(&self, state: &State, clock_advance: &ClockAdvance) -> Vec<MaskedRow> {
        let mut records = Vec::new();
        self.visit_compared(state, clock_advance, state.time, |stored, masked, count| {
            let copies = (0..count).take(RECORDS_MAX + 1);
            records.extend(copies.map(|_| MaskedRow { stored: stored.clone(), masked: masked.clone() }));
        });
        if records.len() > RECORDS_MAX { Vec::new() } else { records }
    }

    /// Returns `true` if two states are equal once the five-minute steps of their times are shifted by
    /// [`LAG_MAX`].
    ///
    /// Those steps count from the end of the run. A trial that waits ends later, which can move a correct
    /// deadline into the previous step.
    pub(crate) fn differ_by_rounding(&self, states: [&State; 2], clock_advance: &ClockAdvance) -> bool {
        let [first, second] =
            states.map(|state| self.normalise_at(state, clock_advance, state.time - LAG_MAX));
        first == second
    }

    /// Returns the masked place and key of each changed row, whether or not it is compared.
    pub(crate) fn identities(&self, changes: &Rows) -> Rows {
        let mut identities = Rows::default();
        for (row, _) in changes.iter() {
            let without_values = Row { cells: Vec::new(), ..row.clone() };
            identities.add(self.masked(&without_values, changes, &self.serial_columns, self.mask), 1);
        }
        identities
    }

    /// Normalises a state whose run is taken to have ended at `end`, in seconds since the Unix epoch.
    fn normalise_at(&self, state: &State, clock_advance: &ClockAdvance, end: f64) -> Rows {
        let mut data = Rows::default();
        self.visit_compared(state, clock_advance, end, |_, masked, count| data.add(masked, count));
        data
    }

    /// Calls `visit` with each compared row as it is stored, with its masked form, and with its count.
    fn visit_compared(
        &self,
        state: &State,
        clock_advance: &ClockAdvance,
        end: f64,
        mut visit: impl FnMut(&Row, Row, i64),
    ) {
        // The time by which the audit has moved stored times back. An advance without places has only
        // shortened lifetimes.
        let age = if clock_advance.places.is_empty() { Duration::ZERO } else { clock_advance.length };
        for (row, count) in state.rows.iter() {
            let Some(mut kept) = self.selection.apply(row) else { continue };
            // The full lifetime is the same in each run, while the remainder depends on when the key was
            // written. It applies if the key still expires, or if the row is one that has been removed.
            let lifetime = row.lifetime_names().find_map(|name| {
                let remaining = state.lifetimes.get(&name);
                let full = self.lifetimes.get(&pattern(&name));
                full.filter(|_| count < 0 || remaining.is_some()).or(remaining)
            });
            // The presence of a key that could have expired by now depends only on timing.
            if lifetime.is_some_and(|length| *length <= self.transient + clock_advance.for_keys())
                || self.coordination.contains(&identity(row))
            {
                self.record_exclusion(&row.place.name);
                continue;
            }
            kept.cells.retain(|cell| {
                let name = row.name_of(&cell.column);
                let is_lock_column = row.place.server.is_database() && self.lock_columns.contains(&name);
                if is_lock_column {
                    self.record_exclusion(&name);
                }
                !is_lock_column
            });
            // Where the audit has moved times back, they cannot be compared to five minutes.
            let mask = match clock_advance.places.contains(&row.place.generalised()) {
                true => Mask { age, ..self.mask },
                false => Mask { age, run_end: self.is_precise.then_some(end), ..self.mask },
            };
            visit(&kept, self.masked(&kept, &state.rows, &state.serial_columns, mask), count);
        }
    }

    /// Returns a row with its values and its name masked. `all` is the set of changes to which it belongs.
    fn masked(&self, row: &Row, all: &Rows, serial_columns: &BTreeSet<String>, mask: Mask) -> Row {
        // A time that the audit may have moved is not exact, even if serial runs repeat it.
        let is_aged = mask.run_end.is_none() && !mask.age.is_zero();
        let mask_cell = |Cell { column, value }: &Cell| {
            let name = row.name_of(column);
            // A rollback leaves a gap in a sequence, so new IDs are masked. The ID of a prepared row is
            // fixed, and says which row has changed.
            let is_prepared =
                || all.removed().any(|old| old.place == row.place && old.value(column) == Some(value));
            let text = match serial_columns.contains(&name) && !is_prepared() {
                true => SERIAL_ID.to_owned(),
                false if self.exact.contains(&name) && !is_aged => value.clone(),
                false => mask.text(value),
            };
            Cell::new(column, text)
        };
        // The name of a key, channel or path can contain an identifier or a time.
        let name = if row.place.server.is_database() {
            row.place.name.clone()
        } else {
            self.mask.text(&row.place.name)
        };
        let [key, cells] = [&row.key, &row.cells].map(|cells| cells.iter().map(mask_cell).collect());
        let mut masked = Row { place: Place { name, ..row.place }, key, cells };
        self.noise.apply(&mut masked);
        masked
    }
}
