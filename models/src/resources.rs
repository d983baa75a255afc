//! The resources that a holder uses, and the fences that protect them from stale holders.

pub mod access;
pub mod downstream;
pub mod fence;
pub mod ledger;
