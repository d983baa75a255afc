//! Runs many scenarios at once.

pub mod matrix;
pub mod suite;
