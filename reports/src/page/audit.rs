//! The HTML page for an audit: the conclusion, the checks, and the evidence for each finding.

use askama::Template;
use fencepost_scenarios::audit::Audit;

use super::parts::{Badge, Headline};
use super::{Frame, SCRIPT};
use crate::audit::{CAST, Card, ERRORS_TITLE, Line, STEP_HEADER, TRACE_TITLE};

#[derive(Template)]
#[template(path = "audit.html")]
struct Page {
    title: String,
    headline: Headline,
    errors: Vec<String>,
    card: Card,
    frame: Frame,
}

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
    let errors = card.errors(usize::MAX);
    let page = Page { title: card.title(), headline, errors, card, frame: Frame::new(SCRIPT) };
    page.render().expect("the template is infallible")
}

fn badge(line: &Line) -> Badge {
    let label = line.outcome.label();
    Badge::new(label.signal.unwrap_or_default(), label.text)
}
