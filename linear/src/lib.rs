//! A linearizability checker that produces minimal counterexamples.
//!
//! A history is *linearizable* if each operation can be assigned an instant between its invocation and its
//! completion such that the resulting order satisfies a sequential specification. An operation whose outcome
//! is unknown is *indeterminate*: it may take effect at any time after its invocation, or never.
//!
//! - [`judge`] is the high-level entry point: it selects a checker and explains the verdict.
//! - [`formats`] reads and writes [`event`]s, and [`operation`] pairs invocations with their completions.
//! - [`model`] defines sequential specifications, and [`models`] provides the built-in ones.
//! - [`engine`] searches for a linearization under any model.
//! - [`monitor`] checks locks without a search, and [`lease`] checks locks that expire.
//! - [`data`] checks sets and ledgers element by element.
//! - [`shrink`] minimizes a counterexample, and [`cycle`] explains it.

pub mod cycle;
pub mod data;
pub mod duration;
pub mod engine;
pub mod event;
pub mod formats;
pub mod judge;
pub mod lease;
pub mod model;
pub mod models;
pub mod monitor;
pub mod operation;
pub mod shrink;
