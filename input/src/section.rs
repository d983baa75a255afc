//! The tools with which scenario, design and job files are read from TOML.
//!
//! A [`Section`] hands out the keys of a table one by one, and reports any that remain. A [`Reader`] converts their
//! values, and collects the problems. A *span*, or `at`, is a byte range in the file, at which an error can point.

use std::ops::Range;

use toml::Spanned;
use toml::de::{DeTable, DeValue};

use crate::diagnostic::{Problem, ScenarioError};
use crate::key::{Key, canonical_name};
use crate::nearest::{did_you_mean, nearest};

/// The most valid names that are listed beside a suggestion. A longer list would hide one that is most likely right.
const NAMES_BESIDE_SUGGESTION_MAX: usize = 8;

/// The source text and the errors found so far.
pub struct Reader<'t> {
    pub text: &'t str,
    pub problems: Vec<Problem>,
}

/// A key and its value, with their spans.
#[derive(Clone, Debug)]
pub struct Entry<'t> {
    pub key: &'t str,
    pub key_at: Range<usize>,
    pub value: &'t DeValue<'t>,
    pub at: Range<usize>,
}

/// A string value, or a slice of one, with its span.
#[derive(Clone, Debug)]
pub struct Piece<'t> {
    pub text: &'t str,
    pub at: Range<usize>,
    /// Whether `text` matches the source byte for byte (it has no escapes), so that slices have exact spans.
    exact: bool,
}

impl<'t> Piece<'t> {
    /// Maps a range of `text` to a span in the file.
    pub fn span(&self, part: Range<usize>) -> Range<usize> {
        if self.exact { self.at.start + part.start..self.at.start + part.end } else { self.at.clone() }
    }

    /// Returns a trimmed slice.
    pub fn part(&self, part: Range<usize>) -> Piece<'t> {
        let raw = &self.text[part.clone()];
        let start = part.start + (raw.len() - raw.trim_start().len());
        let text = raw.trim();
        // For an empty slice, point at the whole string.
        let at = if text.is_empty() { self.at.clone() } else { self.span(start..start + text.len()) };
        Piece { text, at, exact: self.exact && !text.is_empty() }
    }
}

impl<'t> Reader<'t> {
    pub fn new(text: &'t str) -> Reader<'t> {
        Reader { text, problems: Vec::new() }
    }

    pub fn report(&mut self, problem: Problem) {
        self.problems.push(problem);
    }

    /// Reports a value of the wrong type.
    pub fn wrong_type(&mut self, entry: &Entry<'_>, expected: &str) {
        let found = type_name(entry.value);
        self.report(
            Problem::new(entry.at.clone(), format!("`{}` is {found}", entry.key))
                .label(format!("expected {expected}")),
        );
    }

    /// Reads a string. For any other value, reports what was `expected` and returns `None`.
    pub fn string(&mut self, entry: &Entry<'t>, expected: &str) -> Option<Piece<'t>> {
        let piece = self.piece(entry.value, entry.at.clone());
        if piece.is_none() {
            self.wrong_type(entry, expected);
        }
        piece
    }

    pub fn boolean(&mut self, entry: &Entry<'t>) -> Option<bool> {
        if let DeValue::Boolean(value) = entry.value {
            return Some(*value);
        }
        self.wrong_type(entry, "true or false");
        None
    }

    /// Returns the text of a value, or `None` if it is not a string.
    pub fn piece(&self, value: &'t DeValue<'t>, at: Range<usize>) -> Option<Piece<'t>> {
        let DeValue::String(text) = value else {
            return None;
        };
        // A multi-line string has three quotes at each end. If escapes mislead this guess, the comparison below fails.
        let quotes = if at.len() >= text.len() + 6 { 3 } else { 1 };
        let inner = at.start + quotes..at.end.saturating_sub(quotes);
        if self.text.get(inner.clone()) == Some(text.as_ref()) {
            // For an empty string, point at the quotes.
            let at = if text.is_empty() { at } else { inner };
            return Some(Piece { text, at, exact: !text.is_empty() });
        }
        Some(Piece { text, at, exact: false })
    }

    /// Reads one string or a list of distinct strings.
    pub fn pieces(&mut self, entry: &Entry<'t>, expected: &str) -> Option<Vec<Piece<'t>>> {
        let pieces = match entry.value {
            DeValue::String(_) => vec![self.string(entry, expected)?],
            DeValue::Array(array) => {
                let mut pieces = Vec::new();
                for element in array.iter() {
                    match self.piece(element.get_ref(), element.span()) {
                        Some(piece) => pieces.push(piece),
                        None => {
                            let found = type_name(element.get_ref());
                            self.report(
                                Problem::new(element.span(), format!("`{}` holds {found}", entry.key))
                                    .label(format!("expected {expected}")),
                            );
                            return None;
                        }
                    }
                }
                pieces
            }
            _ => {
                self.wrong_type(entry, expected);
                return None;
            }
        };
        for (index, piece) in pieces.iter().enumerate() {
            if pieces[..index].iter().any(|earlier| earlier.text == piece.text) {
                self.report(
                    Problem::new(piece.at.clone(), format!("`{}` is listed twice", piece.text))
                        .label(format!("remove the duplicate from `{}`", entry.key)),
                );
                return None;
            }
        }
        Some(pieces)
    }

    /// Reports an unknown name, with a suggestion or the list of valid names.
    pub fn unknown(&mut self, piece: &Piece<'_>, what: &str, names: &[&str]) {
        self.report(Problem::new(piece.at.clone(), format!("unknown {what} `{}`", piece.text)).suggesting(
            piece.text,
            names,
            "known names",
        ));
    }
}

impl Problem {
    /// Adds the nearest name, the list of valid names, or both.
    fn suggesting(mut self, typed: &str, names: &[&str], heading: &str) -> Problem {
        self.label = did_you_mean(typed, names.iter().copied());
        let listed = self.label.is_none() || names.len() <= NAMES_BESIDE_SUGGESTION_MAX;
        self.maybe_help(listed.then(|| format!("{heading}: {}", names.join(", "))))
    }
}

/// A table and its unconsumed entries.
pub struct Section<'t> {
    /// The name of the table in messages, with its article: `a fault`.
    pub what: &'static str,
    /// The span at which a missing key is reported.
    pub at: Range<usize>,
    /// The keys that the table accepts.
    keys: Vec<&'static str>,
    remaining: Vec<Entry<'t>>,
    /// Keys given in both spellings, which [`Section::finish`] reports.
    duplicates: Vec<Problem>,
}

impl<'t> Section<'t> {
    /// Creates a section that accepts `keys`.
    pub fn new(
        what: &'static str,
        keys: impl IntoIterator<Item = &'static str>,
        table: &'t DeTable<'t>,
        at: Range<usize>,
    ) -> Section<'t> {
        let keys = keys.into_iter().collect();
        Section { what, at, keys, remaining: entries(table), duplicates: Vec::new() }
    }

    /// Removes and returns the entry for a key, in either spelling.
    pub fn take(&mut self, key: &Key) -> Option<Entry<'t>> {
        assert!(self.keys.contains(&key.name), "{} is not a key of {}", key.name, self.what);
        let first = self.remaining.remove(self.position(key)?);
        if let Some(index) = self.position(key) {
            let second = self.remaining.remove(index);
            let message = format!("`{}` and `{}` are two spellings of one key", first.key, second.key);
            self.duplicates.push(
                Problem::new(second.key_at, message)
                    .label("duplicate key")
                    .help(format!("keep only `{}`", key.name)),
            );
        }
        Some(first)
    }

    fn position(&self, key: &Key) -> Option<usize> {
        self.remaining.iter().position(|entry| key.spellings().any(|name| name == entry.key))
    }

    /// Returns `true` if the key is present and not yet consumed.
    pub fn has(&self, key: &Key) -> bool {
        self.position(key).is_some()
    }

    /// Adds values for the keys that the table omits. Errors in them are reported at `span`.
    pub fn add_defaults(
        &mut self,
        values: impl Iterator<Item = (&'static str, &'static DeValue<'static>)>,
        span: &Range<usize>,
    ) {
        for (key, value) in values {
            if self.remaining.iter().all(|entry| canonical_name(entry.key) != key) {
                self.remaining.push(Entry { key, key_at: span.clone(), value, at: span.clone() });
            }
        }
    }

    /// Finishes a table that failed to parse, ignoring valid keys that were not reached.
    pub fn finish_broken(mut self, reader: &mut Reader<'t>) {
        self.remaining.retain(|entry| !self.keys.contains(&canonical_name(entry.key)));
        self.finish(reader);
    }

    /// Takes a required key, and reports it if it is missing.
    pub fn require(&mut self, reader: &mut Reader<'t>, key: &Key) -> Option<Entry<'t>> {
        let entry = self.take(key);
        let name = key.name;
        if entry.is_none() && !self.is_misspelt(name) {
            reader.report(
                Problem::new(self.at.clone(), format!("{} needs the key `{name}`", self.what))
                    .label(format!("`{name}` is missing"))
                    .help(format!("for example: {}", key.line())),
            );
        }
        entry
    }

    /// Returns `true` if an unknown key looks like a misspelling of `key`. [`Section::finish`] will report that.
    fn is_misspelt(&self, key: &str) -> bool {
        let mut unknown =
            self.remaining.iter().filter(|entry| !self.keys.contains(&canonical_name(entry.key)));
        unknown.any(|entry| nearest(entry.key, self.keys.iter().copied()) == Some(key))
    }

    /// Reports duplicate and unconsumed keys.
    pub fn finish(self, reader: &mut Reader<'t>) {
        reader.problems.extend(self.duplicates);
        for entry in &self.remaining {
            reader.report(
                Problem::new(entry.key_at.clone(), format!("{} has no key `{}`", self.what, entry.key))
                    .suggesting(entry.key, &self.keys, "known keys"),
            );
        }
    }

    /// Removes `keys` from the accepted set.
    pub fn exclude(&mut self, keys: &[Key]) {
        self.keys.retain(|name| keys.iter().all(|key| key.name != *name));
    }
}

/// Returns the entries of a table in file order.
pub fn entries<'t>(table: &'t DeTable<'t>) -> Vec<Entry<'t>> {
    let mut entries: Vec<Entry<'t>> = table
        .iter()
        .map(|(key, value)| Entry {
            key: key.get_ref(),
            key_at: key.span(),
            value: value.get_ref(),
            at: value.span(),
        })
        .collect();
    entries.sort_by_key(|entry| entry.key_at.start);
    entries
}

/// Returns the tables of a `[[key]]`, or of an array of inline tables.
pub fn tables<'t>(
    reader: &mut Reader<'t>,
    entry: Option<&Entry<'t>>,
    what: &'static str,
    keys: impl Iterator<Item = &'static str> + Clone,
) -> Option<Vec<Section<'t>>> {
    let Some(entry) = entry else {
        return Some(Vec::new());
    };
    let DeValue::Array(array) = entry.value else {
        let found = type_name(entry.value);
        let header = format!("[[{}]]", entry.key);
        reader.report(
            Problem::new(entry.key_at.clone(), format!("`{}` is {found}", entry.key))
                .label("expected a list of tables")
                .help(format!("start each table with `{header}`, in double brackets")),
        );
        return None;
    };
    let mut sections = Vec::new();
    for element in array.iter() {
        match element.get_ref() {
            DeValue::Table(table) => {
                sections.push(Section::new(what, keys.clone(), table, element.span()));
            }
            other => {
                let message = format!("`{}` holds {}", entry.key, type_name(other));
                reader.report(Problem::new(element.span(), message).label("expected a table"));
                return None;
            }
        }
    }
    Some(sections)
}

/// Returns the type of a value, for messages.
pub fn type_name(value: &DeValue<'_>) -> &'static str {
    match value {
        DeValue::String(_) => "a string",
        DeValue::Integer(_) => "an integer",
        DeValue::Float(_) => "a float",
        DeValue::Boolean(_) => "a boolean",
        DeValue::Datetime(_) => "a date or a time",
        DeValue::Array(_) => "a list",
        DeValue::Table(_) => "a table",
    }
}

/// Parses TOML, and reports a syntax error as a diagnostic.
pub fn table<'t>(label: &str, text: &'t str) -> Result<Spanned<DeTable<'t>>, ScenarioError> {
    DeTable::parse(text).map_err(|error| {
        let problem = Problem::new(error.span().unwrap_or(0..0), "this is not valid TOML");
        ScenarioError::new(label, text, vec![problem.label(error.message())])
    })
}
