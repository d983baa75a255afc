//! The text for each history entry, with one module per family of events.
//!
//! Each module adds `on_…` methods to the `Narrator`, which calls them in the order of the history. A method reads the
//! state so far from `self.state`, looks ahead through `self.plot`, and appends at most one line per event.

mod client;
mod condition;
mod data;
pub(crate) mod fault;
mod fence;
mod lock;
mod network;
mod service;
