//! The subject of a review: a lock, a fence, a workload and the settings that apply to them.

use fencepost_checker::history::{FenceMode, RestartPolicy, RetryPolicy};
use fencepost_models::catalogue::behaviour::has_lease;
use fencepost_models::client::lock::DataPlacement;
use fencepost_models::workload::{Harm, WORKLOADS};

use super::ReviewError;
use crate::batch::hunt::{self, Hunt, HuntError, Property, Request};
use crate::definition::parameters::{Origin, Parameter, Parameters};
use crate::definition::scenario::{Row, Scenario, fence_name};
use crate::definition::selection::{RowFilter, Selection};
use crate::execution::trial::Change;
use crate::file::builtin;
use crate::output::command_line::lock_flag;
use crate::syntax::distinct::distinct;
use crate::syntax::quantity::{Span, written_duration};
use crate::syntax::shell::quoted;

/// The renewals of a shorter lease take minutes to simulate.
const LEASE_MIN_NS: i64 = 100_000_000;

/// A lock as a team uses it. Parameters that are not set have the defaults of the lock or library.
#[derive(Clone, Debug)]
pub struct Design {
    row: Row,
    /// A scenario without faults, whose overrides are the team's settings.
    scenario: Scenario,
}

impl Design {
    /// Returns the scenario to which the settings of a review are applied.
    pub fn defaults() -> Scenario {
        Scenario { name: "review".to_owned(), ..hunt::defaults() }
    }

    /// Returns one design for each lock of `filter`, with the overrides of `scenario` that apply to that lock.
    ///
    /// # Errors
    /// Fails if a name is unknown, a lock does not support the fence, or an override applies to no lock.
    pub fn select(scenario: &Scenario, filter: &RowFilter) -> Result<Vec<Design>, ReviewError> {
        let mut rows = Selection::of(scenario, filter).map_err(HuntError::from)?.rows;
        rows.dedup_by_key(|(row, _)| row.lock);
        check_testable(&scenario.parameters)?;
        for setting in overrides(scenario) {
            let refusal = |(row, _): &(Row, u64)| {
                Some(format!("{} ({})", row.lock.name, refusal(scenario, *row, setting)?))
            };
            if let Some(refusals) = rows.iter().map(refusal).collect::<Option<Vec<_>>>() {
                return Err(ReviewError::Invalid(format!(
                    "--set {} does not apply to {}\nomit it, or select another lock",
                    scenario.parameters.flag(&setting.name),
                    refusals.join(", ")
                )));
            }
        }
        rows.into_iter().map(|(row, _)| Design::new(scenario, row)).collect()
    }

    fn new(given: &Scenario, row: Row) -> Result<Design, ReviewError> {
        let mut scenario = Design::defaults();
        for setting in overrides(given).filter(|it| refusal(given, row, it).is_none()) {
            scenario.set(&given.parameters.flag(&setting.name))?;
        }
        Ok(Design { row, scenario })
    }

    /// Returns the changed design, or `None` if the change is invalid or already in effect.
    pub(super) fn with(&self, change: &Change) -> Option<Design> {
        let (scenario, row) = change.apply(&self.scenario, self.row)?;
        let is_valid = overrides(&scenario).all(|it| refusal(&scenario, row, it).is_none());
        is_valid.then_some(Design { row, scenario })
    }

    pub(super) fn with_lease(&self, ns: i64) -> Result<Design, ReviewError> {
        let mut design = self.clone();
        design.scenario.set(&format!("lease={}", written_duration(ns)))?;
        check_testable(design.parameters())?;
        Ok(design)
    }

    /// Returns the lock, fence and workload.
    pub fn row(&self) -> Row {
        self.row
    }

    /// Returns the effective parameters.
    pub fn parameters(&self) -> &Parameters {
        self.scenario.parameters_of(self.row.lock)
    }

    /// Describes the client's renewal, deadline check and token.
    pub fn behaviour(&self) -> [String; 3] {
        self.scenario.client_behaviour(self.row.lock)
    }

    /// Returns `true` if the team has set a parameter.
    pub fn sets(&self, name: &str) -> bool {
        overrides(&self.scenario).any(|it| it.name == name)
    }

    /// Returns the team's settings as `key=value`.
    pub fn settings(&self) -> Vec<String> {
        overrides(&self.scenario).map(|it| self.parameters().flag(&it.name)).collect()
    }

    /// Returns the flags that select this design in `review`.
    pub fn flags(&self) -> String {
        self.flags_with(&self.settings())
    }

    /// Returns the flags that select this design in `hunt`.
    pub fn hunt_flags(&self) -> String {
        self.flags_with(&self.hunt_settings())
    }

    fn flags_with(&self, settings: &[String]) -> String {
        let Row { lock, fence, workload } = self.row;
        let mut flags = vec![lock_flag(lock.name)];
        flags.extend((fence != FenceMode::Off).then(|| format!("--fence {}", fence_name(fence))));
        flags.extend((*workload != WORKLOADS[0]).then(|| format!("--workload {}", workload.name)));
        flags.extend(settings.iter().map(|it| format!("--set {}", quoted(it))));
        flags.join(" ")
    }

    /// The lease is part of the design, so a hunt must not vary it.
    fn hunt_settings(&self) -> Vec<String> {
        let lease = has_lease(self.row.lock).then(|| self.parameters().flag("lease"));
        distinct(self.settings().into_iter().chain(lease))
    }

    /// Returns a built-in scenario with the design's settings, lease and server configuration in place of its own.
    pub(super) fn configure(&self, name: &str) -> Result<Scenario, ReviewError> {
        let mut scenario = built_in(name);
        self.settings().iter().try_for_each(|it| scenario.set(it))?;
        let lease = has_lease(self.row.lock).then_some("lease");
        let names = self.row.lock.family.settings.iter().map(|it| it.name).chain(lease);
        for parameter in names.filter_map(|name| self.parameters().get(name)) {
            self.adjust(&mut scenario, &parameter.name, parameter.span)?;
        }
        Ok(scenario)
    }

    /// Overrides a parameter, unless the team has set it or it already has the value.
    pub(super) fn adjust(&self, scenario: &mut Scenario, name: &str, value: Span) -> Result<(), ReviewError> {
        match scenario.parameters_of(self.row.lock).get(name) {
            Some(old) if old.span != value && !self.sets(name) => {
                Ok(scenario.set(&format!("{name}={}", value.written(old.kind)))?)
            }
            _ => Ok(()),
        }
    }

    /// Returns `true` if the safety of the data rests on tokens that increase.
    pub fn relies_on_tokens(&self) -> bool {
        self.row.fence.promise().has_bar() && self.row.lock.data != DataPlacement::WithLock
    }

    pub(super) fn hunt(&self, property: Property) -> Result<Hunt, ReviewError> {
        let mut scenario = hunt::defaults();
        self.hunt_settings().iter().try_for_each(|it| scenario.set(it))?;
        let request = Request {
            fence: Some(fence_name(self.row.fence).to_owned()),
            workload: Some(self.row.workload.name.to_owned()),
            property,
            ..Request::new(self.row.lock.name)
        };
        Ok(Hunt::new(&scenario, &request)?)
    }

    /// Returns a correction for each retry policy that can apply a write twice under this fence. That takes two
    /// faults at once, which a short hunt rarely finds.
    pub fn retry_fixes(&self) -> Vec<Change> {
        let (config, fence) = (self.scenario.run_config(self.row, 0), self.row.fence);
        let recomputes = config.retry_writes == RetryPolicy::Recompute && fence != FenceMode::ReadWrite;
        let policies = [
            (config.restart == RestartPolicy::Redo, "restart", "ask"),
            (recomputes, "retry_writes", "never"),
        ];
        let flawed = policies.into_iter().filter(|(is_set, ..)| *is_set && fence != FenceMode::Idempotency);
        flawed.map(|(_, name, value)| Change::Set(name, value.to_owned())).collect()
    }

    /// Returns the fences that are meant to prevent the workload's anomaly when two holders overlap.
    pub(super) fn sound_fences(&self) -> &'static [FenceMode] {
        match self.row.workload.harm {
            Harm::LostDebits => &[FenceMode::ReadWrite, FenceMode::Cas],
            Harm::DoubleDebits => &[FenceMode::Idempotency],
        }
    }
}

pub(super) fn built_in(name: &str) -> Scenario {
    builtin::find(name).and_then(|it| it.scenario().ok()).expect("the headline scenarios are built in")
}

fn check_testable(parameters: &Parameters) -> Result<(), ReviewError> {
    let (name, why) = if parameters.clients().low < 2 {
        ("clients", "a review needs at least 2 clients, or the lock is never contended")
    } else if parameters.lease().low < LEASE_MIN_NS {
        ("lease", "a review takes leases of at least 100ms; check the unit")
    } else {
        return Ok(());
    };
    Err(ReviewError::Invalid(format!("{}: {why}", parameters.flag(name))))
}

fn overrides(scenario: &Scenario) -> impl Iterator<Item = &Parameter> {
    scenario.parameters.iter().filter(|it| it.origin == Origin::Override)
}

/// Returns why a setting has no effect on a lock, or `None` if it applies.
fn refusal(scenario: &Scenario, row: Row, setting: &Parameter) -> Option<String> {
    if setting.name == "lease" && !has_lease(row.lock) {
        return Some("the lock has no lease".to_owned());
    }
    if row.lock.family.settings.iter().any(|it| it.name == setting.name) {
        return None;
    }
    let unsupported = scenario.run_config(row, 0).unsupported().into_iter().find(|it| it.0 == setting.name);
    setting.known()?.belongs_to().or(unsupported.map(|(_, why)| why.to_owned()))
}
