//! Building blocks that depend on nothing else in this crate: fault targets, settings and RPC.

pub mod aims;
pub mod rpc;
pub mod setting;
pub(crate) mod signal;
