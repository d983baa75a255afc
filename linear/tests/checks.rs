//! The engine against an exhaustive search, the monitors against the engine, and both against histories with known verdicts.

#![allow(clippy::unwrap_used, reason = "a test that cannot go on fails")]

mod known;
mod leases;
mod oracle;
mod partitions;
mod random;
mod reported;
mod small;
mod strange;
mod written;
