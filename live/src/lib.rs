//! Runs scenarios on real servers and lock libraries.

pub mod adapter;
pub mod process;
mod proxy;
pub mod server;
