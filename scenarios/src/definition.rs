//! The definition of a scenario: rows, parameters, faults and expectations, and the run that a seed draws from
//! them.

mod assign;
pub mod client;
mod draw;
pub mod expectation;
pub(crate) mod explanation;
pub mod fault;
pub mod fence_names;
pub mod focus;
pub mod keys;
pub mod lock_names;
pub mod measurement;
pub(crate) mod neighbourhood;
pub mod parameters;
pub(crate) mod reproduction;
pub mod scale;
pub mod scenario;
pub mod selection;
pub(crate) mod setup;
pub(crate) mod subject;
pub(crate) mod template;
pub mod unknown_lock;
pub(crate) mod unused;
