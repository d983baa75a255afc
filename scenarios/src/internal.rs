//! Items for the other crates of Fencepost. They are not offered to users, and change without notice.

use fencepost_models::internal::Notes;
use fencepost_models::internal::advice::Hazard;

use crate::definition::design::Design;
use crate::verdict::Case;

pub use crate::execution::recurrence::{expectations_with_search, nearby_runs};

/// Returns the notes of a case's models. This runs the simulation again.
pub fn notes(case: &Case<'_>) -> Notes {
    case.notes()
}

/// Returns `true` if a setting of the design could prevent the hazard, and does not.
pub fn is_exposed(design: &Design, hazard: Hazard) -> bool {
    design.safeguards().is_exposed_to(hazard)
}

/// Returns `true` if the design's lock ignores this setting.
pub fn ignores(design: &Design, name: &str) -> bool {
    design.scenario.why_ignored(design.row.lock, name).is_some()
}
