//! The engine against an exhaustive search, the monitors against the engine, and both against histories with known verdicts.

#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

mod coarse;
mod known;
mod leases;
mod oracle;
mod partitions;
mod random;
mod reported;
mod small;
mod strange;
mod written;
