//! The data that the user has named with `--only` and `--ignore`.

use std::cell::RefCell;
use std::collections::BTreeSet;

use fencepost_scenarios::internal::job::Job;
use regex::Regex;
use serde_json::Value;

use crate::job::record::state::{Cell, Row};

pub(crate) struct Selection {
    /// The values of each flag, with their patterns.
    ignored: Vec<(String, Regex)>,
    selected: Vec<(String, Regex)>,
    /// The name of each partition, with another name by which it can be selected.
    pub(crate) partitions: Vec<[String; 2]>,
    /// The values that have matched something.
    matched: RefCell<BTreeSet<String>>,
}

impl Selection {
    pub(crate) fn of(job: &Job) -> Selection {
        let compile = |name: &String| {
            let glob = regex::escape(name.trim()).replace(r"\*", ".*");
            Some((name.clone(), Regex::new(&format!("^(?:.*[. ])?{glob}$")).ok()?))
        };
        let [ignored, selected] =
            [&job.ignored, &job.selected].map(|names| names.iter().filter_map(compile).collect());
        Selection { ignored, selected, partitions: Vec::new(), matched: RefCell::default() }
    }

    pub(crate) fn has_matched(&self, value: &str) -> bool {
        self.matched.borrow().contains(value)
    }

    fn matches(&self, patterns: &[(String, Regex)], name: &str) -> bool {
        let in_parent = |[partition, parent]: &[String; 2]| {
            let column =
                name.strip_prefix(partition).filter(|rest| rest.is_empty() || rest.starts_with('.'))?;
            Some(format!("{parent}{column}"))
        };
        let aliases = Vec::from_iter(self.partitions.iter().filter_map(in_parent));
        let is_match =
            |pattern: &Regex| pattern.is_match(name) || aliases.iter().any(|alias| pattern.is_match(alias));
        let values =
            Vec::from_iter(patterns.iter().filter(|(_, pattern)| is_match(pattern)).map(|(value, _)| value));
        self.matched.borrow_mut().extend(values.iter().copied().cloned());
        !values.is_empty()
    }

    fn is_ignored(&self, name: &str) -> bool {
        self.matches(&self.ignored, name)
    }

    /// Returns what remains of a row.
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
                fields.values_mut().for_each(|it| self.remove_fields(it));
            }
            Value::Array(items) => items.iter_mut().for_each(|it| self.remove_fields(it)),
            _ => {}
        }
    }
}
