//! The length of an outage, and whether a design tolerates it.

use serde::{Serialize, Serializer};
use serde_json::json;

use crate::design::Design;

/// The longest wait for a lock whose holder or server has stopped.
///
/// Outages are ordered by `is_open` first, so an unbounded one is greater than any that ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Outage {
    /// Whether the outage is unbounded: it had not ended when the run did, so the duration is a lower bound.
    pub is_open: bool,
    /// The duration, in nanoseconds.
    pub ns: u64,
}

impl Design {
    /// Returns `true` if the team has limited outages, and this one is longer.
    pub fn is_exceeded_by(&self, outage: Outage) -> bool {
        self.max_outage_ns().is_some_and(|max_ns| outage.is_open || outage.ns > max_ns)
    }
}

impl Serialize for Outage {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        json!({ "ns": self.ns, "lower_bound": self.is_open }).serialize(serializer)
    }
}
