//! Tests of an audit's report card. They share one binary, which builds much faster than one per file.

#![allow(clippy::unwrap_used, reason = "tests may panic")]

mod audit;
