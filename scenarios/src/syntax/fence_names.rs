//! The two names of a fence: the label that people read, such as `version`, and the name in JSON and CSV, such as `cas`.

use fencepost_models::catalogue::{self, FENCES};

pub use fencepost_models::resources::fence::label as fence_label;

/// Returns the label of each fence.
pub fn fence_labels() -> impl Iterator<Item = &'static str> + Clone {
    FENCES.iter().map(|fence| fence_label(fence.mode))
}

/// Returns the label of the fence that a stored result names, or the name itself if it is unknown.
pub fn label_of_fence(name: &str) -> &str {
    catalogue::fence(name).map_or(name, |mode| fence_label(mode))
}

/// Returns a command, or some of its flags, as JSON has it.
pub fn flags_for_json(flags: &(impl ToString + ?Sized)) -> String {
    let flags = flags.to_string();
    let mut words = Vec::from_iter(flags.split(' '));
    for index in 1..words.len() {
        let fence = FENCES.iter().find(|fence| fence_label(fence.mode) == words[index]);
        if let Some(fence) = fence.filter(|_| words[index - 1] == "--fence") {
            words[index] = fence.name;
        }
    }
    words.join(" ")
}
