//! End-to-end tests. They share one binary, which builds much faster than one per file.

#![allow(clippy::unwrap_used, reason = "tests may panic")]

mod agreement;
mod bad_histories;
mod browser;
mod canary;
mod check_command;
mod cli;
mod cluster_view;
mod conflicts;
mod cost;
mod defects;
mod deployments;
mod determinism;
mod fault_sizes;
mod hints;
mod hunt;
mod interrupted;
mod json_schema;
mod libraries;
mod live;
mod matrix;
mod outages;
mod output_files;
mod overview;
mod pauses;
mod readme;
mod regressions;
mod released;
mod reports;
mod request_policies;
mod review;
mod saved_findings;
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
mod user_text;
mod vary;
mod which_lock;
