//! Selects the part of a run to show in detail.
//!
//! The window extends from the finding's older grant to the end of the anomaly. Without a finding it covers
//! a long outage and the grants that faults affected, or else the first grants.

use std::collections::BTreeSet;

use fencepost_checker::Finding;
use fencepost_checker::history::Hold;
use fencepost_scenarios::verdict::Stall;

use super::fold::{Shown, folded, without_cycles};
use super::narrator::{Action, Line, Narrator};
use super::plot::Plot;
use super::summary::{self, Gap};
use super::{Emphasis, Step};

/// The number of grants shown for a run without faults or findings.
const CALM_GRANTS: usize = 2;
/// The maximum number of fault-affected grants shown for a run without findings.
const TOUCHED_GRANTS: usize = 4;
/// If more fault lines than this lie outside the window, only the first `FAULTS_OUTSIDE_OF_MANY` are shown.
const FAULTS_OUTSIDE_MAX: usize = 8;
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
        let outage = stall.and_then(|it| Focus::on(it, narrator));
        if narrator.touched.is_empty()
            && let Some(outage) = outage
        {
            return outage;
        }
        let mut in_full: BTreeSet<Hold> = match finding {
            Some(finding) => [finding.older, finding.newer].into_iter().flatten().collect(),
            None => narrator.touched.iter().copied().take(TOUCHED_GRANTS).collect(),
        };
        if in_full.is_empty() && finding.is_none() {
            in_full = plot.chronicle.grants.iter().take(CALM_GRANTS).map(|grant| grant.hold).collect();
        }
        let subjects = in_full.clone();
        let is_about = |line: &Line| {
            line.hold.is_some_and(|hold| subjects.contains(&hold))
                || finding.is_some_and(|finding| finding.index == line.step.index && !line.is_takeover)
        };
        let begins = |line: &Line| {
            is_about(line) && matches!(line.action, Some(Action::Granted | Action::Acquired { .. }))
        };
        let calm = finding.is_none() && narrator.touched.is_empty();
        let first = narrator.lines.iter().position(|line| begins(line) && !calm);
        let first = first.or_else(|| narrator.lines.iter().position(is_about));
        let last = narrator.lines.iter().rposition(is_about);
        let mut window = first.zip(last);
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
        if let Some((first, last)) = window.filter(|_| !calm) {
            let next = narrator.lines[first..=last].iter().filter_map(|line| line.hold).find(|&hold| {
                let place = plot.chronicle.place(hold);
                place.is_some() && place == older.map(|older| older + 1)
            });
            in_full.extend(next);
        }
        if let Some(outage) = outage {
            in_full.extend(outage.in_full);
            window = window.into_iter().chain(outage.window).reduce(|a, b| (a.0.min(b.0), a.1.max(b.1)));
        }
        Focus { finding, number, window, in_full }
    }

    /// Focuses on an outage: from the grant that held the lock to the acquire that ended the wait.
    fn on(stall: &Stall, narrator: &Narrator<'_>) -> Option<Self> {
        let (blocker, successor) = (stall.blocker.map(|it| it.hold), stall.successor.map(|(.., hold)| hold));
        let is_granted = |line: &Line| matches!(line.action, Some(Action::Granted | Action::Acquired { .. }));
        let first = narrator.lines.iter().position(|line| {
            line.step.time_ns >= stall.outage.from_ns && (line.hold.is_none() || line.hold == successor)
                || blocker.is_some() && line.hold == blocker && is_granted(line)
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
        let mut faults = self.shown_like_faults(narrator, |line| line.step.emphasis == Emphasis::Fault);
        faults.extend(self.shown_like_faults(narrator, |line| line.is_takeover));
        for (position, line) in narrator.lines.iter().enumerate() {
            if faults.contains(&position) || self.is_shown(position, line) {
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
    fn shown_like_faults(&self, narrator: &Narrator<'_>, is_of_kind: fn(&Line) -> bool) -> BTreeSet<usize> {
        let is_within =
            |position: &usize| self.window.is_some_and(|(first, last)| (first..=last).contains(position));
        let faults = narrator.lines.iter().enumerate().filter(|(_, line)| is_of_kind(line));
        let (within, outside): (Vec<usize>, Vec<usize>) =
            faults.map(|(position, _)| position).partition(is_within);
        let outside_shown =
            if outside.len() > FAULTS_OUTSIDE_MAX { FAULTS_OUTSIDE_OF_MANY } else { outside.len() };
        within.into_iter().chain(outside.into_iter().take(outside_shown)).collect()
    }

    fn is_shown(&self, position: usize, line: &Line) -> bool {
        let is_within = self.window.is_some_and(|(first, last)| (first..=last).contains(&position));
        let is_in_focus = |hold: Hold| self.in_full.contains(&hold);
        let is_needed = line.hold.is_none_or(is_in_focus) && line.beside.is_none_or(is_in_focus);
        is_within && (is_needed || matches!(line.step.emphasis, Emphasis::Harm | Emphasis::Averted))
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
    let harms = |line: &Line| line.step.emphasis == Emphasis::Harm;
    let harm = first + narrator.lines[first..=last].iter().position(harms)?;
    let repair = narrator.repairs.iter().copied().find(|&repair| repair > harm)?;
    narrator.lines.get(repair)?.hold
}
