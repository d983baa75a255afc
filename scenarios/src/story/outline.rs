//! Outlines a run: picks the few decisive lines of its full narrative, and words them more briefly.
//!
//! An outline follows two or three grants, its [`subjects`]. Each line that bears on them gets a [`Weight`], and the
//! most important ones are kept, in chronological order. Closing sentences state what those steps do not show.

use std::collections::BTreeSet;

use fencepost_checker::Finding;
use fencepost_checker::finding::FindingKind;
use fencepost_checker::history::{EndCause, Event, F, Hold};
use fencepost_models::catalogue::roles::NodeRole;
use fencepost_models::recording::notes::Note;
use fencepost_models::workload::Harm;
use fencepost_reports::document::step::{Emphasis, Step};
use fencepost_reports::numbers::counted;
use fencepost_reports::wording::{debits, enumeration, harm, instant, span};

use super::focus::Focus;
use super::narrator::{Action, Line, Narrator};
use super::plot::Plot;
use super::{blame, stall, summary};
use crate::definition::expectation::Count;
use crate::story::cluster::Cluster;
use crate::verdict::{Case, Stall};

/// The maximum number of steps that an outline keeps: normally, and on a screen with little room.
const LENGTHS: [usize; 2] = [11, 6];

/// How much a step adds to the story, from most to least.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Weight {
    Finding,
    Decisive,
    Fault,
    Turn,
    Context,
}

/// A step that the outline may include.
#[derive(Clone)]
struct Candidate {
    weight: Weight,
    /// Its position among the lines of the full narrative.
    position: usize,
    step: Step,
}

/// The steps of a story, and the sentences on what they show.
pub(crate) struct Outline {
    pub(crate) steps: Vec<Step>,
    pub(crate) ending: String,
}

/// Outlines a run at each of the [`LENGTHS`].
///
/// It follows the numbered `finding`, or the worst one, or else the fault. `count` is the measure that the scenario
/// is about, if it names one.
pub(crate) fn outlines(
    case: Case<'_>,
    cluster: Option<&Cluster>,
    finding: Option<usize>,
    count: Option<Count>,
) -> [Outline; 2] {
    let plot = &Plot::new(case, &case, cluster);
    let narrator = Narrator::of(plot);
    let finding = Focus::of(plot, &narrator, finding).finding;
    let selection = Selection {
        plot,
        lines: &narrator.lines,
        finding,
        count,
        holds: subjects(plot, &narrator, finding, count),
    };
    let candidates = selection.candidates();
    LENGTHS.map(|length| selection.outline(candidates.clone(), length))
}

/// The part of a run that a story follows.
struct Selection<'a> {
    plot: &'a Plot<'a>,
    lines: &'a [Line],
    finding: Option<&'a Finding>,
    count: Option<Count>,
    /// The grants that the outline follows.
    holds: Vec<Hold>,
}

impl Selection<'_> {
    fn is_subject(&self, line: &Line) -> bool {
        line.hold.is_some_and(|hold| self.holds.contains(&hold))
    }

    /// Returns the history's event at a line's index.
    fn event_of(&self, line: &Line) -> &Event {
        let entries = self.plot.entries;
        let position = entries.partition_point(|entry| entry.index < line.step.index);
        &entries[position.min(entries.len() - 1)].event
    }

    /// Returns `true` if a line reports how something turned out: a counted [`Action`], a prevented anomaly, or a
    /// write that failed or is indeterminate.
    fn is_outcome(&self, line: &Line) -> bool {
        let has_no_success = match self.event_of(line) {
            Event::Info(op) | Event::Fail(op) => matches!(op.f, F::Write | F::Charge),
            _ => false,
        };
        has_no_success || line.action.is_some() || line.step.emphasis == Emphasis::Prevented
    }

    /// Returns `true` if the finding is damage to the data, and not only a double holder.
    fn has_harm(&self) -> bool {
        self.finding.is_some_and(|finding| finding.kind != FindingKind::Overlap)
    }

    /// Returns the steps that bear on the story, in order.
    fn candidates(&self) -> Vec<Candidate> {
        let lines = self.lines;
        // The outline ends at the damage, or else at the last outcome of its grants. With fewer than two of them, it
        // covers the rest of the run.
        let last = match self.finding.filter(|_| self.has_harm()) {
            Some(finding) => lines.iter().rposition(|line| line.step.index <= finding.index),
            None if self.holds.len() < 2 => None,
            None => lines.iter().rposition(|line| self.is_subject(line) && self.is_outcome(line)),
        };
        let first = lines.iter().position(|line| self.is_subject(line)).unwrap_or(0);
        let mut candidates = Vec::new();
        // Apart from faults, each text appears once for each grant.
        let mut seen = BTreeSet::new();
        for (position, line) in lines.iter().enumerate().take(last.map_or(usize::MAX, |last| last + 1)) {
            let Some(weight) = self.weight(line, position >= first) else { continue };
            let step = self.shortened(line);
            // A leader writes many times under one grant, and only its first write and a harmful one matter.
            let is_routine_write = matches!(line.action, Some(Action::Booked { .. })) && step.note.is_none();
            let key =
                if is_routine_write && weight != Weight::Finding { String::new() } else { step.text.clone() };
            if step.emphasis == Emphasis::Fault || seen.insert((line.hold, key)) {
                candidates.push(Candidate { weight, position, step });
            }
        }
        candidates.extend(self.unrecorded_requests());
        candidates.sort_by_key(|candidate| (candidate.position, candidate.step.time_ns));
        merged(candidates)
    }

    /// Returns the importance of a line, or `None` if it has no bearing on the outline. `has_begun` says whether
    /// the first grant of the story has been mentioned.
    fn weight(&self, line: &Line, has_begun: bool) -> Option<Weight> {
        let event = self.event_of(line);
        Some(match (line.step.emphasis, event) {
            _ if line.is_takeover => Weight::Fault,
            _ if self.finding.is_some_and(|finding| finding.index == line.step.index) => Weight::Finding,
            (Emphasis::Fault, _) if has_begun => Weight::Fault,
            (Emphasis::Fault, _) => Weight::Turn,
            (_, Event::Block(block))
                if has_begun && self.plot.begins_delay_at(block.lock, line.step.time_ns) =>
            {
                Weight::Turn
            }
            (_, Event::Block(_)) if self.finding.is_none() && self.explains_outage(line) => Weight::Turn,
            _ if !self.is_subject(line) => return None,
            _ if self.is_outcome(line) || line.key_note.is_some() => Weight::Decisive,
            // A routine release is only context. An end for any other reason, or by an acquire, is decisive.
            (_, Event::End(end)) if end.cause != EndCause::Released || self.plot.is_acquire(end.by.op) => {
                Weight::Decisive
            }
            (Emphasis::TurningPoint, _) if !matches!(event, Event::Invoke(_)) => Weight::Context,
            (_, Event::Ok(op)) if op.f == F::Read && self.has_harm() => Weight::Context,
            (_, Event::Invoke(op) | Event::Ok(op) | Event::Info(op)) if op.f == F::Release => Weight::Context,
            (_, Event::End(_)) => Weight::Context,
            _ => return None,
        })
    }

    /// Returns `true` if a line lies within an outage that neither a grant nor a fault explains.
    fn explains_outage(&self, line: &Line) -> bool {
        let stall =
            self.plot.stall.as_ref().filter(|stall| stall.blocker.is_none() && stall.disruption.is_none());
        stall.is_some_and(|stall| (stall.outage.from_ns..=stall.outage.to_ns).contains(&line.step.time_ns))
    }

    /// Returns the steps within an acquire that left a grant without a holder, and so caused the outage.
    ///
    /// A history records an acquire as one operation, so these steps come from the notes of the client's model.
    fn unrecorded_requests(&self) -> Vec<Candidate> {
        let Plot { stall, cast, .. } = self.plot;
        let Some(stall) = stall.as_ref().filter(|_| self.finding.is_none()) else { return Vec::new() };
        let Some(worker) = stall.blocker.and_then(|blocker| blocker.worker) else { return Vec::new() };
        let Some(node) = cast.machine_of(worker) else { return Vec::new() };
        let steps = [
            (Note::Resend, "gets no response, and sends the same request again"),
            (Note::CleanUp, "gets no response, and sends a release in case it has the lock"),
        ];
        let candidate = |(note, text): (Note, &str)| {
            let time_ns = self.plot.notes().first(note, node).filter(|ns| *ns <= stall.outage.to_ns)?;
            let position = self.lines.partition_point(|line| line.step.time_ns <= time_ns).saturating_sub(1);
            let (actor, text) = (cast.worker(worker), text.to_owned());
            let step = Step { time_ns, index: 0, actor, text, note: None, emphasis: Emphasis::Plain };
            Some(Candidate { weight: Weight::Decisive, position, step })
        };
        steps.into_iter().filter_map(candidate).collect()
    }

    /// Keeps the `length` weightiest steps, and marks the other holders that came between them.
    fn outline(&self, mut kept: Vec<Candidate>, length: usize) -> Outline {
        kept.sort_by_key(|candidate| candidate.weight);
        let omitted = kept.split_off(length.min(kept.len()));
        kept.sort_by_key(|candidate| (candidate.position, candidate.step.time_ns));
        let mut steps = Vec::new();
        for (index, candidate) in kept.iter().enumerate() {
            let from =
                index.checked_sub(1).map_or(candidate.position, |previous| kept[previous].position + 1);
            let between = self.lines.get(from..candidate.position).unwrap_or_default();
            let others =
                Vec::from_iter(between.iter().filter(|line| line.hold.is_some() && !self.is_subject(line)));
            let has_begun =
                kept[..index].iter().any(|earlier| self.is_subject(&self.lines[earlier.position]));
            // With several locks, the others need not concern this one.
            if has_begun && self.plot.cast.header().locks.len() == 1 {
                steps.extend(summary::holders(self.plot, &others));
            }
            steps.push(candidate.step.clone());
        }
        let mut sentences = self.ending(&steps);
        // No step can show a job that never began.
        if self.count == Some(Count::JobsMissed) {
            let missed = Count::JobsMissed.of(self.plot.case.analysis);
            sentences.push(format!("The clients missed {}.", counted(missed, self.plot.words().job)));
        }
        if omitted.iter().any(|candidate| candidate.step.emphasis == Emphasis::Fault) {
            sentences.push("Some steps are left out above.".to_owned());
        }
        Outline { steps, ending: sentences.join(" ") }
    }

    /// Rewords a line without its balances and deadlines.
    fn shortened(&self, line: &Line) -> Step {
        let (cast, mut step) = (&self.plot.cast, line.step.clone());
        let outcome =
            step.note.take().filter(|_| matches!(step.emphasis, Emphasis::Anomaly | Emphasis::Prevented));
        let mut note = outcome.or_else(|| line.key_note.clone());
        match (line.action, self.event_of(line)) {
            (Some(Action::Acquired { token, .. }), event)
                if cast.has_service(None) && cast.header().locks.len() == 1 =>
            {
                // Tokens are mentioned only if the fence compares them, or the scenario is about them.
                let has_tokens = cast.promise().has_bar() || self.count == Some(Count::TokenFaults);
                let token = token
                    .filter(|_| has_tokens)
                    .map(|token| format!(", with {}", fencepost_reports::wording::token(token)));
                let attempts = match event {
                    Event::Ok(op) if self.count == Some(Count::AcquireAttempts) => op.attempt,
                    _ => None,
                };
                let attempts =
                    attempts.map(|attempts| format!(", after {}", counted(attempts.into(), "attempt")));
                let double = if line.is_overlap { " too (a double holder)" } else { "" };
                step.text = format!("takes the lock{double}{}", token.or(attempts).unwrap_or_default());
                note = note.filter(|_| has_tokens).or_else(|| self.missing_grant(line));
            }
            (Some(Action::Booked { worker, debit }), _) => {
                step.actor = cast.worker(worker);
                step.text = match self.plot.workload.anomaly {
                    Harm::LostDebits => format!("has its write of {} accepted", debits(&[debit])),
                    Harm::DoubleDebits => format!("has its charge accepted as {}", debits(&[debit])),
                };
            }
            (None, Event::Ok(op)) if op.f == F::Read && self.plot.workload.anomaly == Harm::LostDebits => {
                step.text = "reads the ledger".to_owned();
            }
            _ => {}
        }
        Step { note, ..step }
    }

    /// Returns a note if the service never made the grant that a client has just taken.
    fn missing_grant(&self, line: &Line) -> Option<String> {
        let Plot { chronicle, cast, .. } = self.plot;
        let is_recorded = chronicle.grants.iter().any(|grant| !grant.owned.is_empty());
        let is_missing = is_recorded && chronicle.grant(line.hold?)?.owned.is_empty();
        let Event::Ok(op) = self.event_of(line) else { return None };
        let waited_ns = line.step.time_ns.saturating_sub(self.plot.lifecycle(op.op).invoked_ns?);
        is_missing.then(|| match NodeRole::all(cast.header()).any(|role| role == NodeRole::Pooler) {
            true if line.is_overlap => "the pooler gave it the server session that has the lock".to_owned(),
            _ if op.ttl_ns.is_some_and(|ttl_ns| ttl_ns < waited_ns) => {
                format!("it waited {}, longer than its lease, and never became the owner", span(waited_ns))
            }
            _ => "the lock service never made it the owner".to_owned(),
        })
    }

    /// States what the steps leave open.
    fn ending(&self, steps: &[Step]) -> Vec<String> {
        let Plot { case, stall, .. } = self.plot;
        let is_harmless = case.finding(None).is_some_and(|(_, worst)| worst.kind == FindingKind::Overlap);
        match self.finding.map(|finding| finding.kind) {
            Some(FindingKind::Overlap) if is_harmless => {
                vec!["This run had a double holder, but no wrong debit.".to_owned()]
            }
            Some(FindingKind::Overlap) => Vec::new(),
            Some(FindingKind::DestroyedUpdate) => {
                vec![
                    "An update was overwritten, but no acknowledged debit was missing in the end.".to_owned(),
                ]
            }
            Some(_) if steps.iter().any(|step| step.emphasis == Emphasis::Anomaly) => Vec::new(),
            Some(kind) => vec![format!("The result is {}.", harm(kind))],
            None => {
                let outage = stall.as_ref().map(|stall| self.outage_sentence(stall));
                let safe = "This run had no double holder and no wrong debit.".to_owned();
                [blame::breaches(case.analysis).unwrap_or(safe)].into_iter().chain(outage).collect()
            }
        }
    }

    /// States how long an outage lasted, and names an owner that did not learn of its grant before the outage ended.
    fn outage_sentence(&self, stall: &Stall) -> String {
        let Plot { cast, chronicle, .. } = self.plot;
        let bound = if stall.is_open { "at least " } else { "" };
        let (from, wait) = (instant(stall.outage.from_ns), stall::wait(stall.outage.duration_ns()));
        let is_unknown = |hold| {
            let mut beliefs = chronicle.grant(hold).into_iter().flat_map(|grant| &grant.believed);
            beliefs.all(|belief| belief.from.time_ns >= stall.outage.to_ns)
        };
        let owner =
            stall.blocker.filter(|blocker| is_unknown(blocker.hold)).and_then(|blocker| blocker.worker);
        let why = owner.map(|owner| format!(": {} owned it without knowing", cast.worker(owner)));
        format!("From {from}, no client could get the lock for {bound}{wait}{}.", why.unwrap_or_default())
    }
}

/// Merges consecutive steps that report the same fault of different nodes.
fn merged(candidates: Vec<Candidate>) -> Vec<Candidate> {
    let is_fault = |candidate: &Candidate| candidate.step.emphasis == Emphasis::Fault;
    let is_same = |one: &Candidate, next: &Candidate| {
        is_fault(one) && one.step.text == next.step.text && one.step.actor != next.step.actor
    };
    let merge = |same: &[Candidate]| {
        let mut first = same[0].clone();
        let others = Vec::from_iter(same[1..].iter().map(|other| other.step.actor.clone()));
        if !others.is_empty() {
            first.step.text += &format!("; likewise {}", enumeration(&others));
        }
        first
    };
    candidates.chunk_by(is_same).map(merge).collect()
}

/// Returns the grants that the outline follows: those behind the finding, or else the two around the turning point.
fn subjects(
    plot: &Plot<'_>,
    narrator: &Narrator<'_>,
    finding: Option<&Finding>,
    count: Option<Count>,
) -> Vec<Hold> {
    match finding {
        Some(finding) => grants_behind(plot, finding),
        None => grants_around_turn(plot, &narrator.lines, count),
    }
}

/// Returns the grants of a finding, and the first other grant under which a request ended one of them.
fn grants_behind(plot: &Plot<'_>, finding: &Finding) -> Vec<Hold> {
    let mut holds = Vec::from_iter(finding.older.into_iter().chain(finding.newer));
    let mut until_finding = plot.entries.iter().take_while(|entry| entry.index <= finding.index);
    let culprit = until_finding.find_map(|entry| match &entry.event {
        Event::End(end) if holds.contains(&end.hold) => end.by.hold.filter(|by| !holds.contains(by)),
        _ => None,
    });
    holds.extend(culprit);
    holds
}

/// Returns the holder at the turning point of a run without a finding, and the next ones, up to two grants in all.
///
/// The turning point is a token that did not increase, if the scenario counts those. Otherwise it is the start of the
/// outage, or else the first fault.
fn grants_around_turn(plot: &Plot<'_>, lines: &[Line], count: Option<Count>) -> Vec<Hold> {
    let is_acquire = |line: &&Line| matches!(line.action, Some(Action::Acquired { .. }));
    let fault = lines.iter().position(|line| line.step.emphasis == Emphasis::Fault);
    // An outage that is over before the first fault is not what the scenario is about.
    let stall = plot
        .stall
        .as_ref()
        .filter(|stall| fault.is_none_or(|fault| lines[fault].step.time_ns <= stall.outage.to_ns));
    let bad_token = if count == Some(Count::TokenFaults) { first_bad_token(lines) } else { None };
    let (turn, blocker) = match (bad_token, stall) {
        (Some(position), _) => (position.checked_sub(1), None),
        (None, Some(stall)) => {
            let start = lines.iter().rposition(|line| line.step.time_ns <= stall.outage.from_ns);
            (start, stall.blocker.map(|blocker| blocker.hold))
        }
        (None, None) => (fault, None),
    };
    // A scenario that counts attempts is shown at the middle of its run, where clients have queued the longest.
    let turn = turn.or((count == Some(Count::AcquireAttempts)).then_some(lines.len() / 2));
    let (before, after) = lines.split_at(turn.map_or(0, |turn| turn + 1));
    let holder = blocker.or_else(|| before.iter().rfind(is_acquire)?.hold);
    let successors =
        after.iter().filter(is_acquire).filter_map(|line| line.hold).filter(|hold| Some(*hold) != holder);
    holder.into_iter().chain(successors).take(2).collect()
}

/// Returns the position of the first acquire whose token does not exceed that of the previous one.
fn first_bad_token(lines: &[Line]) -> Option<usize> {
    let mut previous = None;
    lines.iter().position(|line| match line.action {
        Some(Action::Acquired { token: Some(token), .. }) => {
            previous.replace(token).is_some_and(|previous| token <= previous)
        }
        _ => false,
    })
}
