//! Runs a scenario over its seeds, checks each run for safety and liveness, and sums the results.
//!
//! `runner` simulates and checks each run. `fired` says which of its faults count, `liveness` whether the lock kept
//! serving its clients, and `obstacle` why jobs were left. `row` sums the runs of one lock, fence and workload. What
//! those sums mean is for `verdict` to decide.

pub(crate) mod accepted;
mod events;
mod fired;
pub mod liveness;
pub(crate) mod nodes;
pub mod obstacle;
pub mod panic;
mod recorded;
pub mod rerun;
pub mod row;
pub mod runner;
pub mod second;
