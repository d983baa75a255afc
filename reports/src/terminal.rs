//! The terminal output of each command, wrapped to the terminal's width and optionally coloured.
//!
//! A module here chooses and orders the blocks of its command's document, and `render::terminal` lays them out. Wording
//! that other formats share is in the modules beside this one, such as `conclusion`, `review` and `hunt`.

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
pub mod test_case;
