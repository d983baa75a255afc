//! Integration tests of the simulator. They share one binary, which builds much faster than one per file.

#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

mod catalogue;
mod clock_properties;
mod clocks;
mod connections;
mod datagrams;
mod determinism;
mod disk_properties;
mod disks;
mod faults;
mod hosts;
mod kills;
mod network;
mod pauses;
mod properties;
mod support;
mod tasks;
mod worlds;
