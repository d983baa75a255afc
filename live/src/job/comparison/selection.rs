//! Filters rows by the names that the user has given with `--only` and `--ignore`.
//!
//! A name can be a table, a column such as `accounts.balance`, a key, a field of a hash, a channel or a call,
//! and `*` matches anything. `--ignore` also takes a field of a JSON value. The normaliser applies the
//! selection before its masks. Names that have matched are remembered, so that the audit can report one that
//! is misspelt.

use std::cell::RefCell;
use std::collections::BTreeSet;

use fencepost_scenarios::internal::job::Job;
use regex::Regex;
use serde_json::Value;

use crate::job::record::state::{Cell, Row};

/// One value of `--only` or `--ignore`.
#[derive(Clone)]
struct NamePattern {
    /// The value as the user wrote it.
    value: String,
    regex: Regex,
}

/// The data that is compared, as far as the user has chosen it.
#[derive(Clone)]
pub(crate) struct Selection {
    /// The values of `--ignore`.
    ignored: Vec<NamePattern>,
    /// The values of `--only`. If there are none, everything is selected.
    selected: Vec<NamePattern>,
    /// The name of each partition, with that of a table to which it belongs. That name selects it too.
    pub(crate) partitions: Vec<[String; 2]>,
    /// The values that have matched something.
    matched: RefCell<BTreeSet<String>>,
}

impl Selection {
    pub(crate) fn of(job: &Job) -> Selection {
        let compile = |name: &String| {
            let glob = regex::escape(name.trim()).replace(r"\*", ".*");
            // A name may leave out its qualifiers: `balance` matches `accounts.balance`, and `/pay` matches
            // `POST /pay`.
            Some(NamePattern {
                value: name.clone(),
                regex: Regex::new(&format!("^(?:.*[. ])?{glob}$")).ok()?,
            })
        };
        let [ignored, selected] =
            [&job.ignored, &job.selected].map(|names| names.iter().filter_map(compile).collect());
        Selection { ignored, selected, partitions: Vec::new(), matched: RefCell::default() }
    }

    /// Returns `true` if a value of either flag has matched any data so far.
    pub(crate) fn has_matched(&self, value: &str) -> bool {
        self.matched.borrow().contains(value)
    }

    /// Returns `true` if any of the patterns matches a name, and remembers each that does.
    fn matches(&self, patterns: &[NamePattern], name: &str) -> bool {
        // `events_2026.amount` is also called `events.amount`.
        let in_parent = |[partition, parent]: &[String; 2]| {
            let column =
                name.strip_prefix(partition).filter(|rest| rest.is_empty() || rest.starts_with('.'))?;
            Some(format!("{parent}{column}"))
        };
        let aliases: Vec<_> = self.partitions.iter().filter_map(in_parent).collect();
        let is_match =
            |regex: &Regex| regex.is_match(name) || aliases.iter().any(|alias| regex.is_match(alias));
        let values: Vec<_> = patterns
            .iter()
            .filter(|pattern| is_match(&pattern.regex))
            .map(|pattern| &pattern.value)
            .collect();
        self.matched.borrow_mut().extend(values.iter().copied().cloned());
        !values.is_empty()
    }

    fn is_ignored(&self, name: &str) -> bool {
        self.matches(&self.ignored, name)
    }

    /// Returns the cells of a row that are compared, or `None` if the whole row is left out.
    pub(crate) fn apply(&self, row: &Row) -> Option<Row> {
        let is_table = row.place.server.is_database();
        if self.is_ignored(&row.place.name) || !is_table && self.is_ignored(&row.name_of("")) {
            return None;
        }
        let is_whole = self.selected.is_empty() || self.matches(&self.selected, &row.place.name);
        let is_selected = |column: &str| is_whole || self.matches(&self.selected, &row.name_of(column));
        let keep = |cells: &[Cell], is_primary_key: bool| {
            let is_kept = |column: &str| {
                (is_selected(column) || is_primary_key) && !self.is_ignored(&row.name_of(column))
            };
            let kept = cells.iter().filter(|cell| is_kept(&cell.column));
            kept.map(|cell| Cell::new(&cell.column, self.without_fields(&cell.value))).collect()
        };
        // `--only` keeps a primary key, to tell the rows apart. A row without one has all its cells in `key`,
        // so those are filtered like any others.
        let (key, cells) = (keep(&row.key, !row.cells.is_empty()), keep(&row.cells, false));
        row.all_cells().any(|cell| is_selected(&cell.column)).then(|| Row {
            place: row.place.clone(),
            key,
            cells,
        })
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
                fields.values_mut().for_each(|field| self.remove_fields(field));
            }
            Value::Array(items) => items.iter_mut().for_each(|item| self.remove_fields(item)),
            _ => {}
        }
    }
}
