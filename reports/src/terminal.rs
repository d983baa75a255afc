//! Terminal output, wrapped to the terminal width and optionally coloured.

pub mod audit;
pub mod hunt;
mod lanes;
pub mod lesson;
pub mod listing;
pub mod matrix;
pub mod pace;
pub mod paint;
pub mod published;
pub mod review;
pub mod settings;
pub mod story;
pub mod suite;
pub mod summary;
pub mod vary;

pub mod check;
mod notes;
mod progress;
pub(crate) mod rows;
