//! The integration tests, in one binary because that builds much faster than one per file.

#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

mod advice;
mod aliases;
mod answer;
mod availability;
mod broken;
mod bugs;
mod builtin;
mod cluster;
mod databases;
mod decoys;
mod faults;
mod fences;
mod idling;
mod keys;
mod lessons;
mod linearizability;
mod narrow;
mod overrides;
mod picture;
mod published;
mod quantities;
mod reading;
mod reference;
mod revision;
mod saved;
mod setups;
mod story;
mod story_causes;
mod story_odd;
mod strikes;
mod summary;
mod support;
mod swarm;
