//! The HTML report of a scenario, and the runs that the pages of other commands embed.

mod comparison;
pub(crate) mod details;
mod examples;
pub mod exhibit;
mod failure_rates;
mod messages;
pub mod pair;
mod scenario;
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
