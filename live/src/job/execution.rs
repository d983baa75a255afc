//! Runs instances of a job on real servers, and returns what they did as records.

pub(crate) mod bench;
mod check;
pub(crate) mod client;
mod idle;
mod instance;
pub(crate) mod placeholder;
mod run;
mod serial;
mod trial;
mod watch;

use std::time::Duration;

use self::bench::Bench;
use self::serial::run_serially;
use self::trial::conduct;
use super::comparison::profile::Profile;
use super::lab::{Abort, Experiment, Lab, Purpose};
use super::record::serial::{Order, Serial};
use super::record::{Surroundings, Trial};
use super::servers::tables::Tables;
use crate::process;

impl Lab for Bench<'_> {
    fn serial(&mut self, order: &Order, purpose: Purpose) -> Result<Vec<Serial>, Abort> {
        run_serially(self, order, purpose)
    }

    fn trial(&mut self, profile: &Profile, experiment: &Experiment) -> Result<Option<Trial>, Abort> {
        conduct(self, profile, experiment)
    }

    fn surroundings(&mut self) -> Result<Surroundings, Abort> {
        let Bench { servers, mask, has_unknown_channel, .. } = self;
        let indirections =
            servers.tables.as_mut().map(Tables::indirections).transpose().map_err(process::Error::from)?;
        let partitions = servers.tables.as_mut().map(|tables| tables.dialect.partitions());
        let partitions = partitions.transpose().map_err(process::Error::from)?.into_iter().flatten();
        let log = servers.gate.log();
        Ok(Surroundings {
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
