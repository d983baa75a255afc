//! Words the result of a scenario. The terminal prints these words, and `page` adds timelines to them.

pub mod brief;
pub(crate) mod claim;
pub mod conclusion;
pub mod grouping;
pub mod injected;
pub mod measured;
mod notes;
mod progress;
pub mod published;
pub mod recurrence;
pub(crate) mod rows;
pub mod settings;
pub mod summary;
pub(crate) mod table;
pub mod test_case;
mod unit;
