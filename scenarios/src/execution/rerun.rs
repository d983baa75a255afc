//! Runs a changed experiment again. Every search for a cause, a fix or a simpler example goes through this.
//!
//! Any change shifts the timing of a run, which alone can hide a failure, so an experiment has several seeds. A
//! [`Symptom`](crate::verdict::symptom::Symptom) says which of its runs have the same failure as the original.

use std::sync::atomic::AtomicBool;

use fencepost_checker::Digest;
use fencepost_models::harness::config::RunConfig;
use fencepost_models::harness::run::RunOutput;

use crate::definition::scenario::{Row, Scenario};
use crate::execution::row::{Liveness, SeedResult};
use crate::execution::runner::{RunError, judge_until, simulate};

/// The number of seeds of one experiment. With only four, a harmless fault beside one that rarely causes the failure
/// is blamed in one run of ten.
pub const SEEDS: u64 = 8;

/// A run whose history has been checked. Its result has no digest, which would cost another pass over the history.
#[derive(Debug)]
pub struct Rerun {
    /// The inputs.
    pub config: RunConfig,
    /// The history.
    pub output: RunOutput,
    /// The analysis of the history.
    pub result: SeedResult,
}

impl Rerun {
    /// Simulates and checks a run. Returns `None` if the history contradicts itself, so that it shows nothing.
    pub fn of(config: RunConfig) -> Option<Rerun> {
        Rerun::until(config, None).ok().flatten()
    }

    /// Simulates and checks a run. Returns `None` if `stop` is set before the run is checked.
    pub(crate) fn until(
        config: RunConfig,
        stop: Option<&'static AtomicBool>,
    ) -> Result<Option<Rerun>, RunError> {
        let RunConfig { lock, fence, workload, seed, .. } = config;
        let output = simulate(&config, stop);
        match judge_until(&config, &output, Digest::of(&[]), stop) {
            Ok(result) => Ok(result.map(|result| Rerun { config, output, result })),
            Err(contradiction) => {
                Err(RunError::Contradiction { row: Row { lock, fence, workload }, seed, contradiction })
            }
        }
    }

    /// Runs the first [`SEEDS`] seeds of a row, each of which draws its own faults.
    pub(crate) fn of_row(scenario: &Scenario, row: Row) -> impl Iterator<Item = Rerun> {
        (0..SEEDS).filter_map(move |seed| Rerun::of(scenario.run_config(row, seed)))
    }

    /// Judges whether the work went on.
    pub fn liveness(&self) -> Liveness {
        Liveness::of(&self.config, &self.output, &self.result.analysis)
    }
}

/// Yields a run, and then the same faults under each following seed.
pub fn reseeded(config: &RunConfig) -> impl Iterator<Item = RunConfig> {
    (0..).map(|step| RunConfig { seed: config.seed.wrapping_add(step), ..config.clone() })
}
