//! The content of a design review, shared by the terminal, Markdown and HTML views.

mod caveats;
pub(crate) mod findings;
mod json;
mod markdown;
pub(crate) mod sizing;
pub(crate) mod table;
mod verdict;

use fencepost_models::harness::run::run_compact;
use fencepost_scenarios::command_line::Program;
use fencepost_scenarios::quantity::Kind;
use fencepost_scenarios::review::{Assessment, Failure, Review};
use fencepost_scenarios::trial::{Baseline, Change};
use fencepost_scenarios::{Span, fence_name, runner};

use crate::grouping::group;
use crate::story::Story;
use crate::story::wording::enumeration;

pub use sizing::{Sizing, Usage};

/// A label and its sentences.
pub(crate) type Paragraph = (&'static str, Vec<String>);

/// The reviews of one or more locks with the same fence and workload.
#[derive(Clone, Copy, Debug)]
pub struct Summary<'a> {
    pub(crate) reviews: &'a [Review],
    pub(crate) sizing: Option<&'a Sizing>,
    pub(crate) program: &'a Program,
}

impl<'a> Summary<'a> {
    /// Creates a summary, or returns `None` if there is no review.
    pub fn new(reviews: &'a [Review], sizing: Option<&'a Sizing>, program: &'a Program) -> Option<Self> {
        (!reviews.is_empty()).then_some(Summary { reviews, sizing, program })
    }

    pub(crate) fn title(&self) -> String {
        let row = self.reviews[0].original.design.row();
        format!("{}, fence {}, workload {}", names(self.reviews), fence_name(row.fence), row.workload.name)
    }

    /// Describes each review, and names the locks unless the text applies to all.
    fn per_lock<T: IntoIterator<Item = String>>(&self, describe: impl Fn(&Review) -> T) -> Vec<String> {
        let pairs = self.reviews.iter().flat_map(|it| describe(it).into_iter().map(move |text| (text, it)));
        let line = |(text, reviews): (String, Vec<&Review>)| {
            if reviews.len() == self.reviews.len() { text } else { format!("{}: {text}", names(reviews)) }
        };
        group(pairs).into_iter().map(line).collect()
    }
}

/// Returns the changes that address the cause of a failure and fix that run: the advisor for [`Review::run`].
pub fn advice(failure: &Failure) -> Vec<Change> {
    let config = failure.scenario.run_config(failure.row, failure.example.seed);
    let output = run_compact(&config);
    let Ok(result) = runner::judge(&config, &output) else { return Vec::new() };
    Story::tested(Baseline::new(&failure.scenario, &config, &result), &output, failure.example.finding)
        .fixes()
        .to_vec()
}

pub(crate) fn name(assessment: &Assessment) -> &'static str {
    assessment.design.row().lock.name
}

fn names<'r>(reviews: impl IntoIterator<Item = &'r Review>) -> String {
    listed(reviews.into_iter().map(|it| name(&it.original)))
}

fn listed(items: impl IntoIterator<Item = impl Into<String>>) -> String {
    enumeration(&Vec::from_iter(items.into_iter().map(Into::into)))
}

fn flags(changes: &[Change]) -> String {
    Vec::from_iter(changes.iter().map(|it| unbroken(&it.to_string()))).join(" ")
}

/// Formats a configured duration exactly.
pub(crate) fn exact(ns: i64) -> String {
    unbroken(&Span::exactly(ns).in_prose(Kind::Duration))
}

fn unbroken(text: &str) -> String {
    text.replace(' ', "\u{a0}")
}
