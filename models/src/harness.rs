//! Builds a simulated world from a [`config::RunConfig`] and runs its workers.

pub mod config;
mod erased;
mod limits;
pub mod run;
mod worker;
