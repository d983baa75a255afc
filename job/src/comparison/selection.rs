//! Filters rows by the names that the user has given with `--only` and `--ignore`.
//!
//! A name can be a table, a column such as `accounts.balance`, a key, a field of a hash, a channel or a call,
//! and `*` matches anything. `--ignore` also takes a field of a JSON value. The normaliser applies the
//! selection before its masks. Names that have matched are remembered, so that the audit can report one that
//! is misspelt.
//!
//! A plain name can match several things: `invoices` is a table, but also a column, a key or a field. An *exact
//! name* starts with its kind, and has all its qualifiers. Advice uses only those:
//!
//! ```text
//! table invoices    column runs.invoices    key quota:<id>    field status:overdue invoices
//! ```

use std::cell::{LazyCell, RefCell};
use std::collections::BTreeSet;

use fencepost_input::pattern::pattern;
use fencepost_reports::storage::Storage;
use regex::{Captures, Regex};
use serde_json::Value;

use crate::record::exchange::Server;
use crate::record::state::{Cell, Place, Row};
use crate::result::Difference;
use crate::settings::Job;

/// The words with which an exact name starts.
const KINDS: [&str; 5] = ["table ", "column ", "key ", "field ", "file "];

/// Returns the exact name of a place in a store or, if `name` is not that of the place, of one of its columns or
/// fields.
fn in_store(storage: Storage, place: &str, name: &str) -> String {
    match (storage, name == place) {
        (Storage::Redis, true) => format!("key {place}"),
        (Storage::Redis, false) => format!("field {place} {name}"),
        (Storage::Postgres | Storage::Mysql, true) => format!("table {place}"),
        (Storage::Postgres | Storage::Mysql, false) => format!("column {name}"),
        _ => name.to_owned(),
    }
}

/// Returns the exact name of a Redis key.
pub(crate) fn exact_key(key: &str) -> String {
    in_store(Storage::Redis, key, key)
}

/// Returns the exact name of one of the job's files.
pub(crate) fn exact_file(path: &str) -> String {
    format!("file {path}")
}

/// Returns the exact name of a place. That of a call or a channel already starts with its method or command.
pub(crate) fn exact_place(Place { server, name }: &Place) -> String {
    match server {
        Server::Files => exact_file(name),
        _ if server.is_store() => in_store(server.storage(), name, name),
        _ => name.clone(),
    }
}

/// Returns the exact name of a row's column, field or value.
pub(crate) fn exact_column(row: &Row, column: &str) -> String {
    let Place { server, name } = &row.place;
    if server.is_store() {
        in_store(server.storage(), name, &row.name_of(column))
    } else {
        exact_place(&row.place)
    }
}

/// Returns the exact name of the place that has a difference.
pub(crate) fn exact_place_of(Difference { storage, place, is_message, .. }: &Difference) -> String {
    if *is_message { place.clone() } else { in_store(*storage, place, place) }
}

/// Returns the exact name of what differs.
pub(crate) fn exact_name_of(difference: &Difference) -> String {
    let Difference { storage, place, name, actual, is_message, .. } = difference;
    // A member of a list or a set is named by its own value, which is what differs.
    let is_member = *storage == Storage::Redis && name == actual;
    if *is_message || is_member { exact_place_of(difference) } else { in_store(*storage, place, name) }
}

/// Returns the expression for a name. A mask such as `<uuid>` matches the kind of text that it replaces, and
/// unlike `*` no neighbour with a fixed name.
fn expression_of(name: &str) -> String {
    let escaped = regex::escape(name).replace(r"\*", ".*");
    let masked =
        pattern!("<(?:(uuid|random|id)|(time)[^>]*|varies)>").replace_all(&escaped, |mask: &Captures<'_>| {
            let text = match (mask.get(1), mask.get(2)) {
                (Some(_), _) => "[[:xdigit:]-]{36}|[[:alnum:]]{16,}|[[:alnum:]]*[0-9][[:alnum:]]*",
                (_, Some(_)) => "[0-9][0-9TZ :.+-]*",
                _ => "[^:/]+",
            };
            format!("(?:{}|{text})", &mask[0])
        });
    masked.into_owned()
}

/// One value of `--only` or `--ignore`.
#[derive(Clone)]
struct NamePattern {
    /// The value as the user wrote it.
    value: String,
    /// The expression for plain names.
    regex: Regex,
    /// The expression for exact names, if the value starts like one.
    exact: Option<Regex>,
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
            // A name that is copied from a report can have been wrapped.
            let unwrapped = pattern!(r"\s*\n\s*").replace_all(name.trim(), " ");
            let (glob, is_exact) =
                (expression_of(&unwrapped), KINDS.iter().any(|kind| unwrapped.starts_with(kind)));
            // A name may leave out its qualifiers: `balance` matches `accounts.balance`, and `/pay` matches
            // `POST /pay`.
            Some(NamePattern {
                value: name.clone(),
                regex: Regex::new(&format!("^(?:.*[. ])?{glob}$")).ok()?,
                exact: is_exact.then(|| Regex::new(&format!("^{glob}$")).ok()).flatten(),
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

    /// Returns `true` if any of the patterns matches a plain name or an `exact` one, and remembers each that does.
    fn matches(&self, patterns: &[NamePattern], name: &str, exact: impl FnOnce() -> String) -> bool {
        // `events_2026.amount` is also called `events.amount`.
        let in_parent = |[partition, parent]: &[String; 2]| {
            let column =
                name.strip_prefix(partition).filter(|rest| rest.is_empty() || rest.starts_with('.'))?;
            Some(format!("{parent}{column}"))
        };
        let aliases: Vec<_> = self.partitions.iter().filter_map(in_parent).collect();
        let names = || aliases.iter().map(String::as_str).chain([name]);
        // An exact name ends with the plain one.
        let exact = LazyCell::new(exact);
        let is_match = |pattern: &&NamePattern| {
            let kind = pattern.exact.as_ref().and_then(|regex| Some((regex, exact.strip_suffix(name)?)));
            names().any(|name| {
                pattern.regex.is_match(name)
                    || kind.is_some_and(|(regex, kind)| regex.is_match(&format!("{kind}{name}")))
            })
        };
        let values: Vec<_> = patterns.iter().filter(is_match).map(|pattern| &pattern.value).collect();
        self.matched.borrow_mut().extend(values.iter().copied().cloned());
        !values.is_empty()
    }

    /// Returns the cells of a row that are compared, or `None` if the whole row is left out.
    pub(crate) fn apply(&self, row: &Row) -> Option<Row> {
        let has_place = |patterns| self.matches(patterns, &row.place.name, || exact_place(&row.place));
        let has_column = |patterns, column: &str| {
            self.matches(patterns, &row.name_of(column), || exact_column(row, column))
        };
        if has_place(&self.ignored) || !row.place.server.is_database() && has_column(&self.ignored, "") {
            return None;
        }
        let is_whole = self.selected.is_empty() || has_place(&self.selected);
        let is_selected = |column: &str| is_whole || has_column(&self.selected, column);
        let keep = |cells: &[Cell], is_primary_key: bool| {
            let is_kept =
                |column: &str| (is_selected(column) || is_primary_key) && !has_column(&self.ignored, column);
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
                fields.retain(|name, _| !self.matches(&self.ignored, name, String::new));
                fields.values_mut().for_each(|field| self.remove_fields(field));
            }
            Value::Array(items) => items.iter_mut().for_each(|item| self.remove_fields(item)),
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::comparison::difference::differences;
    use crate::record::state::Rows;

    fn row(server: Server, name: &str, key: &[(&str, &str)], cells: &[(&str, &str)]) -> Row {
        let [key, cells] = [key, cells]
            .map(|cells| cells.iter().map(|(column, value)| Cell::new(*column, *value)).collect());
        Row { place: Place { server, name: name.to_owned() }, key, cells }
    }

    /// Returns rows that all have something called `mails`, each with this value.
    fn namesakes(value: &str) -> Vec<Row> {
        vec![
            row(Server::Postgres, "mails", &[("id", value)], &[("state", "new")]),
            row(Server::Postgres, "runs", &[("id", "1")], &[("mails", value)]),
            row(Server::Postgres, "archive.runs", &[("id", "1")], &[("mails", value)]),
            row(Server::Redis, "mails", &[], &[("value", value)]),
            row(Server::Redis, "status", &[("member", "mails")], &[("value", value)]),
            row(Server::Redis, "totals", &[("member", "mails")], &[("value", value)]),
            row(Server::Redis, "queue.mails", &[("member", value)], &[]),
            row(Server::Redis, "report", &[], &[("value", &format!("{{\"mails\":{value}}}"))]),
            row(Server::RedisChannels, "PUBLISH mails", &[("body", value)], &[]),
        ]
    }

    /// Returns the indices of the rows that an `--ignore` changes or leaves out.
    fn affected(name: &str, rows: &[Row]) -> Vec<usize> {
        let selection = Selection::of(&Job { ignored: vec![name.to_owned()], ..Job::default() });
        (0..rows.len())
            .filter(|index| selection.apply(&rows[*index]).as_ref() != Some(&rows[*index]))
            .collect()
    }

    #[test]
    fn the_name_of_a_difference_ignores_only_that_and_a_plain_name_all_namesakes() {
        let (actual, expected) = (namesakes("1"), namesakes("2"));
        for index in 0..actual.len() {
            let [own, other] = [&actual, &expected].map(|rows| Rows::from(vec![(rows[index].clone(), 1)]));
            let name = exact_name_of(&differences(&own, &other)[0]);
            assert_eq!([&actual, &expected].map(|rows| affected(&name, rows)), [[index]; 2], "{name}");
        }
        let with_file = [&actual[..], &[row(Server::Files, "mails", &[("line", "1")], &[])]].concat();
        assert_eq!(affected(&exact_file("mails"), &with_file), [actual.len()]);
        assert_eq!(affected("field status\n  mails", &actual), [4]);
        assert_eq!(affected("mails", &actual), Vec::from_iter(0..actual.len()));
    }

    #[test]
    fn a_mask_matches_no_fixed_name() {
        let keys =
            ["quota:limit", "quota:17", "quota:1b4e28ba-2fa1-11d2-883f-0016d3cca427", "quota:17:limit"];
        let rows = keys.map(|key| row(Server::Redis, key, &[], &[("value", "1")]));
        assert_eq!(affected("key quota:<id>", &rows), [1, 2]);
        assert_eq!(affected("quota:*", &rows), [0, 1, 2, 3]);
    }
}
