//! Runs a scenario over its seeds, checks each run for safety and liveness, and sums the results.

pub(crate) mod accepted;
pub(crate) mod exit;
mod fired;
pub(crate) mod interval;
pub(crate) mod liveness;
pub(crate) mod nodes;
pub mod obstacle;
pub(crate) mod panic;
mod recorded;
pub(crate) mod rerun;
pub(crate) mod row;
pub mod runner;
pub mod second;
