//! `fencepost audit` of a library, and `fencepost live`. The tests assert outcomes with wide timing margins, and that every command cleans up.

#![cfg(target_os = "linux")]

mod audit_stores;
mod consensus;
mod evidence;
mod known_failures;
mod library_table;
mod own_service;
mod planted;
mod refusals;
mod report_card;
mod servers;
mod validation;
