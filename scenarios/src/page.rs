//! Self-contained HTML reports: the decision first, then the evidence.
//!
//! Pages need no network or server, and identical results produce identical bytes. All content is readable without
//! JavaScript, which adds selection, keyboard navigation, zoom and links to steps. [`page`] renders a scenario, and
//! [`lessons`], [`matrix`] and [`histories`] render the other pages.

mod comparison;
pub(crate) mod details;
mod examples;
pub mod exhibit;
mod failure_rates;
mod messages;
pub mod pair;
mod rows;
mod scenario;
pub mod shrink;
pub mod stage;
mod steps;

use fencepost_checker::Analysis;
use fencepost_checker::history::{Entry, Header};
use fencepost_models::workload::WorkloadInfo;
use fencepost_reports::page::picture;
use fencepost_reports::scene::Scene;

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
