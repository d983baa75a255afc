//! Finds, parses and edits scenario files.

pub mod builtin;
pub mod change;
mod edit;
pub mod folder;
pub(crate) mod migrate;
pub(crate) mod narrow;
pub mod overrides;
pub mod own_names;
mod prune;
pub mod read;
pub mod settings;
pub mod written;
