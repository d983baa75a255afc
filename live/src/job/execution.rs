//! Runs instances of a job on real servers, and returns what they did as records.

mod check;
pub(crate) mod client;
mod idle;
mod instance;
pub(crate) mod placeholder;
mod run;
mod serial;
pub(crate) mod testbed;
mod trial;
mod watch;

use std::time::Duration;

use self::serial::run_serially;
use self::testbed::Testbed;
use self::trial::run_trial;
use super::comparison::profile::Profile;
use super::record::serial::{Order, SerialRun};
use super::record::{ServerInfo, Trial};
use super::runner::{Abort, Experiment, Purpose, Runner};
use super::servers::tables::Tables;
use crate::process;

impl Runner for Testbed<'_> {
    fn serial(&mut self, order: &Order, purpose: Purpose) -> Result<Vec<SerialRun>, Abort> {
        run_serially(self, order, purpose)
    }

    fn trial(&mut self, profile: &Profile, experiment: &Experiment) -> Result<Option<Trial>, Abort> {
        run_trial(self, profile, experiment)
    }

    fn server_info(&mut self) -> Result<ServerInfo, Abort> {
        let Testbed { servers, mask, has_unknown_channel, .. } = self;
        let indirections =
            servers.tables.as_mut().map(Tables::indirections).transpose().map_err(process::Error::from)?;
        let partitions = servers.tables.as_mut().map(|tables| tables.dialect.partitions());
        let partitions = partitions.transpose().map_err(process::Error::from)?.into_iter().flatten();
        let log = servers.gate.log();
        Ok(ServerInfo {
            origin: mask.origin,
            has_connected: !log.contacted.is_empty(),
            has_tables: servers.has_tables(),
            indirections: indirections.unwrap_or_default(),
            partitions: partitions.filter_map(|names| names.try_into().ok()).collect(),
            subscriptions: log.subscriptions.clone(),
            has_unknown_channel: *has_unknown_channel,
        })
    }

    fn session_timer(&mut self, lease: Duration, has_transaction: bool) -> Result<Option<Duration>, Abort> {
        Ok(self.servers.gate.timers.within(lease, has_transaction))
    }
}
