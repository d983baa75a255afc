//! Helpers for extracting findings and stating expected verdicts.

use fencepost_checker::Analysis;
use fencepost_checker::finding::{Assumption, Blame, ClientBug, Finding, FindingKind, ServiceFault};
use fencepost_checker::history::*;

use crate::story::*;

/// The rule, the blame and the violated assumption of a finding.
pub type BlameRuling = (u8, Blame, Option<Assumption>);

pub const PAUSE: Option<Assumption> = Some(Assumption::BoundedPause);
pub const DELAY: Option<Assumption> = Some(Assumption::BoundedDelay);
pub const CLOCK: Option<Assumption> = Some(Assumption::ClockDoesNotJump);

/// *A* believed past its deadline without an excuse.
pub const OVERSTAYED: BlameRuling = bug(A, ClientBug::Overstayed);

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
pub fn judged(analysis: &Analysis, kind: FindingKind) -> BlameRuling {
    let finding = only(analysis, kind);
    (finding.rule, finding.blame, finding.assumption)
}

pub fn first(story: &Story, kind: FindingKind) -> Finding {
    of(&story.analyse(), kind).clone()
}

/// Rule, blame and assumption of the first finding of a kind.
pub fn verdict(story: &Story, kind: FindingKind) -> BlameRuling {
    let finding = first(story, kind);
    (finding.rule, finding.blame, finding.assumption)
}

pub fn overlap(story: &Story) -> BlameRuling {
    verdict(story, FindingKind::Overlap)
}

/// Returns the matching rules other than the root cause.
pub fn also(finding: &Finding) -> Vec<u8> {
    finding.also.iter().map(|(rule, _)| *rule).collect()
}

pub fn early_end(cause: EndCause) -> Blame {
    Blame::Service(ServiceFault::EarlyEnd(cause))
}

pub const fn client(of: WorkerId, bug: ClientBug) -> Blame {
    Blame::ClientBug { of, bug }
}

pub const fn bug(of: WorkerId, bug: ClientBug) -> BlameRuling {
    (7, client(of, bug), None)
}

pub fn holder(assumption: Option<Assumption>) -> BlameRuling {
    (8, Blame::Holder, assumption)
}
