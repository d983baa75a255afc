//! The HTML pages.

mod browser;
mod cluster_view;
mod reports;
