//! Chooses the tables that are read after a request or a run, so that the cost of an audit does not follow
//! the size of those that the job leaves alone.
//!
//! The warm-up reads every table. After that, a table is read only if a run has changed it, or if a statement
//! that can write has named it. A trigger or a function can still change another one. Such a table is not
//! restored either, so the change lasts, and one full reading at the end of the search finds it. The search
//! is then repeated.

use std::collections::BTreeSet;

use super::Tables;
use crate::record::state::Place;

/// The tables of one database that are read.
#[derive(Clone, Default)]
pub(crate) struct Watch {
    /// The bare names of the tables that have changed or may have, among other identifiers.
    names: BTreeSet<String>,
    /// Whether the other tables are left out. That is set only for the job's own database.
    pub(crate) is_selective: bool,
    /// Whether leaving them out has once hidden a change.
    pub(crate) has_failed: bool,
}

impl Watch {
    pub(super) fn includes(&self, table: &Place) -> bool {
        !self.is_selective || self.has_failed || self.names.contains(&table.bare_name())
    }

    pub(crate) fn add(&mut self, names: impl Iterator<Item = String>) {
        self.names.extend(names);
    }
}

impl Tables {
    /// Returns `true` if a table that is left out has changed or cannot be read. None is left out from then
    /// on.
    pub(crate) fn has_missed_changes(&mut self) -> bool {
        let before = self.watch.clone();
        if !before.is_selective || before.has_failed {
            return false;
        }
        self.watch.is_selective = false;
        // A table that the run has created was read anyway.
        let changes = self.read_own().ok();
        let is_missed = |place: &Place| self.saved.contains_key(&place.name) && !before.includes(place);
        let has_failed = changes.is_none_or(|state| state.rows.places().into_iter().any(is_missed));
        self.watch = Watch { has_failed, ..before };
        has_failed
    }
}
