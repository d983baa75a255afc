//! The results of a suite as JSON, schema 1. Its rules are those of [`crate::json`];
//! `docs/suite.schema.json` describes it.

use fencepost_sim::EngineKind;
use serde::Serialize;

use super::{Outcome, Report, Status};
use crate::output::json;

/// Name and version of the format.
pub const SCHEMA: &str = "fencepost.suite/1";

/// The results of all scenarios.
#[derive(Debug, Serialize)]
pub struct Document<'a> {
    schema: &'static str,
    version: &'static str,
    engine: &'static str,
    #[serde(skip_serializing_if = "Option::is_none")]
    seeds: Option<u64>,
    scenarios: Vec<json::Document<'a>>,
    errors: Vec<ErrorDocument<'a>>,
    passed: usize,
    failed: usize,
    inconclusive: usize,
    not_judged: usize,
    interrupted: bool,
    exit_code: u8,
}

#[derive(Debug, Serialize)]
struct ErrorDocument<'a> {
    file: &'a str,
    message: String,
}

impl<'a> Document<'a> {
    /// Builds the document for a suite.
    pub fn of(report: &'a Report) -> Document<'a> {
        let scenario = |outcome: &'a Outcome| {
            let verdict = outcome.verdict.as_ref().ok()?;
            let judged = verdict.not_judged.is_none();
            let (scenario, results) = (&verdict.scenario, &verdict.results);
            Some(json::document(scenario, results, judged, &verdict.failures, verdict.exit, &report.program))
        };
        let errors = |outcome: &'a Outcome| {
            outcome.errors().into_iter().map(|message| ErrorDocument { file: &outcome.file, message })
        };
        // `failed` has always included inconclusive scenarios, and a field never changes its meaning.
        let inconclusive = report.count(Status::Inconclusive);
        Document {
            schema: SCHEMA,
            version: env!("CARGO_PKG_VERSION"),
            engine: EngineKind::default().name(),
            seeds: report.seeds,
            scenarios: report.outcomes.iter().filter_map(scenario).collect(),
            errors: report.outcomes.iter().flat_map(errors).collect(),
            passed: report.count(Status::Passed),
            failed: report.count(Status::Failed) + inconclusive,
            inconclusive,
            not_judged: report.count(Status::NotJudged),
            interrupted: report.count(Status::Unfinished) > 0,
            exit_code: report.exit().code(),
        }
    }

    /// Serializes the document, with a trailing newline.
    pub fn text(&self) -> String {
        serde_json::to_string_pretty(self).expect("plain data with string keys") + "\n"
    }
}
