//! The timeline and narrative of one run.

use fencepost_checker::Analysis;
use fencepost_checker::analysis::Availability;
use fencepost_checker::finding::FindingKind;
use fencepost_checker::history::{Entry, Header};
use fencepost_models::harness::run::RunOutput;
use fencepost_scenarios::verdict::Phase;
use fencepost_scenarios::{Row, fence_name};

use super::decided::Moment;
use super::parts::Badge;
use super::picture;
use super::steps::{Step, steps};
use crate::numbers::counted;
use crate::phase;
use crate::scene::{Scene, Span, with_margin};
use crate::story::wording::harm;
use crate::story::{Emphasis, Story, blame};

/// A run without findings is drawn whole if it has at most this many grants.
const GRANTS_MAX: u64 = 24;

/// The template data for one run.
pub(super) struct Exhibit {
    pub(super) title: String,
    pub(super) outcome: Badge,
    pub(super) scene: Scene,
    pub(super) pictures: String,
    /// The paragraphs that assign blame.
    pub(super) cause: Vec<String>,
    pub(super) advice: Option<String>,
    pub(super) steps: Vec<Step>,
    /// The paragraphs that describe the final state.
    pub(super) ending: Vec<String>,
    /// The command that replays the run.
    pub(super) command: String,
    pub(super) shown: String,
    /// Failure rates by step; empty if the run has no finding or was not investigated.
    pub(super) moments: Vec<Moment>,
    /// An SVG of the messages around the worst finding; empty if the run was not investigated.
    pub(super) messages: String,
}

/// A simulated, saved or measured run.
#[derive(Clone, Copy, Debug)]
pub(super) struct Run<'a> {
    pub(super) lock: &'a str,
    pub(super) fence: &'a str,
    pub(super) seed: u64,
    pub(super) header: &'a Header,
    pub(super) entries: &'a [Entry],
    pub(super) analysis: &'a Analysis,
}

impl<'a> Run<'a> {
    pub(super) fn new(row: Row, seed: u64, output: &'a RunOutput, analysis: &'a Analysis) -> Self {
        let RunOutput { header, entries, .. } = output;
        Run { lock: row.lock.name, fence: fence_name(row.fence), seed, header, entries, analysis }
    }

    /// Returns the period that the story is about.
    pub(super) fn window(&self, story: &Story) -> Span {
        let finding = story.finding(self.analysis);
        let told = || story.steps().iter().filter(|it| it.emphasis != Emphasis::Summary);
        let (from_ns, to_ns) = match (told().next(), told().next_back()) {
            (Some(first), Some(last)) if finding.is_none() && self.analysis.counts.grants > GRANTS_MAX => {
                with_margin(first.time_ns, last.time_ns)
            }
            _ => {
                let times = told().filter(|it| it.emphasis != Emphasis::Plain).map(|it| it.time_ns);
                let scene = Scene::of(self.header, self.entries, self.analysis, finding, times);
                (scene.from_ns, scene.to_ns)
            }
        };
        Span { from_ns, to_ns }
    }

    /// Returns the longest outage, if it fills a visible part of the window.
    fn outage(&self, window: Span) -> Option<Span> {
        let outage = Availability::of(self.header, self.entries, 0).longest?;
        let visible_ns = outage.to_ns.min(window.to_ns).saturating_sub(outage.from_ns.max(window.from_ns));
        (visible_ns > (window.to_ns - window.from_ns) / 10)
            .then_some(Span { from_ns: outage.from_ns, to_ns: outage.to_ns })
    }
}

impl Exhibit {
    /// Draws a run within `window`, or else around its finding. `id` must be unique on the page.
    pub(super) fn new(
        run: Run<'_>,
        story: &Story,
        window: Option<Span>,
        id: &str,
        command: String,
    ) -> Exhibit {
        let Run { lock, fence, seed, header, entries, analysis } = run;
        let window = window.unwrap_or_else(|| run.window(story));
        let mut scene = Scene::within(header, entries, analysis, window.from_ns, window.to_ns);
        if scene.overlaps.is_empty() {
            scene.outage = run.outage(window);
        }
        let shown = entries.iter().filter(|it| (window.from_ns..=window.to_ns).contains(&it.time_ns)).count();
        let blame = story.ending().iter().filter(|it| it.title == blame::TITLE).flat_map(|it| &it.paragraphs);
        Exhibit {
            title: format!("{lock}, fence {fence}, seed {seed}"),
            outcome: outcome(analysis),
            pictures: picture::responsive(&scene, id),
            scene,
            // Omit hints that apply only to the command line.
            cause: blame.filter(|it| !it.contains("--finding")).cloned().collect(),
            advice: story.advice().map(|it| it.text.clone()),
            steps: steps(story, header, entries, id),
            ending: story.ending().first().map(|it| it.paragraphs.clone()).unwrap_or_default(),
            command,
            shown: format!("showing {shown} of {} events", entries.len()),
            moments: Vec::new(),
            messages: String::new(),
        }
    }
}

/// Sums up a run. It is never a pass, because one history does not show that the design was put to the test.
pub(super) fn outcome(analysis: &Analysis) -> Badge {
    let counts = &analysis.counts;
    let listed = |all: &[(u64, &str)]| -> Vec<String> {
        all.iter().filter(|(number, _)| *number > 0).map(|(number, noun)| counted(*number, noun)).collect()
    };
    let mut parts = listed(&[
        (counts.lost_debits, "lost debit"),
        (counts.double_debits, "double debit"),
        (counts.phantom_debits, "phantom debit"),
    ]);
    if parts.is_empty() {
        let other = analysis.findings.iter().find(|it| it.kind != FindingKind::Overlap);
        parts.extend(other.map(|it| harm(it.kind).to_owned()));
    }
    let signal = phase::signal(Phase::of_run(analysis)).unwrap_or_default();
    if parts.is_empty() {
        let is_known = analysis.data_known && counts.writes_applied > 0;
        parts.push(if is_known { "data correct" } else { "data untested" }.to_owned());
    }
    parts.extend(listed(&[
        (counts.double_holders, "double holder"),
        (counts.writes_refused, "rejected write"),
    ]));
    if analysis.findings_total == 0 {
        parts.extend(analysis.contract.broken().into_iter().map(|it| it.breach().to_owned()));
    }
    Badge::new(signal, parts.join(", "))
}
