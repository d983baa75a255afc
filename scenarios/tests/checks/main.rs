//! The integration tests, in one binary because that builds much faster than one per file.

#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

mod aliases;
mod auto_traits;
mod availability;
mod broken;
mod bugs;
mod builtin;
mod databases;
mod faults;
mod fences;
mod idling;
mod keys;
mod linearizability;
mod narrow;
mod overrides;
mod published;
mod quantities;
mod reading;
mod reference;
mod revision;
mod saved;
mod setups;
mod strikes;
mod support;
mod swarm;
