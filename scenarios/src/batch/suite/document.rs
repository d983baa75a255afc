//! The results of a suite as JSON, schema 1. Its rules are those of [`crate::json`];
//! `docs/suite.schema.json` describes it.

use fencepost_sim::EngineKind;
use serde::{Deserialize, Serialize};

use super::{Outcome, Part, Report, Status};
use crate::batch::shard::Shard;
use crate::output::json;
use crate::output::saved::MODEL_REVISION;

/// Name and version of the format.
pub const SCHEMA: &str = "fencepost.suite/1";

/// The results of all scenarios.
#[derive(Debug, Serialize)]
pub struct Document<'a>(Fields<json::Document<'a>>);

/// The fields of a document whose scenarios have the representation `S`.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Fields<S> {
    pub schema: String,
    pub version: String,
    pub engine: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub seeds: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub shard: Option<ShardDocument>,
    pub scenarios: Vec<S>,
    pub errors: Vec<ErrorDocument>,
    pub passed: usize,
    pub failed: usize,
    pub inconclusive: usize,
    pub not_judged: usize,
    pub interrupted: bool,
    pub exit_code: u8,
}

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct ErrorDocument {
    file: String,
    message: String,
}

/// The place of a shard's results in the whole suite.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct ShardDocument {
    pub part: Shard,
    pub model_revision: u32,
    /// The digest of the whole suite's files.
    pub inputs: String,
    /// The position in the suite of each item of `scenarios`.
    pub scenarios: Vec<u64>,
    /// The position in the suite of each item of `errors`.
    pub errors: Vec<u64>,
    /// The files that did not pass.
    pub not_passed: Vec<String>,
}

impl<S: Serialize> Fields<S> {
    pub fn text(&self) -> String {
        serde_json::to_string_pretty(self).expect("plain data with string keys") + "\n"
    }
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
            outcome.errors().into_iter().map(|message| ErrorDocument { file: outcome.file.clone(), message })
        };
        // `failed` has always included inconclusive scenarios, and a field never changes its meaning.
        let inconclusive = report.count(Status::Inconclusive);
        Document(Fields {
            schema: SCHEMA.to_owned(),
            version: env!("CARGO_PKG_VERSION").to_owned(),
            engine: EngineKind::default().name().to_owned(),
            seeds: report.seeds,
            shard: None,
            scenarios: report.outcomes.iter().filter_map(scenario).collect(),
            errors: report.outcomes.iter().flat_map(errors).collect(),
            passed: report.count(Status::Passed),
            failed: report.count(Status::Failed) + inconclusive,
            inconclusive,
            not_judged: report.count(Status::NotJudged),
            interrupted: report.count(Status::Unfinished) > 0,
            exit_code: report.exit().code(),
        })
    }

    /// Builds the document for one shard of a suite.
    pub fn of_part(report: &'a Report, part: &Part) -> Document<'a> {
        let positioned = || part.positions.iter().copied().zip(&report.outcomes);
        let not_passed = report.outcomes.iter().filter(|it| it.status() != Status::Passed);
        let shard = ShardDocument {
            part: part.shard,
            model_revision: MODEL_REVISION,
            inputs: part.inputs.to_string(),
            scenarios: positioned()
                .filter(|(_, it)| it.verdict.is_ok())
                .map(|(position, _)| position)
                .collect(),
            errors: positioned().flat_map(|(position, it)| vec![position; it.errors().len()]).collect(),
            not_passed: not_passed.map(|it| it.file.clone()).collect(),
        };
        Document(Fields { shard: Some(shard), ..Document::of(report).0 })
    }

    /// Serializes the document, with a trailing newline.
    pub fn text(&self) -> String {
        self.0.text()
    }
}
