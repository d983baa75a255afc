//! The text for each history entry, with one module per family of events.

mod client;
mod condition;
mod data;
pub(super) mod fault;
mod fence;
mod lock;
mod network;
mod service;
