//! Puts a patch into effect for the following runs.

use super::Testbed;
use crate::Error;
use crate::job::record::patch::Patch;
use crate::job::servers::relay::Relays;
use crate::job::servers::tables::{QueryError, Tables};
use crate::process::Context;

impl Testbed<'_> {
    /// Replaces the current patch. If it `has_key`, calls also get an idempotency key.
    pub(crate) fn apply(&mut self, patch: &Patch, has_key: bool) -> Result<(), Error> {
        let relays = Relays::start(patch, &self.servers).context("start a relay")?;
        relays.iter().flat_map(|relays| relays.ports.concat()).for_each(|port| self.guard.admit_port(port));
        if relays.is_some() || self.relays.is_some() {
            // They have the old addresses, and may have prepared the old statements.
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
        self.patch.take_if(|_| added.is_err());
        self.servers
            .tables
            .iter_mut()
            .try_for_each(Tables::accept_definitions)
            .map_err(crate::ProcessError::from)?;
        added
    }

    pub(super) fn add_constraint(&mut self) -> Result<(), Error> {
        match self.patch.clone() {
            Some(Patch::Constraint { add, .. }) => add.iter().try_for_each(|sql| self.alter(sql)),
            _ => Ok(()),
        }
    }

    fn alter(&mut self, sql: &str) -> Result<(), Error> {
        match self.servers.tables.as_mut().map(|tables| tables.dialect.query_as_user(sql, false)) {
            Some(Err(QueryError::Other(message))) => Err(Error::Refused(message)),
            Some(Err(locked)) => Err(crate::ProcessError::from(locked).into()),
            _ => Ok(()),
        }
    }
}
