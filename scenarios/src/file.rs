//! Finds, parses and edits scenario files.

pub mod builtin;
pub mod change;
pub(crate) mod diagnostic;
mod edit;
pub mod folder;
pub mod job;
mod migrate;
pub(crate) mod narrow;
pub(crate) mod overrides;
pub mod own_names;
mod prune;
pub(crate) mod read;
pub mod settings;
pub mod sweep;
pub mod vary;
pub mod written;
