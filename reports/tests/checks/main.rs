//! Report tests. They share one binary, which builds much faster than one per file.

#![allow(clippy::unwrap_used, reason = "tests may panic")]

mod advice;
mod answer;
mod audit;
mod cluster;
mod decoys;
mod lessons;
mod picture;
mod story;
mod story_causes;
mod story_odd;
mod summary;
