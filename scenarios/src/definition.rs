//! The definition of a scenario: rows, parameters, faults and expectations, and the run that a seed draws from
//! them.

pub mod address;
mod assign;
pub mod client;
pub mod design;
mod draw;
pub mod expectation;
pub(crate) mod explanation;
pub mod fault;
pub mod focus;
pub mod incident;
pub mod job;
pub mod keys;
pub mod measurement;
pub(crate) mod neighbourhood;
pub mod parameters;
pub(crate) mod reproduction;
pub(crate) mod scale;
pub(crate) mod scenario;
pub mod selection;
pub mod server;
pub(crate) mod setup;
pub mod storage;
pub(crate) mod subject;
pub(crate) mod template;
pub(crate) mod unused;
