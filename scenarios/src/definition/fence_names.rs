//! The two names of a fence: the label that people read, such as `version`, and the name in JSON and CSV, such as `cas`.

use fencepost_checker::history::FenceMode;
use fencepost_models::catalogue::{self, FENCES};
use fencepost_models::resources::fence::info;

pub use fencepost_models::resources::fence::label as fence_label;

/// Returns the label of each fence.
pub fn fence_labels() -> impl Iterator<Item = &'static str> + Clone {
    FENCES.iter().map(|fence| fence_label(fence.mode))
}

/// Returns the label of the fence that a stored result names, or the name itself if it is unknown.
pub fn label_of_fence(name: &str) -> &str {
    catalogue::fence(name).map_or(name, |mode| fence_label(mode))
}

/// Returns flags, such as those of a change or a design, as people read them.
pub fn labelled(flags: &impl ToString) -> String {
    renamed(&flags.to_string(), fence_label)
}

/// Returns a command as JSON has it.
pub(crate) fn flags_for_json(command: &str) -> String {
    renamed(command, |mode| info(mode).name)
}

/// Rewrites the word after each `--fence` with `name`.
fn renamed(flags: &str, name: fn(FenceMode) -> &'static str) -> String {
    let mut words = Vec::from_iter(flags.split(' '));
    for index in 1..words.len() {
        if let Some(mode) = catalogue::fence(words[index]).filter(|_| words[index - 1] == "--fence") {
            words[index] = name(mode);
        }
    }
    words.join(" ")
}
