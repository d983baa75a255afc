//! Turns a design into the scenarios that test it. A review or a diagnosis runs them.
//!
//! A built-in scenario is written for one lease, and would miss a design with another:
//!
//! ```text
//! built-in  gc-pause pauses the holder for 8 to 20 s, under a 10 s lease
//! design    a 60 s lease, which survives that pause, so a clean result would prove nothing
//! probe     a waiter gets the lock of a paused holder after 60 s
//! fitted    gc-pause with the design's settings, and a pause of 48 to 120 s
//! ```
//!
//! - [`probe`] measures a design, and [`fitting`] scales the built-in scenarios to it.
//! - [`server_loss`] and [`ends`] add other forms of those tests.
//! - [`builder`] and [`messages`] provide the parts for a scenario that is not built in.
//! - [`undersized`], `neighbours` and [`recurrence`] make control runs for a scenario's clean results, and
//!   [`expectations`] those that its file's expectations need.

pub mod builder;
pub(crate) mod comparison;
pub mod ends;
pub mod expectations;
pub mod fitting;
pub mod messages;
pub(crate) mod neighbours;
pub mod probe;
pub mod recurrence;
pub mod server_loss;
pub mod undersized;

use fencepost_input::quantity::Span;
use fencepost_models::catalogue::behaviour::has_lease;

use crate::definition::scenario::Scenario;
use crate::design::{Design, Test};
use crate::execution::runner::RunError;
use crate::file::builtin;
use crate::file::overrides::SetError;
use builder::Builder;

/// The runs of an ordinary test.
pub const SEEDS: u64 = 20;

/// A scenario that has been fitted to a design, and the test that it stands for.
#[derive(Clone, Debug)]
pub struct Experiment {
    /// The test that it stands for.
    pub test: Test,
    /// That test's scenario, with the design's settings.
    pub scenario: Scenario,
    /// Whether a restart stands in for a failover, because the lock has no replica.
    pub lacks_replica: bool,
}

/// The reason why an experiment could not be prepared.
#[derive(Debug, thiserror::Error)]
pub enum ExperimentError {
    /// The design's settings make the scenario invalid.
    #[error("{0}")]
    Invalid(String),
    /// A run that measures the design failed.
    #[error(transparent)]
    Run(RunError),
    /// A signal stopped those runs.
    #[error("interrupted")]
    Interrupted,
}

impl From<SetError> for ExperimentError {
    fn from(error: SetError) -> Self {
        ExperimentError::Invalid(error.to_string())
    }
}

pub(crate) type Result<T> = std::result::Result<T, ExperimentError>;

/// Returns the built-in scenario of a test.
fn built_in(test: Test) -> Scenario {
    builtin::find(test.name())
        .and_then(|built_in| built_in.scenario().ok())
        .expect("the headline scenarios are built in")
}

impl Design {
    /// Returns a test's built-in scenario, with the design's settings, lease and server configuration in
    /// place of its own.
    pub fn configure(&self, test: Test) -> Result<Experiment> {
        let (lock, mut scenario) = (self.row.lock, built_in(test));
        self.run_settings().iter().try_for_each(|flag| scenario.set(flag))?;
        let lease = has_lease(lock).then_some("lease");
        let names = lock.family.settings.iter().map(|setting| setting.name).chain(lease);
        for parameter in names.filter_map(|name| self.parameters().get(name)) {
            self.adjust(&mut scenario, &parameter.name, parameter.span)?;
        }
        // A lock without a setup of its own gets the file's general fault, which is a restart.
        let lacks_replica = test == Test::Failover && scenario.faults_of(lock) == scenario.faults;
        Ok(Experiment { test, scenario, lacks_replica })
    }

    /// Starts a scenario for this design alone.
    fn builder(&self, title: &str) -> Builder {
        Builder::new(self.row, title, &format!("{title}, while clients contend for the lock."))
    }

    /// Builds a scenario that is saved as `name`, and applies the design's settings to it.
    pub fn build(&self, name: &str, builder: &Builder) -> Result<Scenario> {
        let mut scenario = builder.build(name, &format!("{name}.toml")).map_err(ExperimentError::Invalid)?;
        self.run_settings().iter().try_for_each(|flag| scenario.set(flag))?;
        Ok(scenario)
    }

    /// Builds another form of a test: a scenario of its own whose results count for that test.
    fn form_of(&self, test: Test, builder: &Builder) -> Result<Experiment> {
        Ok(Experiment { test, scenario: self.build(test.name(), builder)?, lacks_replica: false })
    }

    /// Overrides a parameter, unless the runs have the team's value for it, or already have this one.
    fn adjust(&self, scenario: &mut Scenario, name: &str, value: Span) -> Result<()> {
        match scenario.parameters_of(self.row.lock).get(name) {
            Some(old) if old.span != value && !(self.sets(name) && self.under_faults(name).is_some()) => {
                Ok(scenario.set_to(name, value)?)
            }
            _ => Ok(()),
        }
    }
}

/// Returns the scenario from which a hunt starts if the user names none.
pub fn defaults() -> Scenario {
    let text =
        "format = 1\ntitle = \"Hunt\"\ndescription = \"Hunt\"\nlocks = \"redis\"\n[parameters]\njobs = 2\n";
    Scenario::parse("hunt", "hunt", text).expect("the scenario is valid")
}
