//! The one writer of each format that a [`document`](crate::document) can take.

pub mod github;
pub mod html;
pub mod junit;
pub mod markdown;
pub mod terminal;
