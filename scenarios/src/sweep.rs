//! The grid of scenarios that one or two `--vary` arguments span.

pub mod argument;
pub mod page;
pub(crate) mod phase;
pub mod text;

use crate::definition::parameters::Origin;
use crate::definition::scenario::Scenario;
use argument::{Vary, VaryError};

/// The maximum number of combinations in a sweep of two parameters.
const POINTS_MAX: usize = 1_024;

/// Every combination of the values of one or two parameters.
#[derive(Clone, Debug)]
pub struct Sweep {
    /// The parameters and their values.
    pub(crate) axes: Vec<Vary>,
    /// The combinations. The first parameter changes fastest.
    pub points: Vec<Combination>,
}

/// One point of a [`Sweep`].
#[derive(Clone, Debug)]
pub struct Combination {
    /// The value on each axis.
    pub values: Vec<String>,
    /// The scenario with these values.
    pub scenario: Scenario,
}

impl Sweep {
    /// Parses the `--vary` arguments and applies each combination of their values to `scenario`.
    ///
    /// # Errors
    /// Fails if an argument is invalid, a parameter already has an override, or there are too many combinations.
    pub fn parse(scenario: &Scenario, first: &str, second: Option<&str>) -> Result<Sweep, VaryError> {
        let origin = Combination { values: Vec::new(), scenario: scenario.clone() };
        let empty = Sweep { axes: Vec::new(), points: vec![origin] };
        let sweep = empty.crossed(Vary::parse(scenario, first)?)?;
        match second {
            Some(flag) => sweep.crossed(Vary::parse(scenario, flag)?),
            None => Ok(sweep),
        }
    }

    /// Adds an axis, which combines each of its values with each point so far.
    fn crossed(mut self, axis: Vary) -> Result<Sweep, VaryError> {
        let invalid = |message| Err(VaryError::BadValues { flag: axis.flag.clone(), message });
        let (key, count) = (&axis.key, self.points.len() * axis.values.len());
        if self.points[0]
            .scenario
            .parameters
            .get(key)
            .is_some_and(|parameter| parameter.origin == Origin::Override)
        {
            return invalid(format!("two flags give `{key}` a value: leave one of them out"));
        }
        if count > POINTS_MAX {
            return invalid(format!(
                "{count} combinations exceed the maximum of {POINTS_MAX}: use larger steps"
            ));
        }
        let mut points = Vec::new();
        for value in &axis.values {
            for point in &self.points {
                let values = point.values.iter().chain([value]).cloned().collect();
                points.push(Combination { values, scenario: axis.applied(&point.scenario, value)? });
            }
        }
        // A point at which a fault has shrunk to nothing is a baseline, if other points have the fault to compare with.
        let has_full_point = points.iter().any(|point| !point.scenario.has_empty_fault());
        for Combination { scenario, .. } in &mut points {
            scenario.is_baseline = has_full_point && scenario.has_empty_fault();
        }
        self.axes.push(axis);
        Ok(Sweep { points, ..self })
    }

    /// Formats the values of a point: `pause=8s, lease=5s`.
    pub fn label(&self, point: &Combination) -> String {
        let pairs = self.axes.iter().zip(&point.values).map(|(axis, value)| format!("{}={value}", axis.key));
        pairs.collect::<Vec<_>>().join(", ")
    }
}
