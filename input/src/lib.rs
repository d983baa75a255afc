//! Reads what users write: quantities, names, TOML files and logs' bytes. It also masks their secrets.
//!
//! Every command uses it, so it knows neither a model nor a command.

#![allow(missing_docs, reason = "only the workspace uses this crate, and the root exports nothing of it")]

pub mod bound;
pub mod cron;
pub mod diagnostic;
pub mod distinct;
pub mod escape;
pub mod key;
pub mod load;
pub mod nearest;
pub mod pattern;
pub mod quantity;
pub mod secrets;
pub mod section;
pub mod server;
pub mod shell;
pub mod source;
pub mod source_code;
pub mod text;
