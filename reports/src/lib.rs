//! Words and renders the results of scenarios, replays, reviews, hunts, diagnoses and audits.
//!
//! The verdicts come from `fencepost-scenarios`, and this crate puts them into words. A command builds a
//! document of plain text, and one writer for each format renders it: terminal, Markdown, HTML or JUnit XML.
//! The command line writes the files.
//!
//! - [`story`]: the narrative of one run, independent of the format;
//! - [`cluster`]: the state of every node in one run, and their messages;
//! - [`lesson`]: a run paired with the same seed under one change;
//! - [`review`]: the content of a design review, for every format;
//! - [`audit`]: the report card of a real lock library;
//! - [`page`](mod@page): self-contained HTML reports;
//! - [`terminal`]: tables, verdicts and narratives for a terminal;
//! - [`junit`](mod@junit) and [`github`]: a suite's outcome for CI systems;
//! - [`perfetto`]: a run for trace viewers.

pub mod document;
pub mod exit;
pub mod interval;
pub mod listing;
pub mod numbers;
pub mod outcome;
pub mod pace;
pub mod page;
pub mod paint;
pub mod recipe;
pub mod render;
pub mod scene;
pub mod signal;
pub mod status;
pub mod storage;
pub mod verdict;
pub mod whole_file;
pub mod wording;
