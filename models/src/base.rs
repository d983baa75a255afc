//! Building blocks that depend on nothing else in this crate: fault targets, settings, request policies and RPC.

pub mod fault_targets;
pub mod policy;
pub mod rpc;
pub mod setting;
pub(crate) mod signal;
