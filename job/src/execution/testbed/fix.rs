//! Puts a candidate fix into effect for the following runs, in place of the previous one.
//!
//! A [`Patch`] that edits requests gets relays between the job and the proxies, so the gate and the
//! comparison see the edited requests as the job's own. A constraint is added to the database instead.

use fencepost_servers::process::Context;

use super::Testbed;
use crate::error::Error;
use crate::record::patch::Patch;
use crate::servers::relay::Relays;
use crate::servers::tables::{QueryError, Tables};

impl Testbed<'_> {
    /// Replaces the current patch. With `has_key`, the endpoints also treat each call as if it had an
    /// idempotency key.
    pub(crate) fn apply(&mut self, patch: &Patch, has_key: bool) -> Result<(), Error> {
        let relays = Relays::start(patch, &self.servers).context("start a relay")?;
        for port in relays.iter().flat_map(|relays| relays.ports.concat()) {
            self.guard.admit_port(port);
        }
        if relays.is_some() || self.relays.is_some() {
            // Running services have the old addresses, and may have prepared the old statements.
            self.services = Default::default();
        }
        self.relays = relays;
        self.servers.derive_keys(has_key);
        self.reset(false)?;
        if let Some(Patch::Constraint { remove, .. }) = self.patch.take() {
            self.alter(&remove)?;
        }
        self.patch = Some(patch.clone());
        let added = self.add_constraint();
        if added.is_err() {
            // The next patch must not try to remove a constraint that is not there.
            self.patch = None;
        }
        // Otherwise the next reset would take the changed schema for the job's doing, and load it again.
        self.servers
            .tables
            .iter_mut()
            .try_for_each(Tables::accept_definitions)
            .map_err(fencepost_servers::process::Error::from)?;
        added
    }

    /// Runs a statement on the prepared data, and keeps its result as such.
    pub(crate) fn change_prepared_data(&mut self, sql: &str) -> Result<(), Error> {
        self.reset(false)?;
        self.alter(sql)?;
        Ok(self.servers.save()?)
    }

    /// Adds the constraint of the current patch, if it has one.
    pub(super) fn add_constraint(&mut self) -> Result<(), Error> {
        match self.patch.clone() {
            Some(Patch::Constraint { add, .. }) => add.iter().try_for_each(|sql| self.alter(sql)),
            _ => Ok(()),
        }
    }

    fn alter(&mut self, sql: &str) -> Result<(), Error> {
        match self.servers.tables.as_mut().map(|tables| tables.dialect.query_as_user(sql, false)) {
            Some(Err(QueryError::Other(message))) => Err(Error::Refused(message)),
            Some(Err(locked)) => Err(fencepost_servers::process::Error::from(locked).into()),
            _ => Ok(()),
        }
    }
}
