//! What the simulator promises. All in one program, which is built in a fraction of the time that one for each file takes.

#![allow(clippy::unwrap_used, reason = "a test that cannot go on fails")]

mod catalogue;
mod clock_properties;
mod clocks;
mod compat;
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
