//! Selects the lines of a run's narrative to show in detail, and replaces the others with summaries.
//!
//! The window extends from the finding's older grant to the end of the anomaly. Without a finding it covers
//! a long outage and the grants that faults affected, or else the first grants.

use std::collections::BTreeSet;

use fencepost_checker::Finding;
use fencepost_checker::history::Hold;
use fencepost_reports::document::step::{Emphasis, Step};

use super::fold::{Shown, folded, without_cycles};
use super::narrator::{Action, Line, Narrator};
use super::plot::Plot;
use super::summary::{self, Gap};
use crate::verdict::Stall;

/// The number of grants shown for a run without faults or findings.
const CALM_GRANTS: usize = 2;
/// The maximum number of fault-affected grants shown for a run without findings.
const AFFECTED_GRANTS_MAX: usize = 4;
/// If more fault lines than this lie outside the window, only the first `FAULTS_OUTSIDE_OF_MANY` are shown.
const FAULTS_OUTSIDE_MAX: usize = 8;
/// The number of those lines that are shown if there are too many.
const FAULTS_OUTSIDE_OF_MANY: usize = 4;

/// The selection of lines to show.
pub(super) struct Focus<'a> {
    pub(super) finding: Option<&'a Finding>,
    /// The 1-based number of `finding`, or 0 if there is none.
    pub(super) number: usize,
    /// The first and last line of the detailed part, as indices into [`Narrator::lines`].
    window: Option<(usize, usize)>,
    /// Grants whose lines are all shown.
    in_full: BTreeSet<Hold>,
}

impl<'a> Focus<'a> {
    /// Focuses on finding `number` if it exists, otherwise on the most severe one.
    pub(super) fn of(plot: &Plot<'a>, narrator: &Narrator<'_>, number: Option<usize>) -> Self {
        let found = plot.case.finding(number);
        let (number, finding) = found.map_or((0, None), |(number, finding)| (number, Some(finding)));
        let stall = plot.stall.as_ref().filter(|_| finding.is_none());
        let outage = stall.and_then(|stall| Focus::on_outage(stall, narrator));
        if narrator.affected.is_empty()
            && let Some(outage) = outage
        {
            return outage;
        }
        let mut in_full: BTreeSet<Hold> = match finding {
            Some(finding) => [finding.older, finding.newer].into_iter().flatten().collect(),
            None => narrator.affected.iter().copied().take(AFFECTED_GRANTS_MAX).collect(),
        };
        if in_full.is_empty() && finding.is_none() {
            in_full = plot.chronicle.grants.iter().take(CALM_GRANTS).map(|grant| grant.hold).collect();
        }
        let subjects = in_full.clone();
        let is_about = |line: &Line| {
            line.hold.is_some_and(|hold| subjects.contains(&hold))
                || finding.is_some_and(|finding| finding.index == line.step.index && !line.is_takeover)
        };
        // The window opens where a subject is granted. For a run without faults or findings, it opens at the first
        // line about one.
        let is_calm = finding.is_none() && narrator.affected.is_empty();
        let first = narrator.lines.iter().position(|line| is_about(line) && line.is_grant() && !is_calm);
        let first = first.or_else(|| narrator.lines.iter().position(is_about));
        let last = narrator.lines.iter().rposition(is_about);
        let mut window = first.zip(last);
        // If a later write happens to restore the overwritten debits, extend the window to the end of its grant.
        if let Some((first, last)) = window
            && finding.is_some_and(|finding| plot.cast.has_service(finding.lock))
            && let Some(hold) = restoring_grant(narrator, first, last)
        {
            in_full.insert(hold);
            let end = narrator.lines.iter().rposition(|line| line.hold == Some(hold)).unwrap_or(last);
            window = Some((first, last.max(end)));
        }
        // Include the grant after the older one: it shows how a second holder appeared.
        let older = in_full.iter().filter_map(|&hold| plot.chronicle.place(hold)).min();
        if let Some((first, last)) = window.filter(|_| !is_calm) {
            let next = narrator.lines[first..=last].iter().filter_map(|line| line.hold).find(|&hold| {
                let place = plot.chronicle.place(hold);
                place.is_some() && place == older.map(|older| older + 1)
            });
            in_full.extend(next);
        }
        if let Some(outage) = outage {
            in_full.extend(outage.in_full);
            window = match (window, outage.window) {
                (Some((first, last)), Some((from, to))) => Some((first.min(from), last.max(to))),
                (window, outage_window) => window.or(outage_window),
            };
        }
        Focus { finding, number, window, in_full }
    }

    /// Focuses on an outage: from the grant that held the lock to the acquire that ended the wait.
    fn on_outage(stall: &Stall, narrator: &Narrator<'_>) -> Option<Self> {
        let blocker = stall.blocker.map(|blocker| blocker.hold);
        let successor = stall.successor.map(|(.., hold)| hold);
        let first = narrator.lines.iter().position(|line| {
            let is_in_outage =
                line.step.time_ns >= stall.outage.from_ns && (line.hold.is_none() || line.hold == successor);
            let grants_blocker = blocker.is_some() && line.hold == blocker && line.is_grant();
            is_in_outage || grants_blocker
        })?;
        let end_ns = stall.successor.map_or(u64::MAX, |(ns, ..)| ns);
        let acquired = narrator.lines.iter().position(|line| {
            line.step.time_ns == end_ns && matches!(line.action, Some(Action::Acquired { .. }))
        });
        let last =
            acquired.or_else(|| narrator.lines.iter().rposition(|line| line.step.time_ns <= end_ns))?;
        let in_full = blocker.into_iter().chain(successor).collect();
        (first <= last).then_some(Focus { finding: None, number: 0, window: Some((first, last)), in_full })
    }

    /// Returns the selected lines, with a summary for each gap.
    pub(super) fn steps(&self, plot: &Plot<'_>, narrator: &Narrator<'_>) -> Vec<Step> {
        let mut shown: Vec<Shown<'_>> = Vec::new();
        let mut left_out: Vec<&Line> = Vec::new();
        // Faults and takeovers belong to no grant, and are shown outside the window too.
        let mut always_shown = self.positions_to_show(narrator, |line| line.step.emphasis == Emphasis::Fault);
        always_shown.extend(self.positions_to_show(narrator, |line| line.is_takeover));
        for (position, line) in narrator.lines.iter().enumerate() {
            if always_shown.contains(&position) || self.is_shown(position, line) {
                let gap = self.gap(position);
                shown.extend(summary::of(plot, &left_out, gap).map(Shown::Summary));
                left_out.clear();
                shown.push(Shown::Line(line));
            } else {
                left_out.push(line);
            }
        }
        let gap = if self.window.is_some() { Gap::After } else { Gap::Whole };
        shown.extend(summary::of(plot, &left_out, gap).map(Shown::Summary));
        without_cycles(&folded(shown), self.finding.map(|finding| finding.index))
    }

    /// Returns the lines of one kind to show: all within the window, and a limited number outside it.
    fn positions_to_show(&self, narrator: &Narrator<'_>, is_of_kind: fn(&Line) -> bool) -> BTreeSet<usize> {
        let of_kind = narrator.lines.iter().enumerate().filter(|(_, line)| is_of_kind(line));
        let (within, outside): (Vec<usize>, Vec<usize>) =
            of_kind.map(|(position, _)| position).partition(|&position| self.is_in_window(position));
        let outside_shown =
            if outside.len() > FAULTS_OUTSIDE_MAX { FAULTS_OUTSIDE_OF_MANY } else { outside.len() };
        within.into_iter().chain(outside.into_iter().take(outside_shown)).collect()
    }

    fn is_in_window(&self, position: usize) -> bool {
        self.window.is_some_and(|(first, last)| (first..=last).contains(&position))
    }

    /// Returns `true` if a line is in the window, and either concerns no grant out of focus or reports an anomaly
    /// that happened or was prevented.
    fn is_shown(&self, position: usize, line: &Line) -> bool {
        let is_in_focus = |hold: Hold| self.in_full.contains(&hold);
        let is_needed = line.hold.is_none_or(is_in_focus) && line.beside.is_none_or(is_in_focus);
        self.is_in_window(position)
            && (is_needed || matches!(line.step.emphasis, Emphasis::Anomaly | Emphasis::Prevented))
    }

    /// Locates the gap that ends just before `position`.
    fn gap(&self, position: usize) -> Gap {
        match self.window {
            Some((first, _)) if position <= first => Gap::Before,
            Some((_, last)) if position > last => Gap::After,
            Some(_) => Gap::Meanwhile,
            None => Gap::Whole,
        }
    }
}

/// Finds the grant of the first write that happens to restore debits after an anomaly in `first..=last`.
fn restoring_grant(narrator: &Narrator<'_>, first: usize, last: usize) -> Option<Hold> {
    let harms = |line: &Line| line.step.emphasis == Emphasis::Anomaly;
    let harm = first + narrator.lines[first..=last].iter().position(harms)?;
    let repair = narrator.repairs.iter().copied().find(|&repair| repair > harm)?;
    narrator.lines.get(repair)?.hold
}
