//! `fencepost audit --job`. The tests assert outcomes with wide timing margins, and that every command cleans up.

#![cfg(target_os = "linux")]

mod addresses;
mod effects;
mod fixes;
mod frameworks;
mod functions;
mod search;
mod secrets;
mod setup;
mod sources;
mod verdicts;
