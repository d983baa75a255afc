//! Runs many scenarios at once.

pub mod hunt;
pub mod matrix;
pub mod review;
pub mod shard;
pub mod suite;
