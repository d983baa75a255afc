//! The one writer of each format that a [`document`](crate::document) can take.

pub mod github;
pub(crate) mod html;
pub(crate) mod junit;
pub(crate) mod markdown;
pub(crate) mod terminal;
