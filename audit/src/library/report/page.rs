//! The HTML page for an audit: the conclusion, the checks, and the evidence for each finding.

use fencepost_reports::page::parts::{Headline, document};

use crate::library::report::{Card, Cautions};
use crate::library::result::Audit;

/// Renders an audit.
pub fn page(audit: &Audit) -> String {
    let card = Card::new(audit);
    let headline = Headline {
        kind: "Audit".to_owned(),
        title: card.subject.clone(),
        question: "Which defects of this lock client does a single fault expose?".to_owned(),
        signal: card.conclusion.signal,
        answer: card.conclusion.answer.clone(),
        reason: card.conclusion.reason.clone(),
        notes: vec![card.conclusion.scope.clone()],
    };
    document(card.title(), headline, &[card.results(Cautions::Collapsed), card.appendix(usize::MAX)].concat())
}
