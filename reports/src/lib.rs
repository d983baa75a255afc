//! Views of what a scenario found: data first, and each medium that shows it in a room of its own.
//!
//! - [`story`]: one run as a story, as data;
//! - [`lesson`]: a run that teaches something, and the same with one thing changed;
//! - [`page`](mod@page): one HTML file for a design review;
//! - [`terminal`]: tables, verdicts and stories for a terminal;
//! - [`junit`](mod@junit) and [`github`]: a suite's outcome for CI systems;
//! - [`perfetto`]: a run for trace viewers.

mod claim;
mod compat;
mod conclusion;
mod fitness;
pub mod github;
mod grouping;
mod injected;
pub mod junit;
pub mod lesson;
pub mod numbers;
pub mod page;
pub mod perfetto;
mod scene;
pub mod story;
pub mod terminal;

#[doc(hidden)]
#[allow(deprecated)]
pub use compat::{listing, narration, paint, suite, summary};
