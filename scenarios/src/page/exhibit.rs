//! The timeline and narrative of one run.

use fencepost_checker::Analysis;
use fencepost_checker::finding::FindingKind;
use fencepost_checker::history::{Entry, Header};
use fencepost_models::harness::run::RunOutput;
use fencepost_reports::numbers::counted;
use fencepost_reports::page::parts::Badge;
use fencepost_reports::scene::Span;
use fencepost_reports::wording::harm;

use super::failure_rates::Moment;
use super::stage::{History, Stage};
use super::steps::{Step, steps};
use crate::Row;
use crate::definition::fence_names::fence_name;
use crate::story::Story;
use crate::story::cluster::Cluster;
use crate::sweep::phase;
use crate::verdict::Phase;

/// The template data for one run.
pub struct Exhibit {
    pub(super) title: String,
    pub(super) stage: Stage,
    /// Whether the page had no room for the cluster view.
    pub(super) is_cluster_omitted: bool,
    /// The paragraphs that assign blame.
    pub(super) cause: Vec<String>,
    pub(super) advice: Option<String>,
    pub(super) steps: Vec<Step>,
    /// The paragraphs that describe the final state.
    pub(super) ending: Vec<String>,
    /// The command that replays the run.
    pub(super) command: String,
    /// A phrase on how many of the history's events are within the timeline's window.
    pub(super) shown: String,
    /// Failure rates by step; empty if the run has no finding or was not investigated.
    pub(super) moments: Vec<Moment>,
    /// An SVG of the messages around the worst finding; empty if the run was not investigated.
    pub(super) messages: String,
}

/// A simulated, saved or measured run.
#[derive(Clone, Copy, Debug)]
pub struct Run<'a> {
    /// The lock's name.
    pub lock: &'a str,
    /// The fence's name.
    pub fence: &'a str,
    /// The seed of the run.
    pub seed: u64,
    /// The history's header.
    pub header: &'a Header,
    /// The history's entries.
    pub entries: &'a [Entry],
    /// The checker's analysis of that history.
    pub analysis: &'a Analysis,
}

impl<'a> Run<'a> {
    pub(super) fn new(row: Row, seed: u64, output: &'a RunOutput, analysis: &'a Analysis) -> Self {
        let RunOutput { header, entries, .. } = output;
        Run { lock: row.lock.name, fence: fence_name(row.fence), seed, header, entries, analysis }
    }

    pub(super) fn history(&self) -> History<'a> {
        History { header: self.header, entries: self.entries, analysis: self.analysis }
    }
}

impl Exhibit {
    /// Draws a run within `window`, or else around its finding. `id` must be unique on the page.
    pub fn new(
        run: Run<'_>,
        story: &Story,
        cluster: Option<&Cluster>,
        window: Option<Span>,
        id: &str,
        command: String,
    ) -> Exhibit {
        let Run { lock, fence, seed, header, entries, .. } = run;
        let stage = Stage::new(run.history(), story, cluster, window, id);
        let Span { from_ns, to_ns } = stage.window;
        let shown = entries.iter().filter(|entry| (from_ns..=to_ns).contains(&entry.time_ns)).count();
        Exhibit {
            title: format!("{lock}, fence {fence}, seed {seed}"),
            stage,
            is_cluster_omitted: false,
            cause: story.blame.clone(),
            advice: story.advice().map(str::to_owned),
            steps: steps(story, header, entries, id),
            ending: story.ending().first().map(|section| section.paragraphs.clone()).unwrap_or_default(),
            command,
            shown: format!("showing {shown} of {} events", entries.len()),
            moments: Vec::new(),
            messages: String::new(),
        }
    }

    /// Leaves out the cluster view unless it fits in `room` bytes, and returns the room that remains.
    pub(super) fn fit_cluster(&mut self, room: usize) -> usize {
        self.is_cluster_omitted |= self.stage.cluster.take_if(|json| json.len() > room).is_some();
        room - self.stage.cluster.as_ref().map_or(0, String::len)
    }
}

/// Sums up a run. It is never a pass, because one history does not show that the design was put to the test.
pub fn outcome(analysis: &Analysis) -> Badge {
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
        let other = analysis.findings.iter().find(|finding| finding.kind != FindingKind::Overlap);
        parts.extend(other.map(|finding| harm(finding.kind).to_owned()));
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
        parts.extend(analysis.contract.broken().into_iter().map(|guarantee| guarantee.breach().to_owned()));
    }
    Badge::new(signal, parts.join(", "))
}
