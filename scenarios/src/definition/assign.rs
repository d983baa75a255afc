//! Overrides a parameter in a parsed scenario, and in every setup and fault that uses it.
//!
//! `file::overrides` parses the `--set` flag that calls for this.

use std::sync::OnceLock;

use crate::definition::fault::scene::Scene;
use crate::definition::fault::strike::targets;
use crate::definition::fault::{Number, Template, valid};
use crate::definition::parameters::{Parameter, Parameters};
use crate::definition::scenario::Scenario;

impl Scenario {
    /// Returns a copy in which every lock, and every fault that refers to `parameter`, has its value.
    pub(crate) fn with_override(&self, parameter: &Parameter) -> Scenario {
        let mut changed =
            Scenario { library_parameters: OnceLock::new(), edited_text: OnceLock::new(), ..self.clone() };
        assign(parameter, &mut changed.parameters, &mut changed.faults);
        for setup in &mut changed.setups {
            assign(parameter, &mut setup.parameters, &mut setup.faults);
        }
        match changed.overrides.iter_mut().find(|earlier| earlier.name == parameter.name) {
            Some(earlier) => earlier.clone_from(parameter),
            None => changed.overrides.push(parameter.clone()),
        }
        changed
    }

    /// Returns a copy for experiments in which a predefined parameter has its default. Its text and faults are unchanged.
    pub(crate) fn with_default(&self, name: &str) -> Scenario {
        let mut changed = Scenario { library_parameters: OnceLock::new(), ..self.clone() };
        changed.parameters.reset(name);
        changed.setups.iter_mut().for_each(|setup| setup.parameters.reset(name));
        changed
    }

    /// Iterates over the names of the overridden parameters.
    pub(crate) fn overridden(&self) -> impl Iterator<Item = &String> {
        self.overrides.iter().map(|given| &given.name)
    }

    /// Returns `false` if the parameters make a fault invalid, or leave no row.
    pub(crate) fn fits_parameters(&self) -> bool {
        let are_valid = |parameters: &Parameters, faults: &[Template]| {
            // Of all that a fault can name, only the clients depend on a parameter.
            let scene = Scene { clients: parameters.clients(), ..Scene::everything() };
            faults.iter().all(|fault| {
                valid::check_numbers(fault).is_ok() && targets(fault).all(|target| scene.has(target))
            })
        };
        are_valid(&self.parameters, &self.faults)
            && self.setups.iter().all(|setup| are_valid(&setup.parameters, &setup.faults))
            && !self.rows().is_empty()
    }
}

/// Overrides a parameter. A fault holds a copy of the range of each parameter that it refers to, so that changes too.
fn assign(parameter: &Parameter, parameters: &mut Parameters, faults: &mut [Template]) {
    parameters.override_with(parameter);
    for fault in faults {
        *fault = fault.map(|number| match &number.parameter {
            Some(name) if *name == parameter.name => Number { spans: vec![parameter.span], ..number.clone() },
            _ => number.clone(),
        });
    }
}
