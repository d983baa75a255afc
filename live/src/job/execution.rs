//! Runs instances of a job on real servers, and returns what they did as records.

pub(crate) mod bench;
mod check;
mod idle;
mod instance;
mod run;
mod serial;
mod trial;
mod watch;

use std::time::Duration;

use fencepost_logs::internal::Secrets;

use self::bench::Bench;
use self::serial::run_serially;
use self::trial::conduct;
use super::comparison::profile::Profile;
use super::lab::{Abort, Experiment, Lab, Purpose};
use super::record::serial::{Order, Serial};
use super::record::{Surroundings, Trial};
use super::servers::tables::Tables;
use crate::process;

/// A bench whose serial runs also reveal the secrets in the data.
pub(crate) struct LiveLab<'l, 'a> {
    pub(crate) bench: &'l mut Bench<'a>,
    pub(crate) secrets: &'l mut Secrets,
}

impl Lab for LiveLab<'_, '_> {
    fn serial(&mut self, order: &Order, purpose: Purpose) -> Result<Vec<Serial>, Abort> {
        run_serially(self.bench, order, purpose, self.secrets)
    }

    fn trial(&mut self, profile: &Profile, experiment: &Experiment) -> Result<Option<Trial>, Abort> {
        conduct(self.bench, profile, experiment)
    }

    fn surroundings(&mut self) -> Result<Surroundings, Abort> {
        let Bench { servers, mask, has_unknown_channel, .. } = self.bench;
        let indirections =
            servers.tables.as_mut().map(Tables::indirections).transpose().map_err(process::Error::from)?;
        let log = servers.gate.log();
        Ok(Surroundings {
            origin: mask.origin,
            has_connected: !log.contacted.is_empty(),
            has_tables: servers.has_tables(),
            indirections: indirections.unwrap_or_default(),
            subscriptions: log.subscriptions.clone(),
            has_unknown_channel: *has_unknown_channel,
        })
    }

    fn session_timer(&mut self, lease: Duration, has_transaction: bool) -> Result<Option<Duration>, Abort> {
        Ok(self.bench.servers.gate.timers.within(lease, has_transaction))
    }
}
