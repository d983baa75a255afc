//! Records the runs of an audit, so that tests can judge them again without any server.
//!
//! If [`RECORD_TO`] is set, a [`Recording`] sits between the search and the testbed, and stores each result
//! as JSON under a key that describes the request. The tests load those of `tests/jobs/recordings` and replay
//! them, which checks a change to the search or the comparison against every known job. The keys must
//! therefore not change.

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, VecDeque};
use std::path::Path;
use std::time::Duration;

use fencepost_servers::process::Context;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::comparison::profile::Profile;
use super::record::serial::{Order, SerialRun};
use super::record::{ServerInfo, Trial};
use super::runner::{Abort, Experiment, Purpose, Runner};
use crate::error::Error;

/// The variable with the path of a new file for the recording. Nothing in it is redacted, and its format can
/// change.
pub(crate) const RECORD_TO: &str = "FENCEPOST_RECORD_JOB";

/// A runner that stores the results of another runner, or without one replays the stored results.
#[derive(Default, Serialize, Deserialize)]
pub(crate) struct Recording<'l> {
    /// The runner that is being recorded, or `None` during a replay.
    #[serde(skip)]
    source: Option<&'l mut dyn Runner>,
    /// The results of each experiment, oldest first.
    results: BTreeMap<String, VecDeque<Value>>,
}

impl<'l> Recording<'l> {
    pub(crate) fn of(source: &'l mut dyn Runner) -> Self {
        Recording { source: Some(source), ..Recording::default() }
    }

    /// Writes the recording to a new file. Fails if the file exists.
    pub(crate) fn save(&self, path: &Path) -> Result<(), Error> {
        let save = || -> std::io::Result<()> {
            let file = tempfile::NamedTempFile::new_in(path.parent().unwrap_or(path))?;
            std::fs::write(&file, serde_json::to_vec(self)?)?;
            Ok(file.persist_noclobber(path).map(drop)?)
        };
        Ok(save().context(format!("write {}", path.display()))?)
    }

    /// Calls `run` and stores its result under `key`, or during a replay returns the next result for that
    /// key.
    fn result<T: Serialize + DeserializeOwned>(
        &mut self,
        key: String,
        run: impl FnOnce(&mut dyn Runner) -> Result<T, Abort>,
    ) -> Result<T, Abort> {
        let queue = self.results.entry(key.clone()).or_default();
        if let Some(source) = &mut self.source {
            let result = run(*source)?;
            queue.extend(serde_json::to_value(&result));
            return Ok(result);
        }
        // The last result is kept for further requests. A search that prunes has fewer passes as evidence
        // than the recorded one had, and so may repeat a serial run more often.
        let next = if queue.len() > 1 { queue.pop_front() } else { queue.front().cloned() };
        Ok(next
            .and_then(|value| serde_json::from_value(value).ok())
            .ok_or(Error::Refused(format!("the recording lacks {key}")))?)
    }
}

impl Runner for Recording<'_> {
    fn serial(&mut self, order: &Order, purpose: Purpose) -> Result<Vec<SerialRun>, Abort> {
        self.result(format!("{purpose:?} {}", serde_json::json!(order)), |runner| {
            runner.serial(order, purpose)
        })
    }

    fn trial(&mut self, profile: &Profile, experiment: &Experiment) -> Result<Option<Trial>, Abort> {
        self.result(experiment.key(), |runner| {
            let mut trial = runner.trial(profile, experiment)?;
            // Recordings are committed, and a stack trace has the paths of the machine that made them.
            for instance in trial.iter_mut().flat_map(|trial| &mut trial.record.instances) {
                instance.output.retain(|line| !line.contains('/'));
            }
            Ok(trial)
        })
    }

    fn expect(&mut self, profile: &Profile, experiments: Vec<Experiment>) {
        if let Some(source) = &mut self.source {
            source.expect(profile, experiments);
        }
    }

    fn server_info(&mut self) -> Result<ServerInfo, Abort> {
        self.result("surroundings".to_owned(), |runner| runner.server_info())
    }

    fn session_timer(&mut self, lease: Duration, has_transaction: bool) -> Result<Option<Duration>, Abort> {
        self.result(format!("timer {} {has_transaction}", lease.as_secs()), |runner| {
            runner.session_timer(lease, has_transaction)
        })
    }
}
