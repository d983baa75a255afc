//! Helpers for extracting findings and stating expected verdicts.

use fencepost_checker::Analysis;
use fencepost_checker::finding::{Assumption, Blame, ClientBug, Finding, FindingKind};
use fencepost_checker::history::*;

use crate::story::*;

pub const PAUSE: Option<Assumption> = Some(Assumption::BoundedPause);
pub const DELAY: Option<Assumption> = Some(Assumption::BoundedDelay);
pub const CLOCK: Option<Assumption> = Some(Assumption::ClockDoesNotJump);

/// The finding caused by a stale write that overwrites another.
pub const HARM: [FindingKind; 3] =
    [FindingKind::Overlap, FindingKind::DestroyedUpdate, FindingKind::LostDebit];

/// The first finding of a kind.
pub fn of(analysis: &Analysis, kind: FindingKind) -> &Finding {
    let found = analysis.findings.iter().find(|finding| finding.kind == kind);
    found.unwrap_or_else(|| panic!("no {kind:?} in {:#?}", analysis.findings))
}

/// Returns the only finding of a kind.
pub fn only(analysis: &Analysis, kind: FindingKind) -> &Finding {
    let found = analysis.findings.iter().filter(|finding| finding.kind == kind);
    assert!(found.count() < 2, "more than one {kind:?}");
    of(analysis, kind)
}

/// Returns the rule, blame and assumption of the only finding of a kind.
pub fn judged(analysis: &Analysis, kind: FindingKind) -> (u8, Blame, Option<Assumption>) {
    let finding = only(analysis, kind);
    (finding.rule, finding.blame, finding.assumption)
}

pub fn first(story: &Story, kind: FindingKind) -> Finding {
    of(&story.analyse(), kind).clone()
}

/// Rule, blame and assumption of the first finding of a kind.
pub fn verdict(story: &Story, kind: FindingKind) -> (u8, Blame, Option<Assumption>) {
    let finding = first(story, kind);
    (finding.rule, finding.blame, finding.assumption)
}

pub fn overlap(story: &Story) -> (u8, Blame, Option<Assumption>) {
    verdict(story, FindingKind::Overlap)
}

pub fn client(of: WorkerId, bug: ClientBug) -> Blame {
    Blame::ClientBug { of, bug }
}

pub fn bug(of: WorkerId, bug: ClientBug) -> (u8, Blame, Option<Assumption>) {
    (7, client(of, bug), None)
}

pub fn holder(assumption: Option<Assumption>) -> (u8, Blame, Option<Assumption>) {
    (8, Blame::Holder, assumption)
}
