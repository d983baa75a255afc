//! Runs many scenarios at once.

pub(crate) mod comparison;
pub mod hunt;
pub(crate) mod incident;
pub mod matrix;
pub mod review;
pub mod shard;
pub mod suite;
