//! Hands the prepared data of a database to a server that has started from a copy of its files.
//!
//! The copy recovers as after a crash. That keeps every committed row, but moves sequences ahead and empties
//! unlogged tables. So the sequences are set as on the original, and a copy with other numbers of rows is
//! refused.

use std::collections::BTreeMap;

use super::{QueryError, QueryResult, SequenceResets, Tables};

/// The part of the prepared data that a copy of the files does not reproduce.
pub(crate) struct SavedState {
    database: String,
    /// The statements that restore settings which are only in memory.
    settings: Vec<String>,
    /// The number of rows in each table of every database, by its name in a report.
    row_counts: BTreeMap<String, String>,
    /// The resets of each database's sequences, by the prefix of its tables.
    sequence_resets: BTreeMap<String, SequenceResets>,
}

impl Tables {
    /// Flushes the database, so that its files can be copied, and returns what the copy must also know.
    pub(crate) fn saved_state(&mut self) -> QueryResult<SavedState> {
        let settings = self.dialect.flush()?;
        let databases = [&*self].into_iter().chain(self.others.values());
        let sequence_resets =
            databases.map(|tables| (tables.prefix.clone(), tables.sequence_resets.clone())).collect();
        Ok(SavedState {
            database: self.dialect.database().to_owned(),
            settings,
            row_counts: self.row_counts()?,
            sequence_resets,
        })
    }

    /// Makes the current rows the prepared ones, if they are those of the original.
    pub(crate) fn adopt(&mut self, original: &SavedState) -> QueryResult<()> {
        self.dialect.select_database(&original.database)?;
        original.settings.iter().try_for_each(|sql| self.dialect.query(sql).map(drop))?;
        self.save()?;
        if self.row_counts()? != original.row_counts {
            return Err(QueryError::Other(
                "a copy of it lacks rows, as those of an unlogged table".to_owned(),
            ));
        }
        let resets_of = |prefix: &String| original.sequence_resets.get(prefix).cloned().unwrap_or_default();
        self.sequence_resets = resets_of(&self.prefix);
        for other in self.others.values_mut() {
            other.sequence_resets = resets_of(&other.prefix);
        }
        Ok(())
    }

    fn row_counts(&mut self) -> QueryResult<BTreeMap<String, String>> {
        let mut counts = BTreeMap::new();
        for (name, saved) in &self.saved {
            let count = self.dialect.query(&format!("SELECT count(*) FROM {}", saved.copy))?;
            counts.insert(name.clone(), count.concat().concat());
        }
        for other in self.others.values_mut() {
            counts.extend(other.row_counts()?);
        }
        Ok(counts)
    }
}
