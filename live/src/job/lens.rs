//! Reduces a state to the data that two correct runs have in common.

use std::cell::{Cell as Flag, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use regex::Regex;
use serde_json::Value;

use super::exchange::Server;
use super::mask::{Mask, pattern};
use super::serial::{Serial, States};
use super::servers::Gap;
use super::state::{Cell, Place, Row, Rows, State};
use super::trace::Trace;

/// The lifetime up to which a key may or may not have expired at the end of a run.
const TRANSIENT: Duration = Duration::from_secs(30);
/// The seconds by which a run with a pause may end later than a serial run, measured from a time that it has stored.
const LAG_MAX: f64 = 60.0;

/// The values of each column and key, by its name.
type Values = BTreeMap<String, BTreeSet<String>>;

pub(super) struct Lens {
    pub(super) mask: Mask,
    /// The values of `--ignore`, each with its pattern.
    ignored: Vec<(String, Regex)>,
    /// The records that exist only while the job runs, as [`identity`] describes them.
    lock_records: BTreeSet<(Place, Vec<String>)>,
    /// The names of the columns that belong to a lock.
    pub(super) lock_columns: BTreeSet<String>,
    /// The names of the columns and keys whose values repeat in serial runs, so that only their IDs are masked.
    exact: RefCell<BTreeSet<String>>,
    /// Whether that is done, and times are compared to five minutes. See [`Lens::relax`].
    is_precise: Flag<bool>,
    /// The longest lifetime of the keys of each pattern.
    lifetimes: BTreeMap<String, Duration>,
    /// The names of what has been left out, and the values of `--ignore` that have matched.
    pub(super) excluded: RefCell<BTreeSet<String>>,
}

/// Returns what a record has in common with that of another instance.
fn identity(row: &Row) -> (Place, Vec<String>) {
    let key = row.key.iter().filter(|_| row.place.server.is_database());
    (row.place.general(), key.map(|it| pattern(&it.1)).collect())
}

impl Lens {
    /// Learns from instances that ran alone, and from the states that they left.
    pub(super) fn new(mask: Mask, ignored: &[String], traces: &[Trace], ends: &States) -> Lens {
        let compile = |name: &String| {
            let glob = regex::escape(name.trim()).replace(r"\*", ".*");
            Some((name.clone(), Regex::new(&format!("^(?:.*[. ])?{glob}$")).ok()?))
        };
        let lasting = BTreeSet::from_iter(ends.values().flat_map(|it| it.state.rows.0.keys()).map(identity));
        let locks = || traces.iter().flat_map(Trace::locks).filter_map(|it| Some((it, it.row.as_ref()?)));
        let deleted = locks().filter(|it| it.0.is_deleted).map(|it| identity(it.1));
        let columns = locks().filter(|(hold, row)| !hold.is_deleted && row.place.server.is_database());
        let mut lifetimes = BTreeMap::<_, Duration>::new();
        for (key, lifetime) in
            traces.iter().flat_map(|it| it.observations.values().flatten()).flat_map(|it| &it.lifetimes)
        {
            let longest = lifetimes.entry(pattern(key)).or_default();
            *longest = *lifetime.max(longest);
        }
        Lens {
            mask,
            ignored: ignored.iter().filter_map(compile).collect(),
            lock_records: deleted.filter(|it| !lasting.contains(it)).collect(),
            lock_columns: columns
                .flat_map(|(hold, row)| hold.volatile.iter().map(|it| row.name_of(it)))
                .collect(),
            exact: RefCell::default(),
            is_precise: Flag::new(true),
            lifetimes,
            excluded: RefCell::default(),
        }
    }

    /// Returns the values of each column and key in some serial runs.
    pub(super) fn values<'s>(&self, runs: impl Iterator<Item = &'s Serial>) -> Values {
        let mut values = Values::new();
        for row in runs.flat_map(|it| it.state.rows.added()) {
            for (column, value) in row.all_cells() {
                values.entry(row.name_of(column)).or_default().insert(self.mask.only_ids(value));
            }
        }
        values
    }

    /// Returns the values in two sets of serial runs, in the orders that both have.
    fn common_values(&self, runs: [&States; 2]) -> [Values; 2] {
        let is_common = |order| runs.iter().all(|it| it.contains_key(order));
        runs.map(|states| self.values(states.iter().filter(|it| is_common(it.0)).map(|it| it.1)))
    }

    /// Notes the values that are the same in two sets of serial runs, such as a digest or a date that the job moves.
    pub(super) fn learn_exact(&mut self, runs: [&States; 2]) {
        let [first, second] = self.common_values(runs);
        // Two quick runs can fall into the same second.
        let is_present =
            |value: &String| self.mask.latest_time(value).is_some_and(|it| (-120.0..2.0).contains(&it));
        let repeated = first
            .into_iter()
            .filter(|(name, values)| second.get(name) == Some(values) && !values.iter().any(is_present));
        self.exact = RefCell::new(repeated.map(|it| it.0).collect());
    }

    /// Gives up one degree of precision, because these serial runs differ: first in the values that only seemed
    /// fixed, and then in all times. Returns `false` if none is left. A run that has passed would pass again.
    pub(super) fn relax(&self, runs: [&States; 2]) -> bool {
        let ([first, second], mut exact) = (self.common_values(runs), self.exact.borrow_mut());
        let count = exact.len();
        exact.retain(|name| first.get(name) == second.get(name));
        exact.len() < count || self.is_precise.replace(false)
    }

    fn is_ignored(&self, name: &str) -> bool {
        let matches = Vec::from_iter(self.ignored.iter().filter(|it| it.1.is_match(name)));
        self.excluded.borrow_mut().extend(matches.iter().map(|it| it.0.clone()));
        !matches.is_empty()
    }

    fn exclude(&self, name: &str) -> bool {
        self.excluded.borrow_mut().insert(self.mask.text(name));
        true
    }

    /// Returns the data of a state. `gap` is the time that has been skipped on the way to it.
    pub(super) fn view(&self, state: &State, gap: Option<&Gap>) -> Rows {
        self.view_at(state, gap, state.time)
    }

    /// Returns `true` if two states differ only because a time lies at the edge of a step of five minutes.
    pub(super) fn differ_by_rounding(&self, states: [&State; 2], gap: Option<&Gap>) -> bool {
        let [first, second] = states.map(|it| self.view_at(it, gap, it.time - LAG_MAX));
        first == second
    }

    fn view_at(&self, state: &State, gap: Option<&Gap>, end: f64) -> Rows {
        let (mut view, skipped) = (Rows::default(), gap.map(|it| it.length).unwrap_or_default());
        for (row, &count) in &state.rows.0 {
            let name = &row.place.name;
            let is_key = row.place.server == Server::Redis;
            let lifetime = is_key.then(|| self.lifetimes.get(&pattern(name))).flatten();
            let expires =
                if count > 0 { is_key && state.lifetimes.contains_key(name) } else { lifetime.is_some() };
            let is_transient = expires && lifetime.is_none_or(|it| *it <= TRANSIENT + skipped);
            let is_left_out = self.is_ignored(name)
                || is_key && self.is_ignored(&row.name_of(""))
                || (is_transient || self.lock_records.contains(&identity(row))) && self.exclude(name);
            if !is_left_out {
                let name = if row.place.server.is_database() { name.clone() } else { self.mask.text(name) };
                // Skipped time has moved some of the times in a lease, and not others.
                let is_aged = gap.is_some_and(|it| it.places.contains(&row.place.general()));
                let run_end = (self.is_precise.get() && !is_aged).then_some(end);
                let [key, cells] = [&row.key, &row.cells].map(|it| self.cells(row, it, run_end));
                view.add(Row { place: Place { name, ..row.place }, key, cells }, count);
            }
        }
        view
    }

    fn cells(&self, row: &Row, cells: &[Cell], run_end: Option<f64>) -> Vec<Cell> {
        let is_left_out = |column: &str| {
            let name = row.name_of(column);
            row.place.server.is_database()
                && (self.is_ignored(&name) || self.lock_columns.contains(&name) && self.exclude(&name))
        };
        let masked = |(column, value): &Cell| {
            let (mask, value) = (Mask { run_end, ..self.mask }, self.without_fields(value));
            let is_exact = run_end.is_some() && self.exact.borrow().contains(&row.name_of(column));
            (column.clone(), if is_exact { mask.only_ids(&value) } else { mask.text(&value) })
        };
        cells.iter().filter(|it| !is_left_out(&it.0)).map(masked).collect()
    }

    /// Removes the ignored fields from a JSON value.
    fn without_fields(&self, text: &str) -> String {
        let may_have_some = !self.ignored.is_empty() && text.starts_with(['{', '[']);
        let Some(mut value) = may_have_some.then(|| serde_json::from_str(text).ok()).flatten() else {
            return text.to_owned();
        };
        self.remove_fields(&mut value);
        value.to_string()
    }

    fn remove_fields(&self, value: &mut Value) {
        match value {
            Value::Object(fields) => {
                fields.retain(|name, _| !self.is_ignored(name));
                fields.values_mut().for_each(|it| self.remove_fields(it));
            }
            Value::Array(items) => items.iter_mut().for_each(|it| self.remove_fields(it)),
            _ => {}
        }
    }
}
