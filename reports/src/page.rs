//! The parts of a self-contained HTML page: its frame, its timelines and its charts.
//!
//! Pages need no network or server, and identical results produce identical bytes. All content is readable without
//! JavaScript, which adds selection, keyboard navigation, zoom and links to steps.

pub mod chart;
pub mod legend;
pub mod parts;
pub mod picture;
