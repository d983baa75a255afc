//! Runs a scenario over its seeds, sums the results and judges them.

pub(crate) mod accepted;
pub(crate) mod exit;
mod fired;
pub(crate) mod interval;
pub mod judge;
pub(crate) mod nodes;
pub mod obstacle;
mod recorded;
pub(crate) mod recurrence;
pub(crate) mod requirement;
pub(crate) mod row;
pub mod runner;
pub mod second;
pub mod trial;
mod undersized;
