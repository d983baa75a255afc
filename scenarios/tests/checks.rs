//! Scenario files: what they say, and what comes of it. All in one program, which is built in a fraction of the time that one for each file takes.

#![allow(clippy::unwrap_used, reason = "a test that cannot go on fails")]

mod as_expected;
mod broken;
mod bugs;
mod builtin;
mod databases;
mod faults;
mod fences;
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
mod swarm;
