//! The faults and settings that a failure needs. `advice::attribution` finds them by running the failure
//! again without each one, and reports use them to leave harmless faults out of an explanation.

use fencepost_checker::Finding;
use fencepost_checker::history::Entry;
use fencepost_sim::fault::Fault;

use crate::definition::parameters::Parameter;

/// The causes of one failure, as experiments have shown them.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Attribution {
    /// Groups of faults. Each group reproduces the failure, and stops doing so without any one of its faults.
    /// Empty if the failure needs no fault.
    pub causes: Vec<Vec<Fault>>,
    /// The faults that fired and are in no group.
    pub harmless: Vec<Fault>,
    /// The settings at whose default the first group no longer reproduces the failure.
    pub settings: Vec<NeededSetting>,
    /// The number of seeds of each experiment.
    pub seeds: u64,
    /// The number of those seeds that fail without any fault.
    pub failures_at_rest: u64,
    /// Whether so few seeds fail that a harmless fault may seem to be needed, because it shifts the timing.
    pub is_rare: bool,
    /// The indices of the history's entries that harmless faults have caused, in ascending order.
    pub(crate) cleared: Vec<u64>,
    /// The finding with a corrected blame, if the checker's blame is due only to a harmless fault. For
    /// example, a server whose clock gains 200 ms ends a lease early, but a holder that pauses for twice the
    /// lease loses it anyway. `None` if the checker's blame stands.
    pub reblamed: Option<Finding>,
}

/// A setting without which a failure stops.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NeededSetting {
    /// The setting with its value in the run.
    pub given: Parameter,
    /// The default value, in the syntax of `--set`.
    pub default: String,
}

impl Attribution {
    /// Returns `true` if an entry is the effect of a fault that the failure does not need.
    pub(crate) fn clears(&self, entry: &Entry) -> bool {
        self.cleared.binary_search(&entry.index).is_ok()
    }
}
