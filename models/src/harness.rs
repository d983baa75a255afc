//! Builds a simulated world from a [`config::RunConfig`] and runs its workers.

pub(crate) mod advice;
pub(crate) mod behaviour;
pub mod config;
mod erased;
mod limits;
pub mod messages;
pub(crate) mod mistake;
pub(crate) mod requests;
pub mod run;
pub(crate) mod system_fault;
mod worker;
