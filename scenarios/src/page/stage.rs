//! One run to play: its timeline, its cluster view and the captions of its steps, all driven by one playhead.
//!
//! Lessons, reports and the playground share it. A page includes `STAGE_STYLE` and `STAGE_SCRIPT` once, and calls
//! `new Stage(figure, { interactive })` on each figure from [`html`]. Without the script, a figure shows the timeline
//! and the outcome.

mod pack;

use askama::Template;
use fencepost_checker::Analysis;
use fencepost_checker::analysis::Availability;
use fencepost_checker::history::{Entry, Header};
use fencepost_models::harness::run::RunOutput;
use fencepost_reports::document::step::{Emphasis, Step};
use fencepost_reports::page::legend::legend;
use fencepost_reports::page::parts::Badge;
use fencepost_reports::page::picture::{self, BESIDE, NARROW, WIDE};
use fencepost_reports::scene::{Scene, Span, with_margin};
use fencepost_reports::signal::Signal;
use fencepost_reports::wording::instant;

use super::exhibit::outcome;
use super::steps::class;
use crate::page::details;
use crate::story::cluster::Cluster;
use crate::story::{Story, blame};

/// A run without findings is drawn whole if it has at most this many grants.
const GRANTS_MAX: u64 = 24;

/// Renders a run as one `<figure class="stage">`.
///
/// `window` is in nanoseconds, and defaults to the period of the story. `id` must be unique on the page.
pub fn html(
    output: &RunOutput,
    analysis: &Analysis,
    story: &Story,
    cluster: &Cluster,
    window: Option<(u64, u64)>,
    id: &str,
) -> String {
    let history = History { header: &output.header, entries: &output.entries, analysis };
    // A window is at least a millisecond long.
    let window = window.map(|(from_ns, to_ns)| Span { from_ns, to_ns: to_ns.max(from_ns + 1_000_000) });
    Stage::new(history, story, Some(cluster), window, id).to_string()
}

#[derive(Template)]
#[template(path = "stage.html")]
pub(crate) struct Stage {
    pub(super) window: Span,
    /// The SVG timelines for wide and for narrow screens.
    pictures: String,
    legend: String,
    /// The JSON of the cluster view, which only a simulation can provide.
    pub(super) cluster: Option<String>,
    /// The narrated steps within the window. Without any, there is nothing to play.
    pub(super) steps: Vec<Step>,
    /// The index of the step that is shown first, or `None` for the outcome.
    pub(crate) opening: Option<usize>,
    pub(crate) outcome: Badge,
    /// The parties that the checker blames.
    blame: String,
}

impl Stage {
    /// Draws a run within `window`, or else around its finding.
    pub(crate) fn new(
        history: History<'_>,
        story: &Story,
        cluster: Option<&Cluster>,
        window: Option<Span>,
        id: &str,
    ) -> Stage {
        let History { header, analysis, .. } = history;
        let window = window.unwrap_or_else(|| history.window(story));
        let Span { from_ns, to_ns } = window;
        let mut scene = history.scene(window);
        details::add_leaders(&mut scene, header, cluster.map_or(&[], |cluster| &cluster.samples));
        let layouts = [if cluster.is_some() { BESIDE } else { WIDE }, NARROW];
        let steps = story.steps().iter().filter(|step| (from_ns..=to_ns).contains(&step.time_ns));
        let steps: Vec<Step> = steps.cloned().collect();
        let last = |emphasis| steps.iter().rposition(|step| step.emphasis == emphasis);
        Stage {
            window,
            pictures: layouts.map(|layout| picture::draw(&scene, layout, id)).join("\n"),
            legend: legend(&scene),
            cluster: cluster.map(|cluster| pack::pack(&cluster.to_json(from_ns, to_ns))),
            // A stage opens at the last step of the most important kind.
            opening: [Emphasis::Anomaly, Emphasis::Prevented, Emphasis::TurningPoint, Emphasis::Fault]
                .into_iter()
                .find_map(last),
            steps,
            outcome: outcome(analysis),
            blame: blame::names(analysis),
        }
    }
}

/// A checked history.
#[derive(Clone, Copy, Debug)]
pub(crate) struct History<'a> {
    pub(crate) header: &'a Header,
    pub(crate) entries: &'a [Entry],
    pub(crate) analysis: &'a Analysis,
}

impl History<'_> {
    /// Returns the period that the story is about.
    pub(super) fn window(&self, story: &Story) -> Span {
        let finding = story.finding(self.analysis);
        let narrated = || story.steps().iter().filter(|step| step.emphasis != Emphasis::Summary);
        let (from_ns, to_ns) = match (narrated().next(), narrated().next_back()) {
            (Some(first), Some(last)) if finding.is_none() && self.analysis.counts.grants > GRANTS_MAX => {
                with_margin(first.time_ns, last.time_ns)
            }
            _ => {
                let times =
                    narrated().filter(|step| step.emphasis != Emphasis::Plain).map(|step| step.time_ns);
                let scene = Scene::of(self.header, self.entries, self.analysis, finding, times);
                (scene.from_ns, scene.to_ns)
            }
        };
        Span { from_ns, to_ns }
    }

    fn scene(&self, window: Span) -> Scene {
        let mut scene = Scene::within(self.header, self.entries, self.analysis, window.from_ns, window.to_ns);
        // Both have their caption above the lanes, so an outage is shown only without a double holder.
        if scene.overlaps.is_empty() {
            scene.outage = self.outage(window);
        }
        details::add_reads(&mut scene, self.header, self.entries);
        scene
    }

    /// Draws the period of the story in half of a page's width, with its legend and without controls.
    pub(super) fn sketch(&self, story: &Story, id: &str) -> String {
        let scene = self.scene(self.window(story));
        [BESIDE, NARROW].map(|layout| picture::draw(&scene, layout, id)).join("\n") + &legend(&scene)
    }

    /// Returns the longest outage, if it fills more than a tenth of the window.
    fn outage(&self, window: Span) -> Option<Span> {
        let outage = Availability::of(self.header, self.entries, 0).longest?;
        let visible_ns = outage.to_ns.min(window.to_ns).saturating_sub(outage.from_ns.max(window.from_ns));
        (visible_ns > (window.to_ns - window.from_ns) / 10)
            .then_some(Span { from_ns: outage.from_ns, to_ns: outage.to_ns })
    }
}
