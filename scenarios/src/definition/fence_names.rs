//! The names of the fences.

use fencepost_checker::history::FenceMode;
use fencepost_models::catalogue::{self, FENCES};
use fencepost_models::resources::fence;

/// Returns the name of a fence, such as `version`.
pub fn fence_name(mode: FenceMode) -> &'static str {
    fence::info(mode).name
}

/// Returns the name of each fence.
pub fn fence_names() -> impl Iterator<Item = &'static str> + Clone {
    FENCES.iter().map(|fence| fence.name)
}

/// Returns the name of a fence that stored data may spell in another way. An unknown one is returned unchanged.
pub fn current_fence_name(stored: &str) -> &str {
    catalogue::fence(stored).map_or(stored, |mode| fence_name(mode))
}
