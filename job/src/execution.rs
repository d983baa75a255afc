//! Runs instances of a job on real servers, and returns their behaviour as records.
//!
//! The search asks for runs through [`Runner`], which this file implements for the [`Testbed`]. Every request
//! of an instance is held at the *gate* of the proxies until it is granted. Only one instance's requests are
//! granted at a time, so the audit chooses the interleaving. Nothing here judges a run.
//!
//! # Example
//!
//! The schedule `expiry:3` stops A before its third request, and lets its lease expire.
//!
//! ```text
//! reset       The servers return to the prepared data.
//! advance A   SET lock a NX PX 30000 and SELECT balance are granted. UPDATE arrives, and is held.
//! pause A     A's processes are stopped, so that it cannot renew the lease.
//! age         34 s are taken off the lifetime of each key, so the lock expires.
//! advance B   B's requests are granted one by one, until it ends or has to wait for A.
//! complete    A's UPDATE is granted, and both instances run to their ends.
//! finish      The requests, the endings and the final data become a Record.
//! ```
//!
//! # Modules
//!
//! - `testbed` owns the servers and the services, and prepares and resets the data. `parallel` adds copies of it.
//! - `trial` carries out a schedule, as above, and `serial` runs instances one after the other.
//! - `run` provides the steps of both. It uses `watch` to tell that an instance is blocked, and `idle` to
//!   tell that a worker has finished.
//! - `instance` starts a process, `client` sends a request to a service, `placeholder` fills in that request,
//!   `call` makes a service of a function, and `check` runs the user's checks.
//! - `stacks` takes the stacks of a process at a held request, in the runs that explain a failure.

mod call;
mod check;
pub(crate) mod client;
mod idle;
mod instance;
pub(crate) mod parallel;
pub(crate) mod placeholder;
mod run;
pub(crate) mod serial;
mod stacks;
pub(crate) mod testbed;
mod trial;
mod watch;

use std::time::Duration;

use fencepost_servers::process;

use self::serial::run_serially;
use self::testbed::Testbed;
use self::trial::run_trial;
use super::comparison::profile::Profile;
use super::record::serial::{Order, SerialRun};
use super::record::{ServerInfo, Trial};
use super::runner::{Abort, Experiment, Purpose, Runner};
use super::servers::tables::Tables;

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
