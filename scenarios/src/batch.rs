//! The commands that run many simulations and combine their results.
//!
//! `hunt` searches for faults that break a lock. `review` tests one design and `matrix` rates many locks, both with
//! hunts. `incident` finds the causes of a symptom, `comparison` shows what `--set` changes, and `suite` runs files for
//! CI. `shard` divides a hunt or a suite among processes.

pub(crate) mod comparison;
pub mod hunt;
pub mod incident;
pub mod matrix;
pub mod review;
pub mod shard;
pub mod suite;
