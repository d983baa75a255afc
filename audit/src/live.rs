//! `fencepost live`: scales a scenario to seconds, runs it on real servers, and compares the result with the model.

pub(crate) mod control;
mod expiry;
pub mod junit;
pub(crate) mod measure;
mod notes;
pub(crate) mod plan;
mod predict;
mod run;
