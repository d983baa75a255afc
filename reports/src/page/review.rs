//! The HTML page for a review: the decision, the table, the lease, and a failing run of each lock above its fix.

mod lease_chart;

use askama::Template;
use fencepost_scenarios::command_line::Program;
use fencepost_scenarios::review::{self, Failure, Review};

use super::pair::{Pair, Simulation};
use super::parts::{Badge, Headline};
use super::shrink::Case;
use super::{Frame, SCRIPT};
use crate::review::{Summary, answer, caveats, changes, findings, gate_note, sizing, table, title};
use crate::signal::Label;

#[derive(Template)]
#[template(path = "review.html")]
struct Page<'a> {
    title: String,
    headline: Headline,
    summary: &'a Summary<'a>,
    parts: Vec<Part<'a>>,
    frame: Frame,
}

struct Part<'a> {
    review: &'a Review,
    pair: Option<Pair>,
    /// The name and text of the scenario file that the pair's commands need, if the hunt found the run.
    file: Option<(String, String)>,
}

/// Renders a review.
pub fn page(summary: &Summary<'_>) -> String {
    let page = Page {
        title: format!("Review: {}", summary.title()),
        headline: headline(summary),
        summary,
        parts: review::ranked(summary.reviews)
            .into_iter()
            .zip(1..)
            .map(|(it, number)| part(it, number, summary.program))
            .collect(),
        frame: Frame::new(SCRIPT),
    };
    // A flag must stay usable when it is copied.
    page.render().expect("the template is infallible").replace('\u{a0}', " ")
}

fn headline(summary: &Summary<'_>) -> Headline {
    let chosen = review::recommended(summary.reviews).unwrap_or(&summary.reviews[0]);
    let lease = summary.sizing.and_then(|sizing| {
        let index = summary.reviews.iter().position(|it| std::ptr::eq(it, chosen))?;
        let (design, risks) = sizing.curves.get(index)?;
        let lock = (summary.reviews.len() > 1).then(|| format!(" That applies to {}.", design.name()));
        Some(format!(" {}{}", sizing.conclusion(design, risks), lock.unwrap_or_default()))
    });
    let (answer, reason) = match summary.reviews {
        [only] => (verdict(only), answer::fix(only).map(|it| format!("Fix: {it}")).unwrap_or_default()),
        _ => summary.choice(),
    };
    Headline {
        kind: "Design review".to_owned(),
        title: summary.title(),
        question: "Does the data survive a pause, a clock jump, a failover and a power loss?".to_owned(),
        signal: summary.signal(),
        answer,
        reason: reason + &lease.unwrap_or_default(),
        notes: vec![
            "The runs are simulated and aimed at each fault. Clean runs are evidence, not proof.".to_owned(),
        ],
    }
}

fn verdict(review: &Review) -> String {
    format!("{}. {}", answer::status(&review.original).text, answer::problem(&review.original))
}

fn badge(label: &Label) -> Badge {
    Badge::new(label.signal.unwrap_or_default(), &label.text)
}

fn part<'a>(review: &'a Review, number: usize, program: &Program) -> Part<'a> {
    let Some(Failure { scenario, row, example, .. }) = review.original.failures().next() else {
        return Part { review, pair: None, file: None };
    };
    let file = (!scenario.is_builtin()).then(|| (scenario.argument.clone(), scenario.source.clone()));
    let case = Case { scenario, row, example };
    let case = if file.is_some() { case } else { case.shrunk() };
    // The run's own advice may be a change that the review rejected.
    let fix = review.fix.as_ref().map_or(&[][..], |it| &it.changes);
    let pair = Simulation::of(&case).map(|it| it.pair(fix, |_| false, &format!("r{number}"), program));
    Part {
        review,
        pair: pair.map(|it| Pair {
            remedy: Vec::from_iter(
                review.fix.iter().map(|fix| changes::instructions(&review.original.design, fix)),
            ),
            ..it
        }),
        file,
    }
}
