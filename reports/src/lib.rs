//! The parts from which every command builds its report. This crate knows no command, and never simulates.
//!
//! A command builds a [`document`] of plain text, and [`render`] has one writer for each format: terminal, Markdown,
//! HTML or JUnit XML. The command line writes the files.
//!
//! - [`exit`], [`verdict`], [`status`] and [`signal`] are the kinds of result that commands share.
//! - [`numbers`] and [`wording`] format their values.
//! - [`scene`] extracts a timeline from a history, and [`page`] draws it inside an HTML frame.
//! - [`recipe`] has the code of a fence for each [`storage`] system.

#![allow(missing_docs, reason = "only the workspace uses this crate, and the root exports nothing of it")]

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
