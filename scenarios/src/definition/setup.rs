//! Faults and parameters that a scenario gives to particular locks.

use fencepost_models::client::lock::LockInfo;

use crate::definition::fault::Template;
use crate::definition::parameters::Parameters;

/// One `[[setups]]` table, completed with what it inherits from the scenario.
#[derive(Clone, Debug)]
pub(crate) struct Setup {
    pub locks: Vec<&'static LockInfo>,
    /// A description of the faults, with parameter names in braces.
    pub injects: Option<String>,
    pub parameters: Parameters,
    pub faults: Vec<Template>,
}

/// Compares meaning: the order and spelling of parameters do not count.
impl PartialEq for Setup {
    fn eq(&self, other: &Setup) -> bool {
        self.locks == other.locks
            && self.injects == other.injects
            && self.parameters.same_values(&other.parameters)
            && self.faults == other.faults
    }
}
