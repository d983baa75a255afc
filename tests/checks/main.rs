//! End-to-end tests. They share one binary, which builds much faster than one per file.
//!
//! Each module is a subject that `.ci/check` can select, so a test belongs to that of the command which it runs. A test
//! that runs `check`, `audit` or `live` beside other commands belongs to `cli`.

#![allow(clippy::unwrap_used, reason = "tests may panic")]

mod audit;
mod cli;
mod html;
mod hunt;
mod job;
mod logs;
mod manual;
mod released;
mod replay;
mod review;
mod scenarios;
mod support;
mod symptom;

/// The allocator of the program, because some tests simulate in this process.
#[cfg(feature = "mimalloc")]
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;
