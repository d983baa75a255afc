//! A step-by-step narrative of one run, for readers who are new to fencing.
//!
//! A [`Story`] is plain data: a setup section, timed [`Step`]s and closing [`Section`]s.
//! [`text`] renders it in columns. It is built in stages:
//!
//! - `plot` indexes the whole run, so that later stages can look ahead, and `cast` names its participants;
//! - `narrator` turns each significant entry into a line, using `sentences` and tracking `state`;
//! - `servers` adds the elections, promotions and majorities of a run whose servers were observed;
//! - `focus` selects the lines to show, `summary` condenses the rest, and `fold` collapses repetitions;
//! - `setting`, `outcome`, `blame`, `cause`, `stall` and `remedy` write the opening and closing sections, and
//!   `advice` adds the tested changes.
//!
//! `outline` and `synopsis` are shorter forms of the same narrative.
//!
//! Findings and blame come from the checker, and causes and fixes from [`Remedy`]. This module only describes them.
//!
//! A no-break space (U+00A0) joins each number to its unit. The terminal renderer replaces it after wrapping.

mod advice;
pub mod blame;
mod cast;
pub mod cause;
pub mod cluster;
mod focus;
mod fold;
mod narrator;
mod outcome;
pub(crate) mod outline;
pub mod perfetto;
mod plot;
pub mod proof;
pub(crate) mod remedy;
mod sentences;
mod servers;
mod setting;
pub mod stall;
mod state;
mod summary;
pub(crate) mod synopsis;
pub mod text;

use fencepost_checker::analysis::Line;
use fencepost_checker::finding::{FindingKind, Party};
use fencepost_checker::history::{Entry, Header};
use fencepost_checker::{Analysis, Finding};
use fencepost_models::harness::run::RunOutput;
use fencepost_models::workload::WorkloadInfo;
use fencepost_reports::document::step::Step;
use fencepost_reports::wording;

use crate::advice::remedy::Remedy;
use crate::file::change::Change;
use crate::verdict::Case;
use crate::verdict::attribution::Attribution;
use crate::verdict::trial::Baseline;

use cluster::Cluster;
use focus::Focus;
use narrator::Narrator;
use plot::Plot;

/// The narrative of one run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Story {
    setting: Section,
    subject: Option<Subject>,
    steps: Vec<Step>,
    /// The steps that report an election or a promotion.
    takeovers: Vec<Step>,
    ending: Vec<Section>,
    /// The paragraphs on who is to blame, without the hint for the command line.
    pub(crate) blame: Vec<String>,
    /// That hint, which points to the other findings.
    pub hint: Option<String>,
    advice: Option<String>,
    fixes: Vec<Change>,
}

/// The finding that a story explains.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Subject {
    /// The 1-based position in [`Analysis::findings`].
    pub number: usize,
    /// The total number of findings in the run.
    pub total: u64,
    /// The kind of anomaly.
    pub kind: FindingKind,
}

/// A heading and its paragraphs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Section {
    /// The heading, such as `Outcome`.
    pub title: String,
    /// The paragraphs, not yet wrapped.
    pub paragraphs: Vec<String>,
}

/// Returns one line per finding, with its number, time, kind and blamed party.
pub fn listed(analysis: &Analysis) -> Vec<String> {
    let line = |(number, finding)| format!("  {number}  {}", describe_finding(analysis, finding));
    (1_usize..).zip(&analysis.findings).map(line).collect()
}

/// States the time, the kind and the blamed party of a finding.
pub fn describe_finding(analysis: &Analysis, finding: &Finding) -> String {
    let (when, what) = (wording::instant(finding.time_ns), wording::harm(finding.kind));
    let party = blame::name(finding.blame.party());
    // Without the service's records, the blame rules for two owners (2), a client's misuse (7) and a late holder (8)
    // rest on deadlines that may be estimates.
    let lacks_records = analysis.contract.tenure == Line::Unknown;
    let is_inferred = lacks_records && matches!(finding.rule, 2 | 7 | 8);
    let party = match finding.blame.party() {
        Party::Service if is_inferred => format!("{party} or a client"),
        _ if is_inferred => format!("probably {party}"),
        _ => party.to_owned(),
    };
    format!("at {when}: {what} (blame: {party})").replace('\u{a0}', " ")
}

/// Returns `true` if clients merely waited for a lease to expire or a server to return, and no change was tried.
///
/// Such a wait is the price of a lock, and needs no advice.
fn is_ordinary_wait(remedy: &Remedy) -> bool {
    remedy.cause.is_wait() && remedy.fixes.len() + remedy.failures == 0
}

impl Story {
    /// Narrates a run, focusing on its most severe finding.
    pub fn new(workload: &WorkloadInfo, header: &Header, entries: &[Entry], analysis: &Analysis) -> Story {
        Story::build(Case::recorded(workload, header, entries, analysis), None, None)
    }

    /// Narrates the finding at 1-based position `number` in [`Analysis::findings`], or the most severe one if
    /// `number` is out of range.
    pub fn of_finding(
        workload: &WorkloadInfo,
        header: &Header,
        entries: &[Entry],
        analysis: &Analysis,
        number: usize,
    ) -> Story {
        Story::build(Case::recorded(workload, header, entries, analysis), None, Some(number))
    }

    /// Narrates a simulated run, and tests the advice by running its seed again with each candidate change.
    /// `number` selects a finding as in [`Story::of_finding`].
    pub fn tested(run: Baseline<'_>, output: &RunOutput, number: Option<usize>) -> Story {
        let cluster =
            cluster::has_several_servers(&output.header).then(|| cluster::observe(run.config, output));
        Story::build(Case::simulated(run, output), cluster.flatten().as_ref(), number)
    }

    /// Narrates like [`Story::tested`], but without simulating the run again: `output` and `cluster` come from [`cluster::record`].
    pub fn observed(
        run: Baseline<'_>,
        output: &RunOutput,
        cluster: &Cluster,
        number: Option<usize>,
    ) -> Story {
        Story::build(Case::simulated(run, output), Some(cluster), number)
    }

    /// Narrates `case`. `cluster` has the servers' own reports, and `number` is as in [`Story::of_finding`].
    pub(crate) fn build(case: Case<'_>, cluster: Option<&Cluster>, number: Option<usize>) -> Story {
        // An attribution says which faults a failure needs. A finding and a stall can need different ones.
        let finding = case.finding(number).map(|(_, finding)| finding);
        let finding_attribution = finding.and_then(|finding| Attribution::of(&case, Some(finding)));
        let is_stall_explained = finding.is_none() || case.fails_liveness();
        let stall_attribution = is_stall_explained.then(|| Attribution::of(&case, None)).flatten();
        let attribution =
            if finding.is_some() { finding_attribution.as_ref() } else { stall_attribution.as_ref() };
        // An empty attribution keeps the remedy from trying the same experiments again.
        let unknown = Attribution::default();
        let stall_case = case.attributed(stall_attribution.as_ref().unwrap_or(&unknown));
        let case = case.attributed(attribution.unwrap_or(&unknown));

        let (plot, analysis) = (&Plot::new(case, &stall_case, cluster), case.analysis);
        let narrator = Narrator::of(plot);
        let mut focus = Focus::of(plot, &narrator, number);
        // The experiments may have shown that the checker's blame was due to a harmless fault.
        focus.finding = attribution.and_then(|attribution| attribution.reblamed.as_ref()).or(focus.finding);
        let remedy = Remedy::of(&case, focus.finding).filter(|remedy| !is_ordinary_wait(remedy));

        let cause = remedy.as_ref().map(|remedy| remedy.cause);
        let mut blame_section = blame::section(plot, &narrator, &focus, analysis, cause);
        let after_first = blame_section.paragraphs.len().min(1);
        let experiments = cause::paragraph(plot, focus.finding, attribution);
        blame_section.paragraphs.splice(after_first..after_first, experiments);
        let blame = blame_section.paragraphs.clone();
        let hint = focus.finding.and(blame::other_findings_hint(analysis));
        blame_section.paragraphs.extend(hint.clone());

        let mut ending = vec![outcome::section(plot, &narrator, analysis), blame_section];
        let advice = remedy.as_ref().map(|remedy| {
            let text = remedy::text(plot, &narrator, remedy, focus.finding);
            ending.push(advice::section(&case, remedy, &text));
            text
        });
        let fixes = remedy.map(|remedy| remedy.fixes).unwrap_or_default();
        let subject = focus.finding.map(|finding| Subject {
            number: focus.number,
            total: analysis.findings_total.max(analysis.findings.len() as u64),
            kind: finding.kind,
        });
        let steps = focus.steps(plot, &narrator);
        let takeovers =
            narrator.lines.iter().filter(|line| line.is_takeover).map(|line| line.step.clone()).collect();
        Story {
            setting: setting::section(plot),
            subject,
            steps,
            takeovers,
            ending,
            blame,
            hint,
            advice,
            fixes,
        }
    }

    /// Returns the opening section, which introduces the clients, the lock and the fence.
    pub fn setting(&self) -> &Section {
        &self.setting
    }

    /// Returns the subject of the story, or `None` if the run has no findings.
    pub fn subject(&self) -> Option<Subject> {
        self.subject
    }

    /// Looks up the story's finding in `analysis`, which must belong to the same run.
    pub fn finding<'a>(&self, analysis: &'a Analysis) -> Option<&'a Finding> {
        self.subject().and_then(|subject| analysis.findings.get(subject.number - 1))
    }

    /// Returns the steps in chronological order.
    pub fn steps(&self) -> &[Step] {
        &self.steps
    }

    /// Returns `true` if a step reports an election or a promotion.
    pub(crate) fn is_takeover(&self, step: &Step) -> bool {
        self.takeovers.contains(step)
    }

    /// Returns the closing sections: outcome, blame and, if there is any, advice.
    pub fn ending(&self) -> &[Section] {
        &self.ending
    }

    /// Returns the changes that fixed this seed, smallest first. Only a story from [`Story::tested`] or
    /// [`Story::observed`] has any.
    pub fn fixes(&self) -> &[Change] {
        &self.fixes
    }

    /// Returns the suggested fix, or `None` if nothing went wrong or the cause is unknown.
    pub fn advice(&self) -> Option<&str> {
        self.advice.as_deref()
    }
}
