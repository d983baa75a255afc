//! The first rows of a query's result, from which a job's report shows the values that decided a race.

use std::hash::{DefaultHasher, Hash, Hasher};

/// The text of a value in a binary form that is not decoded.
pub const UNREAD: &str = "(binary)";

/// The most rows that are kept of one result.
const ROWS_MAX: usize = 20;
/// The longest value that is kept, in bytes.
const VALUE_MAX: usize = 1_000;

/// The result of one query.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Returned {
    /// The names of its columns. It is empty if the server has not sent them.
    pub columns: Vec<String>,
    /// The values of its first rows, as text.
    pub rows: Vec<Vec<String>>,
    /// The number of all its rows.
    pub count: usize,
}

impl Returned {
    /// Counts a row, and keeps it if there is room. `values` is called only then.
    pub(super) fn add(&mut self, values: impl FnOnce() -> Vec<String>) {
        self.count += 1;
        if self.rows.len() < ROWS_MAX {
            self.rows.push(values().into_iter().map(bounded).collect());
        }
    }
}

/// Replaces a long value with a digest. A part of it could be a part of a secret, which no redaction finds.
fn bounded(value: String) -> String {
    if value.len() <= VALUE_MAX {
        return value;
    }
    let mut hasher = DefaultHasher::new();
    value.hash(&mut hasher);
    format!("({} bytes, digest {:04x})", value.len(), hasher.finish() as u16)
}
