//! Machine-readable results: JSON, saved runs and commands that reproduce a run.

pub mod build;
pub mod command_line;
pub mod json;
pub mod saved;
