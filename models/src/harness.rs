//! Builds a simulated world from a [`config::RunConfig`] and runs its workers.

pub mod advice;
pub mod behaviour;
pub mod config;
mod erased;
pub mod lease;
mod limits;
pub mod messages;
pub(crate) mod mistake;
pub mod requests;
pub mod run;
pub mod system_fault;
mod worker;
