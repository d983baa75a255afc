//! The program, as a script or a person sees it. All in one program, which is built in a fraction of the time that one for each file takes.

#![allow(clippy::unwrap_used, reason = "a test that cannot go on fails")]

mod bad_histories;
mod browser;
mod canary;
mod check_command;
mod cli;
mod cost;
mod determinism;
mod hints;
mod interrupted;
mod json_schema;
mod matrix;
mod output_files;
mod overview;
mod readme;
mod released;
mod reports;
mod saved_runs;
mod scenarios;
mod settings;
mod silent_flags;
mod steps;
mod suite_command;
mod support;
mod teach;
mod timelines;
mod trace;
mod vary;
mod which_lock;
