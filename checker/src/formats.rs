//! Serialization formats for histories.

pub mod jsonl;
