//! Builds a simulated world from a [`config::RunConfig`] and runs its workers.

pub mod config;
mod erased;
pub mod run;
mod worker;
