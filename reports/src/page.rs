//! Self-contained HTML reports: the decision first, then the evidence.
//!
//! Pages need no network or server, and identical results produce identical bytes. All content is readable without
//! JavaScript, which adds selection, keyboard navigation, zoom and links to steps. [`page`] renders a scenario, and
//! [`lessons`], [`matrix`] and [`histories`] render the other pages.

pub mod audit;
mod chart;
mod comparison;
mod examples;
pub mod exhibit;
mod failure_rates;
pub mod histories;
pub mod hunt;
mod legend;
pub mod lessons;
pub mod matrix;
mod messages;
mod operations;
mod pair;
pub mod parts;
pub(crate) mod picture;
pub mod review;
mod rows;
mod scenario;
mod shrink;
pub mod stage;
mod steps;
pub mod sweep;

use fencepost_checker::Analysis;
use fencepost_checker::history::{Entry, Header};
use fencepost_models::workload::WorkloadInfo;

use crate::scene::Scene;
use crate::story::Story;

pub use scenario::page;
pub(crate) use scenario::{page_with, preview};

/// Renders the timeline around a run's worst finding as a standalone SVG.
pub fn svg(workload: &WorkloadInfo, header: &Header, entries: &[Entry], analysis: &Analysis) -> String {
    let story = Story::new(workload, header, entries, analysis);
    let finding = story.finding(analysis);
    let step_times = story.steps().iter().map(|step| step.time_ns);
    picture::standalone(&Scene::of(header, entries, analysis, finding, step_times))
}
