//! The record of a scenario's runs on real servers. Such runs cannot be simulated again, so every output takes their
//! histories and their description from here.

use std::panic::RefUnwindSafe;
use std::path::PathBuf;
use std::sync::Arc;

use fencepost_checker::history::Header;
use fencepost_models::harness::run::RunOutput;
use serde::Serialize;

use crate::definition::fence_names::fence_name;
use crate::definition::scenario::{Row, Scenario};

/// The conditions and histories of real runs.
#[derive(Debug, Default, Serialize)]
pub struct Measurement {
    /// The server and its version, or `None` if the adapter brought its own service.
    pub server: Option<String>,
    /// The client library and its version.
    pub client: String,
    /// The factor by which the scenario's times were multiplied.
    pub time_scale: f64,
    /// Sentences that state what ran, and what was scaled, emulated or omitted.
    pub notes: Vec<String>,
    /// A caveat on the results, with what to do about it.
    #[serde(skip)]
    pub advice: Option<String>,
    /// The counts that were not observed, and whose zeros therefore mean nothing.
    pub unobserved: &'static [&'static str],
    /// The measured and simulated rates. Empty if the client has no model.
    pub comparisons: Vec<Comparison>,
    /// The errors that the adapter reported in the runs, the most important first.
    pub adapter_errors: Vec<AdapterError>,
    /// The error that ended the measurement early, if any.
    pub error: Option<String>,
    /// The command-line arguments that started the measurement, without the program.
    #[serde(skip)]
    pub arguments: Vec<String>,
    /// Shell text that is printed instead of the arguments, with a variable in place of each secret.
    #[serde(skip)]
    pub redacted_arguments: Option<String>,
    /// The directory in which the runs are saved, if any.
    #[serde(skip)]
    pub saved_in: Option<PathBuf>,
    /// Every finished run, with its row and seed.
    #[serde(skip)]
    pub runs: Vec<(Row, u64, RunOutput)>,
}

// Only the steps of a row's workload, a trait object, withhold the automatic implementation, and they have no state.
// The JSON documents borrow a measurement, and their unwind safety is public API.
impl RefUnwindSafe for Measurement {}

/// The responses of an adapter that reported one kind of error.
#[derive(Clone, Debug, Serialize)]
pub struct AdapterError {
    /// The request: `acquire`, `check` or `release`.
    pub op: &'static str,
    /// The outcome: `fail`, or `info` if it is unknown.
    pub outcome: &'static str,
    /// The first of the messages, which may differ in their numbers.
    pub message: String,
    /// The number of responses.
    pub count: u64,
    /// The number of runs that had any.
    pub runs: u64,
}

impl AdapterError {
    /// Creates an error that has not been counted yet.
    pub fn new(op: &'static str, outcome: &'static str, message: &str) -> Self {
        AdapterError { op, outcome, message: message.to_owned(), count: 0, runs: 0 }
    }
}

/// Returns `true` for the history of a run on real servers, whose deadlines and renewal intervals are estimates.
///
/// Such a history can be read without its `run.json`, so it is recognised by the name that every release has given its
/// lock: `fencepost-TIME-PROCESS-NUMBER`.
pub fn is_measured(header: &Header) -> bool {
    let Some(lock) = header.locks.first() else { return false };
    let Some(numbers) = lock.name.strip_prefix("fencepost-") else { return false };
    let is_hexadecimal = |number: &str| u64::from_str_radix(number, 16).is_ok();
    numbers.split('-').count() == 3 && numbers.split('-').all(is_hexadecimal)
}

/// The measured and the simulated rate of one anomaly in one row.
#[derive(Clone, Copy, Debug, Serialize)]
pub struct Comparison {
    /// The name of the row's workload.
    pub workload: &'static str,
    /// The name of the row's fence.
    pub fence: &'static str,
    /// The name of the anomaly's count.
    pub count: &'static str,
    /// The rate on real servers.
    pub real: Rate,
    /// The rate in the simulation.
    pub model: Rate,
    /// Whether the 95 % intervals of the two rates overlap.
    pub agrees: bool,
}

impl Comparison {
    pub(crate) fn new(row: Row, count: &'static str, [real, model]: [Rate; 2], agrees: bool) -> Self {
        Comparison { workload: row.workload.name, fence: fence_name(row.fence), count, real, model, agrees }
    }
}

/// A share of runs.
#[derive(Clone, Copy, Debug, Serialize)]
pub struct Rate {
    /// The number of runs with the anomaly.
    pub hits: u64,
    /// The number of all runs.
    pub runs: u64,
}

impl Measurement {
    /// Returns a recorded run, or `None` if it did not finish.
    pub fn run(&self, row: Row, seed: u64) -> Option<&RunOutput> {
        let found = self.runs.iter().find(|(run_row, run_seed, _)| (*run_row, *run_seed) == (row, seed));
        found.map(|(_, _, output)| output)
    }
}

impl Scenario {
    /// Marks the scenario as having run on real servers.
    #[must_use]
    pub fn measured(self, measurement: Measurement) -> Scenario {
        Scenario { measurement: Some(Arc::new(measurement)), ..self }
    }

    /// Returns the record of the real runs, or `None` if the scenario is simulated.
    pub fn measurement(&self) -> Option<&Measurement> {
        self.measurement.as_deref()
    }
}
