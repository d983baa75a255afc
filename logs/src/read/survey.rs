//! Collects the columns of a file, and what its first records reveal about them.
//!
//! This is the first pass over a file. Names alone do not show which column is which: `status` may hold
//! `acquired`, `ok` or `200`. The survey therefore notes which kinds of word and which range of numbers each
//! column has. `columns` assigns the fields from that, and `time` guesses the unit of the timestamps.

use fencepost_linear::event::{F, Kind};

use super::datum::{Datum, Record};
use super::meaning::{Meaning, Part, is_requested, simplified, split_unit};
use super::phrase::{Phrase, outcome};
use super::text::MESSAGE_KEYS;
use super::time::Numbers;
use super::{CONTINUE, Flow, STOP};
use crate::error::Error;
use crate::options::{Field, Options, Unit};

/// Number of operations from which columns and units are inferred.
const SURVEYED_RECORDS: usize = 256;
/// The limit on distinct column names in one file. Columns are searched linearly, and data may be used as
/// keys.
const MAX_COLUMNS: usize = 1_024;
/// Number of column names that a message lists.
const LISTED_MAX: usize = 12;

/// One column of a table, or one key of the JSON or EDN records.
#[derive(Debug, Default)]
pub(super) struct Column {
    pub(super) name: String,
    /// Whether the name is a path into a nested value.
    pub(super) is_nested: bool,
    /// The field that `columns` has assigned to it.
    pub(super) field: Option<Field>,
    /// The column's position among several that make up the field together.
    pub(super) position: Option<usize>,
    /// The unit in its name, as in `ttl_ms`.
    pub(super) unit: Option<Unit>,
    pub(super) numbers: Numbers,
    /// Number of records in which the column has a value that is not a map.
    pub(super) filled: usize,
    pub(super) words: Words,
}

/// The kinds of word that a column contains.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Words {
    /// The word `invoke`, which only a history of separate invocations and completions has.
    pub(super) invoke: bool,
    pub(super) acquire: bool,
    pub(super) release: bool,
    /// An announced release, such as `releasing`.
    pub(super) releasing: bool,
    /// Another announcement, such as `waiting`.
    pub(super) attempt: bool,
    /// A lock operation without its outcome: `acquire`, but not `acquired`.
    pub(super) undecided: bool,
    /// A lock operation other than `lock`, which is also a common name.
    pub(super) verb: bool,
    /// Any value that is neither an acquire nor a release.
    pub(super) other: bool,
}

impl Words {
    /// Adds a value. Returns `true` if it shows that its record is an operation.
    fn add(&mut self, text: &str) -> bool {
        let (phrase, kind) = (Phrase::of(text), outcome(&text.trim_start_matches(':').to_lowercase()));
        self.invoke |= kind == Some(Kind::Invoke);
        match &phrase {
            Some(Phrase::Operation(F::Acquire, _)) => self.acquire = true,
            Some(Phrase::Operation(F::Release, _)) => self.release = true,
            Some(Phrase::Releasing) => (self.release, self.releasing) = (true, true),
            _ => self.other = true,
        }
        let is_operation = phrase.as_ref().is_some_and(|phrase| *phrase != Phrase::Attempt);
        self.attempt |= phrase == Some(Phrase::Attempt);
        self.undecided |= matches!(phrase, Some(Phrase::Operation(_, None)));
        self.verb |= is_operation && !text.eq_ignore_ascii_case("lock");
        is_operation || self.invoke
    }
}

/// The columns of the first records.
#[derive(Debug, Default)]
pub(super) struct Survey {
    pub(super) columns: Vec<Column>,
    pub(super) records: usize,
    /// Number of records that are operations. An application's log may have thousands of other records before
    /// them.
    operations: usize,
    /// Whether the records have a start or an end, so that each is an operation or a hold whatever its words.
    has_spans: bool,
    /// Some paths into nested values, to suggest in a message.
    paths: Vec<String>,
}

impl Survey {
    /// Adds a record. Stops the reader once it has seen enough operations.
    pub(super) fn add(&mut self, record: &Record<'_>, options: &Options) -> Flow {
        let mut is_operation = self.has_spans;
        let known_columns = self.columns.len();
        for (name, value) in record {
            let (index, _) = self.find(name, 0).map_err(Error::new)?;
            is_operation |= self.observe(index, value);
            is_operation |= self.add_nested(name.text().unwrap_or_default(), value, options)?;
        }
        let is_span = |field| matches!(field, Field::Start | Field::End);
        self.has_spans |= options.maps(Field::Start)
            || self.columns[known_columns..]
                .iter()
                .any(|column| Meaning::of(&column.name).is_some_and(|meaning| is_span(meaning.field)));
        self.records += 1;
        self.operations += usize::from(is_operation);
        if self.operations < SURVEYED_RECORDS { CONTINUE } else { STOP }
    }

    /// Adds a value to a column. Returns `true` if it shows that its record is an operation.
    fn observe(&mut self, index: usize, value: &Datum<'_>) -> bool {
        let column = &mut self.columns[index];
        column.numbers.add(value);
        column.filled += usize::from(!value.is_empty() && !matches!(value, Datum::Map(_)));
        value.text().is_some_and(|text| !text.is_empty() && column.words.add(text))
    }

    /// Makes a column of each nested value that `--field` requests, or that identifies the client, such as
    /// `kubernetes.pod_name`. Returns `true` if one shows that its record is an operation.
    fn add_nested(&mut self, path: &str, value: &Datum<'_>, options: &Options) -> Result<bool, Error> {
        let Datum::Map(entries) = value else { return Ok(false) };
        let mut is_operation = false;
        for (name, value) in entries {
            let path = format!("{path}.{}", name.text().unwrap_or_default());
            if matches!(value, Datum::Map(_)) && !is_requested(&path, options) {
                is_operation |= self.add_nested(&path, value, options)?;
            } else if is_requested(&path, options) || Part::of(&path).is_some() {
                let (index, _) = self.search(&path).map_err(Error::new)?;
                self.columns[index].is_nested = true;
                is_operation |= self.observe(index, value);
            } else if self.paths.len() < MAX_COLUMNS && !self.paths.contains(&path) {
                self.paths.push(path);
            }
        }
        Ok(is_operation)
    }

    /// Returns `true` if the records have messages, and none is an operation.
    pub(super) fn has_only_messages(&self) -> bool {
        self.operations == 0 && !self.has_spans && MESSAGE_KEYS.iter().any(|key| self.has(key))
    }

    pub(super) fn has(&self, name: &str) -> bool {
        self.columns.iter().any(|column| column.name == name)
    }

    /// Returns the unassigned columns whose name is `name`, whatever its letter case and punctuation.
    pub(super) fn named(&mut self, name: &str) -> impl Iterator<Item = &mut Column> {
        let name = simplified(name);
        self.columns
            .iter_mut()
            .filter(move |column| column.field.is_none() && simplified(&column.name) == name)
    }

    /// Lists the names of some columns for a message.
    pub(super) fn list(&self, includes: impl Fn(&Column) -> bool) -> String {
        listed(self.columns.iter().filter(|column| includes(column)).map(|column| &column.name))
    }

    /// Lists the columns and paths that `--field` could name.
    pub(super) fn choices(&self, includes: impl Fn(&Column) -> bool) -> String {
        // A column that only holds nested values is listed by their paths.
        let is_parent = |column: &Column| {
            column.filled == 0 && self.paths.iter().any(|path| path.starts_with(&column.name))
        };
        let columns = self.columns.iter().filter(|column| includes(column) && !is_parent(column));
        listed(columns.map(|column| &column.name).chain(&self.paths))
    }

    /// Returns the index of a column, and whether it is new. Records usually list columns in the same order,
    /// so it tries `guess` first.
    #[inline(always)]
    pub(super) fn find(&mut self, name: &Datum<'_>, guess: usize) -> Result<(usize, bool), String> {
        let name = if let Datum::Text(name) = name { &**name } else { "?" };
        if self.columns.get(guess).is_some_and(|column| column.name == name) {
            return Ok((guess, false));
        }
        self.search(name)
    }

    /// Returns the index of the column of this name, and whether it had to be added.
    fn search(&mut self, name: &str) -> Result<(usize, bool), String> {
        if let Some(index) = self.columns.iter().position(|column| column.name == name) {
            return Ok((index, false));
        }
        if self.columns.len() == MAX_COLUMNS {
            return Err(format!("the records have more than the limit of {MAX_COLUMNS} different fields"));
        }
        self.columns.push(Column {
            name: name.to_owned(),
            unit: split_unit(name).map(|(_, unit)| unit),
            ..Column::default()
        });
        Ok((self.columns.len() - 1, true))
    }
}

/// Lists a few names for a message, each escaped and cut short, because they come from the input.
fn listed<'n>(names: impl Iterator<Item = &'n String>) -> String {
    let mut names = names.map(|name| format!("{:.40}", name.escape_debug().to_string()));
    let listed = names.by_ref().take(LISTED_MAX).collect::<Vec<_>>().join(", ");
    match names.count() {
        0 => listed,
        more => format!("{listed} and {more} more"),
    }
}
