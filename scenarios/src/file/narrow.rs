//! Rewrites a scenario file to contain only some of its rows.
//!
//! Comments are preserved. Expectations for removed rows are removed too, because the parser would reject them.

use fencepost_input::diagnostic::ScenarioError;
use fencepost_input::distinct::distinct;
use fencepost_models::catalogue;
use fencepost_models::client::lock::LockInfo;
use fencepost_models::workload::WorkloadInfo;
use thiserror::Error;
use toml_edit::{Array, DocumentMut, Item, TableLike, Value};

use crate::definition::expectation::Expectation;
use crate::definition::fence_names::fence_name;
use crate::definition::lock_names::covered_by;
use crate::definition::scenario::{Row, Scenario};
use crate::definition::selection::{RowFilter, Selection, SelectionError};

/// An error from narrowing a scenario.
#[derive(Debug, Error)]
pub enum NarrowError {
    /// The selection is invalid.
    #[error(transparent)]
    Selection(#[from] SelectionError),
    /// A file cannot select a single seed.
    #[error(
        "--seed {0} cannot be printed: a scenario file always starts at seed 0\n\
         `--seeds N` prints one that runs N of them; `fencepost replay NAME --seed {0}` replays one run"
    )]
    OneSeed(u64),
    /// The narrowed file is invalid.
    #[error("the scenario cannot be printed with these rows only: {}", .0.in_short())]
    Unfit(Box<ScenarioError>),
}

impl Scenario {
    /// Returns the text of a scenario that runs only the selected rows and seeds, with overrides applied.
    ///
    /// # Errors
    /// [`NarrowError`].
    pub fn narrowed(&self, wanted: &RowFilter) -> Result<String, NarrowError> {
        if let Some(seed) = wanted.seed {
            return Err(NarrowError::OneSeed(seed));
        }
        if *wanted == RowFilter::default() {
            return Ok(self.source_with_overrides().to_owned());
        }
        let selection = Selection::of(self, wanted)?;
        let mut file: DocumentMut =
            self.source_with_overrides().parse().expect("the text has already been parsed");
        let rows: Vec<Row> = selection.rows.iter().map(|(row, _)| *row).collect();
        let written = Vec::from_iter(rows.iter().flat_map(|row| as_written(self, *row)));
        set_rows(self, &mut file, wanted, &written);
        set_seeds(self, &mut file, &selection, &written);
        keep_expectations(self, &mut file, &rows, &written);

        let text = file.to_string();
        let read = Scenario::parse(&self.name, &self.label, &text);
        let read = read.map_err(|error| NarrowError::Unfit(Box::new(error)))?;
        // The rows are compared as sets: if the first lock lacks the first workload, the file lists its workloads in
        // another order.
        let all = Selection::all(&read).rows;
        assert!(
            all.len() == selection.rows.len() && all.iter().all(|row| selection.rows.contains(row)),
            "{text}"
        );
        Ok(text)
    }
}

/// Returns a row with each of the file's locks that `deployment` turns into its own. Setups and expectations name those.
fn as_written(scenario: &Scenario, row: Row) -> Vec<Row> {
    let listed = scenario.locks.iter().filter(|lock| scenario.placed(lock) == row.lock);
    let rows = Vec::from_iter(listed.map(|lock| Row { lock, ..row }));
    if rows.is_empty() { vec![row] } else { rows }
}

/// Rewrites `locks`, `workloads` and `fences` where `rows` differ from the file's, and drops a focus on a removed row.
fn set_rows(scenario: &Scenario, file: &mut DocumentMut, wanted: &RowFilter, rows: &[Row]) {
    let locks: Vec<&LockInfo> = distinct(rows.iter().map(|row| row.lock));
    if locks != scenario.locks {
        set_names(file, "locks", locks.iter().map(|lock| lock.name));
    }
    let workloads: Vec<&WorkloadInfo> = distinct(rows.iter().map(|row| row.workload));
    if workloads != scenario.workloads {
        set_names(file, "workloads", workloads.iter().map(|workload| workload.name));
    }
    let fences = distinct(rows.iter().map(|row| row.fence));
    let is_listed = scenario.fences.as_ref().is_some_and(|listed| *listed == fences);
    // A file without `fences` keeps its default, unless the filter names some.
    if !is_listed && (scenario.fences.is_some() || !wanted.fences.is_empty()) {
        set_names(file, "fences", fences.iter().map(|fence| fence_name(*fence)));
    }
    let focus = scenario.focus();
    if focus.lock.is_some_and(|lock| !locks.contains(&lock)) {
        file.remove("focus_lock");
    }
    if focus.fence.is_some_and(|fence| !fences.contains(&fence)) {
        file.remove("focus_fence");
    }
}

fn set_names<'a>(file: &mut DocumentMut, key: &str, names: impl Iterator<Item = &'a str>) {
    set(file, key, Value::Array(names.collect::<Array>()));
}

/// Sets a key, preserving the comments and whitespace around its value.
fn set(file: &mut DocumentMut, key: &str, mut value: Value) {
    if let Some(old) = file.get(key).and_then(Item::as_value) {
        *value.decor_mut() = old.decor().clone();
    }
    file[key] = Item::Value(value);
}

/// Rewrites `seeds` so that each selected row keeps its number of seeds, and no removed lock is named.
fn set_seeds(scenario: &Scenario, file: &mut DocumentMut, selection: &Selection, written: &[Row]) {
    let keeps_counts = selection.rows.iter().all(|(row, seeds)| *seeds == scenario.seeds.of(row.lock));
    let still_runs = |lock: &LockInfo| written.iter().any(|row| row.lock.name == lock.name);
    if keeps_counts && scenario.seeds.per_lock.iter().all(|(lock, _)| still_runs(lock)) {
        return;
    }
    let counts = distinct(selection.rows.iter().map(|(_, seeds)| *seeds));
    if let [seeds] = counts[..] {
        let seeds = i64::try_from(seeds).expect("seeds are below 2^53");
        return set(file, "seeds", Value::from(seeds));
    }
    let Some(table) = file.get_mut("seeds").and_then(Item::as_table_like_mut) else { return };
    let is_dropped = |lock| written.iter().all(|row| row.lock != lock);
    let names: Vec<String> = table.iter().map(|(name, _)| name.to_owned()).collect();
    for name in names.iter().filter(|name| catalogue::lock(name).is_some_and(is_dropped)) {
        table.remove(name);
    }
    // A library or a client on another deployment may have inherited its count from a lock that is now gone.
    let mut locks = distinct(written.iter().map(|row| row.lock));
    let listed = locks.len();
    for &(Row { lock, .. }, seeds) in &selection.rows {
        let is_library = locks.contains(&lock) && catalogue::base_lock(lock) != lock;
        let is_placed = !locks.contains(&lock) || catalogue::standard_lock(lock) != lock;
        if is_library || is_placed && seeds != scenario.seeds.default {
            table.insert(lock.name, toml_edit::value(i64::try_from(seeds).expect("seeds are below 2^53")));
            // The table may name only listed locks. Beside the lock that was moved there, this one adds no row.
            locks = distinct(locks.into_iter().chain([lock]));
        }
    }
    if locks.len() > listed {
        set_names(file, "locks", locks.iter().map(|lock| lock.name));
    }
}

/// Removes the expectations that select none of the remaining original rows, and removes unselected names from the
/// others.
fn keep_expectations(scenario: &Scenario, file: &mut DocumentMut, rows: &[Row], written: &[Row]) {
    let own = scenario.rows();
    let left: Vec<Row> = rows.iter().copied().filter(|row| own.contains(row)).collect();
    let selects_any = |expectation: &Expectation| left.iter().any(|row| scenario.selects(expectation, *row));
    // The tables of the file are in the order of `scenario.expectations`.
    let mut kept = scenario.expectations.iter().map(selects_any);
    let mut is_kept = || kept.next().unwrap_or(false);
    let is_empty = match file.get_mut("expect") {
        Some(Item::ArrayOfTables(sections)) => {
            sections.retain(|_| is_kept());
            sections.iter_mut().for_each(|section| keep_names(section, written));
            sections.is_empty()
        }
        Some(Item::Value(Value::Array(sections))) => {
            sections.retain(|_| is_kept());
            let tables = sections.iter_mut().filter_map(Value::as_inline_table_mut);
            tables.for_each(|section| keep_names(section, written));
            sections.is_empty()
        }
        _ => false,
    };
    if is_empty {
        file.remove("expect");
    }
}

/// Removes from the lists in an expectation's selector each name that none of `rows` has.
fn keep_names(section: &mut dyn TableLike, rows: &[Row]) {
    let mut keep = |key: &str, runs: &dyn Fn(&str, &Row) -> bool| {
        let Some(names) = section.get_mut(key).and_then(Item::as_array_mut) else { return };
        let before = names.len();
        names.retain(|name| name.as_str().is_some_and(|name| rows.iter().any(|row| runs(name, row))));
        if names.len() < before {
            names.fmt();
        }
    };
    keep("lock", &|name, row| covered_by(name)(row.lock));
    keep("fence", &|name, row| catalogue::fence(name) == Some(row.fence));
    keep("workload", &|name, row| row.workload.name == name);
}
