//! Writes the statements that copy a prepared row under a new key, and remove that copy again.

use super::{Column, SavedTable, Tables};
use crate::record::exchange::words_of;
use crate::record::state::Cell;

/// The distance of a new number from the highest key, which leaves room for the rows that the job inserts.
const KEY_GAP: i64 = 10_000;
/// A UUID that sorts last.
const NEW_UUID: &str = "ffffffff-0000-4000-8000-000000000002";

/// A further row for the prepared data.
pub(crate) struct RowCopy {
    pub(crate) table: String,
    pub(crate) add: String,
    pub(crate) remove: String,
}

/// Returns a value of the same type that is above the `highest` one of a column.
fn unused_value(highest: &str) -> Option<String> {
    Some(match highest.parse::<i64>() {
        Ok(number) => number.checked_add(KEY_GAP)?.to_string(),
        Err(_) if highest.len() == NEW_UUID.len() && highest.matches('-').count() == 4 => NEW_UUID.to_owned(),
        Err(_) => format!("{highest}2"),
    })
}

impl Tables {
    /// Returns a copy of the row that has the key among `cells`, or of any row if they lack it. It gets a new key, and
    /// a new value in each column that `is_unique`.
    ///
    /// Returns `None` if the table has no key or no such row, or if its whole key `is_given` by the query.
    pub(crate) fn copy_of_row(
        &mut self,
        bare_name: &str,
        cells: &[Cell],
        is_given: impl Fn(&str) -> bool,
        is_unique: impl Fn(&str) -> bool,
    ) -> Option<RowCopy> {
        let is_it = |name: &String| {
            words_of(name).next_back().is_some_and(|last| last.eq_ignore_ascii_case(bare_name))
        };
        let (name, SavedTable { table, copy }) = self.saved.iter().find(|(name, _)| is_it(name))?;
        let keys = || table.columns.iter().filter(|column| column.is_key).map(|column| &column.name);
        let (dialect, varied) = (&mut self.dialect, keys().rfind(|key| !is_given(key))?);
        let known = cells.iter().filter(|cell| keys().any(|key| *key == cell.column));
        let terms = known
            .map(|cell| format!(" AND {} = {}", dialect.text(&cell.column), dialect.literal(&cell.value)));
        let (condition, key) = (terms.collect::<String>(), dialect.quote(varied));

        let (mut columns, mut values, mut new_key) = (Vec::new(), Vec::new(), String::new());
        for Column { name, .. } in &table.columns {
            let column = dialect.quote(name);
            let mut value = column.clone();
            if name == varied || is_unique(name) {
                // The saved copy has the prepared rows, whatever the last run has left in the table.
                let highest =
                    format!("SELECT {column} FROM {copy} WHERE {column} IS NOT NULL ORDER BY 1 DESC LIMIT 1");
                let unused = unused_value(&dialect.query(&highest).ok()?.pop()?.pop()?)?;
                value = dialect.literal(&unused);
            }
            if name == varied {
                new_key.clone_from(&value);
            }
            columns.push(column);
            values.push(value);
        }
        let (source, target) = (&table.source, table.source.trim_start_matches("ONLY "));
        Some(RowCopy {
            table: name.clone(),
            add: format!(
                "INSERT INTO {target} ({}) {} SELECT {} FROM {source} WHERE true{condition} LIMIT 1",
                columns.join(", "),
                dialect.overriding(),
                values.join(", ")
            ),
            remove: format!("DELETE FROM {source} WHERE {key} = {new_key}"),
        })
    }
}
